package migratecmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// exampleDryRun returns a dry run with nothing against it.
func exampleDryRun() dryRun {
	var f plan.File
	f.Problem = plan.Problem{Cluster: "atlas.k8s.local", From: cluster.Gossip, To: cluster.None, Via: plan.Kops}
	f.Steps = []plan.Planned{
		{Number: 1, ID: plan.StepAddPolicy, Title: "add a policy"},
		{Number: 2, ID: plan.StepRollWorkers, Title: "replace the workers"},
		{Number: 3, ID: plan.StepScrub, Title: "delete old versions", NeedsApproval: true, Irreversible: true},
	}
	f.Rollbacks = []plan.PlannedRollback{{After: 1}, {After: 2}}
	d := dryRun{cfg: reconcile.Config{Plan: f, Shell: shell.Target{Name: "atlas.k8s.local", State: "s3://state"}}}
	d.Cluster, d.Direction = f.Problem.Cluster, journal.Forward
	for _, s := range f.Steps {
		d.Steps = append(d.Steps, reconcile.PreviewStep{Number: s.Number, ID: s.ID, Title: s.Title, NeedsApproval: s.NeedsApproval, Minutes: 10})
	}
	d.Steps[0].Commands = []string{"iam:PutRolePolicy"}
	d.Steps[0].Changes = []reconcile.Change{{Verb: reconcile.Create, Kind: "IAM policy", Name: "temporary", Detail: "in role nodes"}}
	d.Steps[0].Actions = []reconcile.PreviewAction{{What: "add a policy", Writes: "{\n  \"Action\": \"ec2:DescribeInstances\"\n}\n"}}
	d.Steps[1].Replaces = 8
	for i := range 7 {
		d.Steps[1].Instances = append(d.Steps[1].Instances, journal.Machine{Group: "nodes-a", Name: fmt.Sprint("i-", i)})
	}
	d.Steps[1].Instances = append(d.Steps[1].Instances, journal.Machine{Group: "nodes-b", Name: "i-7"})
	d.Steps[2].Changes = []reconcile.Change{{Verb: reconcile.Delete, Kind: "launch template version", Name: "nodes-a"}}
	return d
}

func (d dryRun) text() string {
	var b strings.Builder
	d.print(&b, 120)
	return b.String()
}

func TestADryRunShowsCommandsResourcesAndInstances(t *testing.T) {
	const want = `Dry run. atlas.k8s.local: gossip -> None, 3 steps, about 30 min, 8 nodes replaced, no API downtime.
Rollback is possible until step 3 starts.

  1  add a policy (add-policy)
       iam:PutRolePolicy
       + IAM policy temporary (in role nodes)
         {
           "Action": "ec2:DescribeInstances"
         }

  2  replace the workers (roll-workers)
       -/+ 7 instances of nodes-a: i-0, i-1, i-2, i-3, i-4 and 2 more (-v lists all)
       -/+ 1 instance of nodes-b: i-7

  3  delete old versions (scrub)  [needs approval; no rollback afterwards]
       - launch template version nodes-a

Nothing was changed. To start, add --yes.
`
	d := exampleDryRun()
	if diff := cmp.Diff(want, d.text()); diff != "" {
		t.Errorf("dry run (-want +got):\n%s", diff)
	}
	if d.verbose = true; !strings.Contains(d.text(), "i-4, i-5, i-6\n") {
		t.Errorf("-v does not list all instances:\n%s", d.text())
	}
}

