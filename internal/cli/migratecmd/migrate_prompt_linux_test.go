package migratecmd

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// proposalWithWarnings returns the proposal for a cluster with API downtime, no etcd backup and an unapplied edit.
func proposalWithWarnings() proposal {
	p := proposal{seen: new(observe.Cluster), preview: exampleDryRun()}
	file := &p.preview.cfg.Plan
	file.Problem.Cloud, file.Problem.ToKops = cluster.AWS, kops.Release137
	file.Steps[1].ID, file.Problem.ClientsUseNodes = plan.StepRollControlPlane, true
	p.verdict.Problem, p.verdict.Report.Cluster = file.Problem, file.Problem.Cluster
	file.Certificate = new(plan.Certificate)
	p.verdict.Input.Inspection.Previews.LostActions = map[string][]string{"nodes.atlas.k8s.local": {"ec2:DescribeInstances", "kms:GenerateRandom"}}
	p.preview.Upgrade.Impact = audit.NewImpact([]audit.AffectedWorkload{{Workload: "shop/statefulset/db", Cause: audit.DrainedByOperator}}, "")
	p.addWarning("MU712", "atlas.k8s.local", "etcd cluster main has no backup in s3://kops-state/atlas.k8s.local/backups/etcd/main; "+
		"etcd cluster events has no backup in s3://kops-state/atlas.k8s.local/backups/etcd/events")
	p.addWarning("MU705", "atlas.k8s.local", "nodes-us-east-1a: spec.machineType m5.large -> t3.micro")
	p.addWarning("MU752", "nodes.atlas.k8s.local", "the migration removes ec2:DescribeInstances, kms:GenerateRandom from this IAM policy")
	return p
}

func (p *proposal) addWarning(id, subject, observed string) {
	rule, _ := audit.RuleOf(id)
	p.verdict.Report.Findings = append(p.verdict.Report.Findings, audit.Finding{
		ID: id, Severity: rule.Severity, Title: rule.Title, Next: rule.Next, Subject: subject, Observed: observed, Blocks: audit.Nothing,
	})
}

// showPrompt prints a proposal and its question in a terminal of 80x24. It returns the words on the screen, and those that have scrolled away.
func showPrompt(t *testing.T, p proposal, warnings ...string) (screen, above string) {
	t.Helper()
	user, tty := ptytest.Open(t, ptytest.Columns)
	var shown strings.Builder
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(&shown, user) }) // which fails when the terminal is closed
	m, _ := parsedMigration(t)
	if err := m.parseSettings(m.cmd); err != nil {
		t.Fatal(err)
	}
	m.s = console.Streams{In: strings.NewReader(""), Out: console.Messages(tty), Err: console.Messages(tty)}
	m.warnings = warnings
	m.printProposal(t.Context(), m.s.Out, p)
	fmt.Fprint(tty, `Type the cluster's name to start, or "no" to cancel:`)
	tty.Close()
	reading.Wait()
	t.Log("\n" + shown.String())
	rows := strings.Split(shown.String(), "\r\n")
	for _, row := range rows {
		if utf8.RuneCountInString(row) > ptytest.Columns {
			t.Errorf("this row is too wide: %s", row)
		}
	}
	words := func(rows []string) string { return strings.Join(strings.Fields(strings.Join(rows, " ")), " ") }
	top := max(len(rows)-24, 0)
	return words(rows[top:]), words(rows[:top])
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		var found bool
		if _, text, found = strings.Cut(text, part); !found {
			t.Fatalf("%q is missing, or out of order", part)
		}
	}
}

func TestWhatTheOperatorConsentsToIsOnTheScreenWithThePrompt(t *testing.T) {
	screen, above := showPrompt(t, proposalWithWarnings())
	wantInOrder(t, screen, "PLAN gossip -> None", "The nodes' roles lose 2 IAM actions", "BEFORE YOU START",
		"! Workloads: 1 will be down (see above). Muster creates trial pods.", "! Untested: ", "! There is no usable etcd backup", "m5.large -> t3.micro (MU705).",
		"! API downtime: about", "! Every pod restarts. Do not run kops update", "Type the cluster's name")
	wantInOrder(t, above+" "+screen, "WARNINGS", "backups/etcd/events", "fix: find out why etcd-manager takes none", "--dry-run -v", "IMPACT ON WORKLOADS down", "shop/db PLAN")
	if n := strings.Count(above+screen, "MU752"); n != 1 {
		t.Errorf("what every migration does is said %d times", n)
	}
	if strings.Contains(screen, "more warning") {
		t.Error("the screen counts warnings that it has room for")
	}
}

func TestWarningsThatDoNotFitAreCountedAndStandAbove(t *testing.T) {
	p := proposalWithWarnings()
	const risks = 20
	for i := range risks {
		p.preview.cfg.Plan.Certificate.Risks = append(p.preview.cfg.Plan.Certificate.Risks, fmt.Sprintf("risk %d begins %s and ends with %[1]d", i, strings.Repeat("at length ", 20)))
	}
	screen, above := showPrompt(t, p)
	_, cautions, _ := strings.Cut(screen, "BEFORE YOU START")
	hidden := risks - strings.Count(cautions, " begins ")
	wantInOrder(t, screen, "PLAN gossip -> None", fmt.Sprintf("BEFORE YOU START - %d more warnings are above", hidden),
		"no usable etcd backup", "t3.micro", "API downtime", "Every pod restarts", "Type the cluster's name")
	for i := range risks {
		wantInOrder(t, above+" "+screen, "RISKS", fmt.Sprintf("and ends with %d.", i))
	}
}

func TestHowFarMusterIsTestedStaysOnAFullScreenAndIsNoRisk(t *testing.T) {
	cautions := []caution{cautionAboutTests(plan.Plan{}, false)}
	cautions[0].severity, cautions[0].text = audit.Info, "Tested "+strings.Repeat("at length ", 20)+"to the end"
	for range 20 {
		cautions = append(cautions, caution{severity: audit.Medium, text: "A risk"})
	}

	var shown strings.Builder
	p := newPrompt("PLAN\n", cautions, 80, 12)
	p.printOmitted(&shown)
	p.print(&shown)

	wantInOrder(t, strings.Join(strings.Fields(shown.String()), " "), "TESTS - Tested", "to the end. RISKS - A risk", "BEFORE YOU START", "- Tested", "(see TESTS above)")
}

func TestThePromptSaysWhichChecksHaveFailed(t *testing.T) {
	p := proposalWithWarnings()
	file := &p.preview.cfg.Plan
	file.Problem.HostsUnknown = []string{"nodes-a"}
	file.Certificate.Risks = []string{plan.HostsRisk(file.Problem.HostsUnknown)}
	p.seen.Nodes = map[string]cloudinit.Evidence{"nodes-a": {Source: "read cloud-init.log of node i-1: the API server returned HTTP 403"}}
	screen, above := showPrompt(t, p, "it was not checked whether the kubeconfig's user may drain nodes: connection reset")
	wantInOrder(t, above+" "+screen, "The check of nodes-a failed: read cloud-init.log of node i-1: the API server returned HTTP 403", "BEFORE YOU START",
		"could not check whether cloud-init rewrites /etc/hosts", "It was not checked whether the kubeconfig's user may drain nodes: connection reset")
	if strings.Contains(above+screen, "with --kubeconfig") {
		t.Error("the screen asks for a kubeconfig, which the command had")
	}
}
