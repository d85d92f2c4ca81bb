package migratecmd

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// A terminalRun is muster migrate in a terminal of 80x24. The engine is real, and the test scripts its executor.
type terminalRun struct {
	*storedRun
	m         *migration
	term      *ptytest.Session
	interrupt context.CancelFunc
	action    reconcile.Action
	// config has what a test adds to the run, and seen is the cluster.
	config reconcile.Config
	seen   reconcile.Snapshot
	// lacksEtcd means that the API server says so.
	lacksEtcd bool
}

// withoutKops hides this machine's binaries of kOps, and returns the directory that is PATH and the user's cache.
func withoutKops(t *testing.T) string {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	t.Setenv("XDG_CACHE_HOME", dir)
	t.Setenv("KOPS", "")
	return dir
}

// newTerminalRun returns a run whose next step is the one with an ID.
func newTerminalRun(t *testing.T, next plan.StepID, changes ...func(*plan.Problem)) *terminalRun {
	t.Setenv("TERM", "xterm")
	withoutKops(t)
	problem := plan.Problem{Cluster: "atlas.k8s.local", Cloud: cluster.AWS, Endpoints: plan.Balancer, Via: plan.Kops, Groups: []plan.Group{
		{Name: "nodes", Role: cluster.RoleNode, Live: map[string]int{"gossip": 3}},
		{Name: "control-plane", Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 3}},
	}}
	for _, change := range changes {
		change(&problem)
	}
	ofWorkers := []plan.StepID{plan.StepRestoreWorkers, plan.StepRollWorkers}
	rollbacks := []plan.PlannedRollback{
		{After: 1}, {After: 2, Steps: ofWorkers}, {After: 3, Steps: ofWorkers}, {After: 4, Steps: append(ofWorkers, plan.StepRollControlPlane)},
	}
	r := &terminalRun{storedRun: newStoredRunOf(t, plan.Plan{Problem: problem, Rollbacks: rollbacks},
		plan.Planned{ID: plan.StepProve, Title: "test the NLB from workers"},
		plan.Planned{ID: plan.StepUpdateWorkers, Title: "update the workers' launch templates"},
		plan.Planned{ID: plan.StepRollWorkers, Title: "replace the workers", Cost: plan.Cost{Replaced: 3}},
		plan.Planned{
			ID: plan.StepRollControlPlane, Title: "replace 3 control-plane nodes", Why: "they use gossip until then", NeedsApproval: true,
			Cost: plan.Cost{Replaced: 3, Minutes: 30},
		},
		plan.Planned{ID: plan.StepScrub, Title: "delete old launch template versions", NeedsApproval: true, Irreversible: true},
	)}
	for r.file.Steps[r.done].ID != next {
		step := r.file.Steps[r.done]
		r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(step)}, journal.IntentDetail{})
		for i := range step.Cost.Replaced {
			e := journal.Entry{Kind: journal.Intent, Step: journal.StepKey(step), Action: fmt.Sprint(i)}
			r.write(e, journal.IntentDetail{Replaces: 1})
			e.Kind, e.Result = journal.Outcome, runstate.ResultDone
			r.write(e, journal.OutcomeDetail{})
		}
		r.must(r.play("finish"))
	}
	var tty *os.File
	r.term, tty = ptytest.Attach(t)
	r.m = &migration{s: console.Streams{In: tty, Out: console.Messages(tty), Err: console.Messages(tty)}, cmd: new(cobra.Command)}
	r.m.cmd.SetContext(t.Context())
	t.Setenv("KOPS_STATE_STORE", r.state)
	r.m.Flags.AddTo(r.m.cmd)
	r.m.Name, r.m.State, r.m.short, r.m.flags = problem.Cluster, r.state, true, new(flagMemory)
	return r
}

func (r *terminalRun) ObserveCluster(context.Context) (reconcile.Snapshot, error) {
	return r.seen, nil
}

func (r *terminalRun) Actions(context.Context, plan.Planned) ([]reconcile.Action, error) {
	return []reconcile.Action{r.action}, nil
}

func (r *terminalRun) CheckAPI(context.Context) runstate.ClusterState {
	if r.lacksEtcd {
		return runstate.EtcdDown
	}
	return runstate.Stable
}

func (*terminalRun) AdviseApproval(context.Context, plan.Planned) []string {
	return []string{"warning: etcd has no backup; see muster explain MU712", "the volumes are encrypted"}
}

// run resumes the run, and prints how it ends.
func (r *terminalRun) run() reconcile.Result {
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	r.interrupt = cancel
	if !r.file.Steps[r.done].NeedsApproval || r.action.ID != "" { // the preconditions of a step need a real cluster
		r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(r.file.Steps[r.done])}, journal.IntentDetail{})
	}
	r.view()
	cfg := r.config
	cfg.Plan, cfg.Store, cfg.Executor, cfg.Owner, cfg.Direction = r.file, r.store, r, "ada", journal.Forward
	result, err := reconcile.Run(ctx, cfg)
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(r.m.s.Err, r.m.describeInterrupt(result, cfg))
	case err != nil:
		r.print(r.m.unfinishedError(err, result, cfg.Direction))
	case result.Prompt == nil:
		r.print(r.m.reportEnd(r.m.s, result, cfg))
	}
	return result
}