func TestTheVerdictOfADryRunSuggestsYesOnlyIfTheRunCanStart(t *testing.T) {
	check := func(v journal.Verdict) journal.GateResult {
		return journal.GateResult{Name: "it works", Verdict: v, Reason: "why"}
	}
	after := func(g reconcile.PreviewGate) func(*dryRun) {
		return func(d *dryRun) { d.shadow, d.Steps[0].Actions[0].Gates = true, []reconcile.PreviewGate{g} }
	}
	const resume = ": muster reconcile resume atlas.k8s.local --state s3://state\n"
	for name, tt := range map[string]struct {
		change        func(*dryRun)
		line, verdict string
		ready         bool
	}{
		"missing": {func(d *dryRun) { d.Missing = []string{"kops", "a kubeconfig"} }, "missing   kops\n", "Not ready: 2 requirements are missing. Nothing was changed.", false},
		"missing in shadow mode": {
			func(d *dryRun) { d.shadow, d.Missing = true, []string{"kops"} }, "missing   kops\n", "Not ready: 1 requirement is missing. Nothing was changed.", false,
		},
		"failed":  {func(d *dryRun) { d.Checks = []journal.GateResult{check(journal.Fail)} }, "\nfailed    it works: why\n", "Not ready: 1 check failed. Nothing was changed.", false},
		"unknown": {after(reconcile.PreviewGate{GateResult: check(journal.Unknown)}), " unknown   it works: why\n", "Not ready: 1 check could not be evaluated. Nothing was changed.", false},
		"not yet": {
			after(reconcile.PreviewGate{GateResult: check(journal.Fail), NotYet: true}), " not yet   it works: why\n",
			"Ready: no check failed (0 pass, 1 not yet). Nothing was changed. To start, use --yes instead of --shadow.", true,
		},
		"changed": {func(d *dryRun) { d.Changed = []string{"the spec"} }, "changed   the spec\n", "Not ready: something else has changed the cluster. Nothing was changed.", false},
		"paused":  {func(d *dryRun) { d.Control.Paused = &runstate.Request{} }, resume, "Not ready: the run is paused. Nothing was changed.", false},
		"abort":   {func(d *dryRun) { d.Control.Abort = &runstate.Request{} }, resume, "Nothing was changed. To abort the run, add --yes.", true},
		"rollback": {
			func(d *dryRun) { d.Direction = journal.Back }, "rollback to the state before step 1, 3 steps,", "Nothing was changed. To roll back, add --yes.", true,
		},
		"at an approval": {
			func(d *dryRun) { d.Steps = d.Steps[2:] }, "2 of 3 steps are done",
			"Nothing was changed. Step 3 waits for approval: muster approve atlas.k8s.local --state s3://state --step 3", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := exampleDryRun()
			tt.change(&d)
			if text := d.text(); !strings.Contains(text, tt.line) || !strings.HasSuffix(text, "\n"+tt.verdict+"\n") {
				t.Errorf("got\n%s\nwant %q, and the last line %q", text, tt.line, tt.verdict)
			}
			if j := d.toJSON(); j.Ready != tt.ready || j.Verdict != tt.verdict {
				t.Errorf("JSON has ready %v and the verdict %q, want %v and that of the text", j.Ready, j.Verdict, tt.ready)
			}
		})
	}
}

func TestADryRunShowsTheSpecsDiff(t *testing.T) {
	changes := specchange.Changes{Objects: []specchange.Object{
		{Set: []specchange.Field{{Path: "spec.topology.dns.type", Value: "None"}, {Path: "spec.api.loadBalancer.class", Value: "Network"}}},
		{Group: "nodes", Add: []kopshook.Entry{{List: "hooks", Name: "new"}}, Remove: []kopshook.Entry{{List: "hooks", Name: "old"}}},
	}}
	want := []string{
		"~ spec of the cluster", "  - spec.topology.dns.type: Private", "  + spec.topology.dns.type: None", "  + spec.api.loadBalancer.class: Network",
		"~ spec of instance group nodes", "  - spec.hooks: the entry old", "  + spec.hooks: the entry new",
	}
	if diff := cmp.Diff(want, specDiff(changes, &cluster.Cluster{DNSType: cluster.DNSPrivate})); diff != "" {
		t.Errorf("diff (-want +got):\n%s", diff)
	}
}

func TestALabIsNamedAsAShellTakesIt(t *testing.T) {
	f := runFlags{Dir: "my lab"}
	if got, want := f.Shell().Args().String(), "--dir 'my lab'"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
