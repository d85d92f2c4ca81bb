package findings

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
)

// paste saves the entries of a screen as a file.
func paste(t *testing.T, blockers []audit.Finding, all bool) string {
	t.Helper()

	var screen strings.Builder
	PrintEntries(&screen, blockers, all)
	_, entries, _ := strings.Cut(screen.String(), ":\n\n")

	file := filepath.Join(t.TempDir(), "accept.yaml")
	if err := os.WriteFile(file, []byte(entries), 0o600); err != nil {
		t.Fatal(err)
	}

	return file
}

func TestPastedEntriesAcceptExactlyTheirFindings(t *testing.T) {
	blockers := []audit.Finding{
		{ID: audit.DataOnNode, Subject: "shop/statefulset/ledger"},
		{ID: audit.PodIsLost, Subject: "null"},
		{ID: "MU750", Subject: "ConfigMap kube-system/cilium-config", CanBeMadeAgain: true},
		{ID: "MU750", Subject: "rule: {a, \"b\"} # \\ \u00e9\x1b"},
	}
	impossible := audit.Finding{ID: "MU750", Subject: "subnet", IsImpossible: true}

	var warnings strings.Builder
	first, second := paste(t, blockers[:1], false), paste(t, append(blockers[1:], impossible, blockers[1]), false)
	accepted, err := ReadAccepted(t.Context(), console.Streams{Err: &warnings}, first, second)
	if err != nil || warnings.Len() > 0 || len(accepted) != len(blockers) {
		t.Fatalf("%+v, %v, %s; want %d entries of both files", accepted, err, &warnings, len(blockers))
	}

	for i, f := range blockers {
		if a := accepted[i]; a.ID != f.ID || a.Subject != f.Subject || a.Keep != f.CanBeMadeAgain {
			t.Errorf("%+v is no entry for %s %q", a, f.ID, f.Subject)
		}
	}
}

func TestEntriesAreAbridgedUnlessAllAreAskedFor(t *testing.T) {
	var blockers []audit.Finding
	for n := range 50 {
		blockers = append(blockers, audit.Finding{ID: audit.DataOnNode, Subject: fmt.Sprint("shop/statefulset/db-", n)})
	}

	for all, want := range map[bool]int{false: 12, true: 50} {
		if accepted, err := ReadAccepted(t.Context(), console.Streams{}, paste(t, blockers, all)); err != nil || len(accepted) != want {
			t.Errorf("%d entries, %v; want %d", len(accepted), err, want)
		}
	}
}
