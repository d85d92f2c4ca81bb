package auditcmd

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
)

// TestAnAuditWithManyFindingsFitsAPage: no line is wider than the page, findings that
// differ in whom they are about alone are one, and nobody is left out.
func TestAnAuditWithManyFindingsFitsAPage(t *testing.T) {
	r := audit.Report{Cluster: "atlas.k8s.local", DNSMode: cluster.Gossip, Cloud: cluster.AWS}
	for i := range 40 {
		name := fmt.Sprintf("nodes-of-a-team-with-a-long-name-%02d", i)
		v := audit.Verdict{Joinable: audit.DoesNotJoin, Evidence: []audit.Link{{Name: "endpoints", State: audit.Broken, Detail: strings.Repeat("a word ", 40)}}}
		r.Groups = append(r.Groups, audit.Group{Name: name, Verdict: v, Reboots: []audit.Reboot{{Version: "1", Instances: []string{"i-1", "i-2"}, Verdict: v}}})
		r.Findings = append(r.Findings, audit.Finding{ID: "MU501", Severity: audit.Critical, Subject: name, Observed: "same", Blocks: audit.NewNodes, ResolvedBy: audit.Unresolved, Why: strings.Repeat("why so ", 40), Next: strings.Repeat("what to do ", 20)})
	}
	r.Findings = append(r.Findings, audit.Finding{ID: "MU310", Severity: audit.High, Subject: r.Cluster, Observed: "no password", Blocks: audit.Nothing, ResolvedBy: cluster.None,
		Accepted: &audit.Acceptance{Reason: "closed", Until: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}})
	r.Unknown = []string{strings.Repeat("not seen ", 30)}
	var out bytes.Buffer
	if err := printAuditTable(console.Streams{Out: &out}, r, auditOptions{files: []string{"cluster.yaml"}}, ""); err != nil {
		t.Fatal(err)
	}
	text := out.String()
	for line := range strings.Lines(text) {
		if len(line) > console.PageWidth+1 {
			t.Errorf("%d columns: %s", len(line)-1, line)
		}
	}
	findings, _, _ := strings.Cut(text, "\nWOULD A NEW")
	if !strings.Contains(text, "MU310  accepted  no password (accepted until 2026-12-31: closed)") {
		t.Errorf("the accepted finding is missing:\n%s", text)
	}
	for what, want := range map[string]int{"Not ready to migrate: 1 blocker.": 1, "MU501  ": 1, "long-name-00,": 1, "with-a-long-name-39: same": 1, "fix: what to do": 1, "MU310": 0} {
		if got := strings.Count(findings, what); got != want {
			t.Errorf("%q is there %d times; want %d:\n%s", what, got, want, findings)
		}
	}
	if want := "WOULD A NEW NODE JOIN?   no, in every instance group; 80 running nodes would lose the API at a reboot"; !strings.Contains(text, want) {
		t.Errorf("the page lacks %q:\n%s", want, text)
	}
}

func TestAcceptedFindingsAreCountedApart(t *testing.T) {
	r := audit.Report{Findings: []audit.Finding{{Severity: audit.High}, {Severity: audit.High, Accepted: &audit.Acceptance{}}, {Severity: audit.Low}}}
	if got, want := countSeverities(r), "1 high, 1 low, 1 accepted"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestExitCodeWithoutABlockerIsExplained(t *testing.T) {
	removed := func(id string) audit.Finding {
		return audit.Finding{ID: id, Severity: audit.High, Blocks: audit.Nothing, ResolvedBy: cluster.None}
	}
	remaining := audit.Finding{ID: "MU207", Severity: audit.High, Blocks: audit.Nothing, ResolvedBy: audit.Unresolved}
	blocker := audit.Finding{ID: "MU602", Severity: audit.High, Blocks: audit.ToHybrid, ResolvedBy: audit.Unresolved}
	for _, tt := range []struct {
		failing []audit.Finding
		want    string
	}{
		{nil, ""},
		{[]audit.Finding{removed("MU310"), blocker}, ""},
		{[]audit.Finding{removed("MU201"), removed("MU201")}, "The exit code is 3 because of MU201 (--fail-on high). It is not a blocker, and the migration removes it."},
		{[]audit.Finding{remaining}, "The exit code is 3 because of MU207 (--fail-on high). It is not a blocker."},
		{[]audit.Finding{removed("MU402"), removed("MU310")}, "The exit code is 3 because of MU310, MU402 (--fail-on high). These are not blockers, and the migration removes them."},
		{[]audit.Finding{removed("MU310"), remaining}, "The exit code is 3 because of MU207, MU310 (--fail-on high). These are not blockers."},
	} {
		if got := explainExitCode(tt.failing, "high"); got != tt.want {
			t.Errorf("got %q; want %q", got, tt.want)
		}
	}
}