func (r *terminalRun) print(err error) { fmt.Fprintln(r.m.s.Err, "muster:", err) }

func (r *terminalRun) view() statusView {
	at, err := r.m.readRunState(r.t.Context(), r.m.s)
	r.must(err)
	view, err := r.m.viewStatus(r.t.Context(), r.m.s, at)
	r.must(err)
	return view
}

func (r *terminalRun) do(do func(context.Context) error) {
	r.action = reconcile.Action{ID: "work", What: "run kOps", Do: func(ctx context.Context, _ func(string)) error { return do(ctx) }}
}

// A scriptedRoll begins to replace i-0a1, and then does what the test says. Its cleanup leaves some instances detached.
type scriptedRoll struct {
	reconcile.Supervisor
	then     func(reconcile.Supervisor) error
	detached []string
}

func (s scriptedRoll) Run(context.Context) error {
	if err := s.Begin(roll.Replacement{Group: "nodes", ID: "i-0a1"}); err != nil {
		return err
	}
	return s.then(s.Supervisor)
}

func (s scriptedRoll) CleanUp(context.Context) (string, error) {
	s.ReturnedToService(s.detached)
	return "", nil
}

func (r *terminalRun) roll(then func(reconcile.Supervisor) error, detached ...string) {
	r.action = reconcile.Action{ID: runstate.RollID, Roll: &reconcile.Roll{New: func(s reconcile.Supervisor, _ roll.Journal) reconcile.Roller {
		return scriptedRoll{s, then, detached}
	}}}
}

func TestTheApprovalAndTheAnswerLaterInATerminal(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollControlPlane)
	r.run()
	view := r.view()
	view.printFacts(besideQuestion(r.m.s))
	answered := make(chan error, 1)
	go func() { answered <- r.m.askAndProceed(t.Context(), view) }()
	r.term.WantScreen(`atlas.k8s.local: Waiting for approval since {{.*}}
Muster has replaced 3 workers.

Next is step 4 (roll-control-plane): replace 3 control-plane nodes. It takes
  about 30 min, without API downtime. They use gossip until then.
The remaining steps take about {{\d+}} min, plus up to 15 min for a backup of etcd.
A rollback now takes about {{\d+}} min and replaces 3 workers, without API downtime.
  After this step, it also replaces 3 control-plane nodes.
Do not run kops update or your pipelines until the run has ended.

Check this first. You can answer days later.
  -  your workloads are healthy
  -  the cluster validates:
       kops-` + kops.MigrationRelease.LatestVersion() + ` validate cluster --name atlas.k8s.local
  -  the volumes are encrypted
  !  etcd has no backup; see muster explain MU712 (at {{.*}})

Replace the control plane? [yes/rollback/later]`)
	r.term.Type("later\n")
	r.print(<-answered)
	r.term.WantScreen(`muster: the run stays as it is

This is not urgent: no node depends on the muster process.
Continue when you are ready.
The migration has replaced 3 workers so far.
Do not run kops update or your pipelines until the run has ended.

  continue     muster migrate atlas.k8s.local`)
}

func TestTheApprovalOfTheOnlyControlPlaneNodeFitsTheScreen(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollControlPlane, func(p *plan.Problem) {
		p.Groups[1].Live["gossip"] = 1
		p.ControlPlaneAddons = []string{
			"aws-load-balancer-controller", "aws-node-termination-handler", "cert-manager", "cert-manager-cainjector", "cert-manager-webhook",
			"cilium-operator", "cluster-autoscaler", "ebs-csi-controller",
		}
	})
	r.run()
	view := r.view()
	view.printFacts(besideQuestion(r.m.s))

	answered := make(chan error, 1)
	go func() { answered <- r.m.askAndProceed(t.Context(), view) }()
	r.term.WantScreen(`atlas.k8s.local: Waiting for approval since {{(?s:.*)}}
  !  API downtime: about 2 to 4 min, {{(?s:.*)}} 6 min. {{(?s:.*)}}aws-load-balancer-controller,{{(?s:.*)}}3{{\s+}}more

Replace the control plane? [yes/rollback/later]`)

	r.term.Type("later\n")
	r.print(<-answered)
}

func TestTheLastApprovalWarnsThatNoRollbackFollows(t *testing.T) {
	r := newTerminalRun(t, plan.StepScrub)
	r.view().printFacts(besideQuestion(r.m.s))
	r.term.WantScreen("This is your last chance to roll back, which takes about {{\\d+}} min and replaces 3\n  workers and 3 control-plane nodes, without API downtime.\n{{(.*\n)+}}  !  there is no rollback afterwards")
}

func TestAnApprovalAdvisesAValidationWithTheKopsThatMigrates(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollControlPlane)
	r.run()
	dir := withoutKops(t)
	latest := kops.MigrationRelease.LatestVersion()
	for version, want := range map[string]string{latest: " kops validate", "1.37.0": " kops-" + latest + " validate"} {
		r.must(os.WriteFile(dir+"/kops", []byte("#!/bin/sh\necho "+version), 0o700))
		var screen strings.Builder
		if r.view().printFacts(&screen); !strings.Contains(screen.String(), want) {
			t.Errorf("with kOps %s in PATH, the approval lacks %q:\n%s", version, want, &screen)
		}
	}
}
