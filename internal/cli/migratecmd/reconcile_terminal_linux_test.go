package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// A terminalRun is muster migrate in a terminal of 80x24. The engine is real, and the test scripts its executor.
type terminalRun struct {
	*storedRun
	m         *migration
	term      *ptytest.Session
	interrupt context.CancelFunc
	action    reconcile.Action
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
func newTerminalRun(t *testing.T, next plan.StepID) *terminalRun {
	t.Setenv("TERM", "xterm")
	withoutKops(t)
	problem := plan.Problem{Cluster: "atlas.k8s.local", Endpoints: plan.Balancer, Via: plan.Kops, Groups: []plan.Group{
		{Name: "nodes", Role: cluster.RoleNode, Live: map[string]int{"gossip": 3}},
		{Name: "control-plane", Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 3}},
	}}
	r := &terminalRun{storedRun: newStoredRunOf(t, problem,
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

func (*terminalRun) ObserveCluster(context.Context) (reconcile.Snapshot, error) {
	return reconcile.Snapshot{}, nil
}

func (r *terminalRun) Actions(context.Context, plan.Planned) ([]reconcile.Action, error) {
	return []reconcile.Action{r.action}, nil
}

func (*terminalRun) AdviseApproval(context.Context, plan.Planned) []string {
	return []string{"warning: etcd has no backup; see muster explain MU712", "the volumes are encrypted"}
}

// run resumes the run, and prints how it ends.
func (r *terminalRun) run() {
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	r.interrupt = cancel
	if !r.file.Steps[r.done].NeedsApproval || r.action.ID != "" { // the preconditions of a step need a real cluster
		r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(r.file.Steps[r.done])}, journal.IntentDetail{})
	}
	r.view()
	cfg := reconcile.Config{Plan: r.file, Store: r.store, Executor: r, Owner: "ada", Direction: journal.Forward}
	result, err := reconcile.Run(ctx, cfg)
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(r.m.s.Err, r.m.describeInterrupt(result, cfg))
	case err != nil:
		r.print(r.m.unfinishedError(err, result, cfg.Direction))
	case result.Prompt == nil:
		r.print(r.m.reportEnd(r.m.s, result, cfg))
	}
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

func TestEachKindOfStopInATerminal(t *testing.T) {
	const (
		calm      = "\n\nThis is not urgent: no node depends on the muster process.\n"
		untouched = "The migration has replaced no node so far.\n"
		detached  = untouched + "Muster has uncordoned i-0a1, but left it detached from the instance group.\n" +
			"Do not repair that by hand. Continuing or rolling back repairs it.\n"
		update = "\n\nTHIS IS URGENT: the update may be incomplete, so new nodes may be unable to\n  join. Continue or roll back now.\n" + untouched
		doNot  = "Do not run kops update or your pipelines until the run has ended.\n\n"
		// Neither command has --yes, since both ask.
		resume  = "  resume       muster migrate atlas.k8s.local --run {{\\w+}}"
		goOn    = resume + "\n  roll back    muster rollback atlas.k8s.local"
		inspect = "  inspect      {{(.*\n)+}}"
	)
	for name, tt := range map[string]struct {
		step   plan.StepID
		script func(*terminalRun)
		want   string
	}{
		"an interrupt during a drain": {
			plan.StepRollWorkers,
			func(r *terminalRun) {
				r.roll(func(reconcile.Supervisor) error { r.interrupt(); return context.Canceled }, "i-0a1")
			},
			"Interrupted in step 3 (roll-workers). The journal has the progress so far." + calm + detached + doNot + goOn,
		},
		"an interrupt during an update": {
			plan.StepUpdateWorkers,
			func(r *terminalRun) { r.do(func(ctx context.Context) error { r.interrupt(); return ctx.Err() }) },
			"Interrupted in step 2 (update-workers). The journal has the progress so far." + update + doNot + goOn,
		},
		"an update that fails": {
			plan.StepUpdateWorkers,
			func(r *terminalRun) { r.do(func(context.Context) error { return errors.New("access denied") }) },
			"muster: stopped in step 2 (update-workers): run kOps: access denied" + update + doNot + inspect + goOn,
		},
		"a check that fails": {
			plan.StepProve,
			func(r *terminalRun) {
				r.action = reconcile.Action{ID: "test", Gates: []reconcile.Gate{{Name: "port 3988", Check: func(context.Context) (journal.Verdict, string) {
					return journal.Fail, "refused"
				}}}}
			},
			`muster: stopped in step 1 (prove): check "port 3988" failed: refused` + calm + untouched + doNot + inspect + goOn,
		},
		"a blocked drain": {
			plan.StepRollWorkers,
			func(r *terminalRun) {
				r.roll(func(reconcile.Supervisor) error { return errors.New("drain node i-0a1: blocked") }, "i-0a1")
			},
			"muster: stopped in step 3 (roll-workers): drain node i-0a1: blocked" + calm + detached + doNot + inspect + goOn,
		},
		"a worker that does not join": {
			plan.StepRollWorkers,
			func(r *terminalRun) {
				r.roll(func(reconcile.Supervisor) error { return errors.New("i-0b2 has not registered") })
			},
			"muster: stopped in step 3 (roll-workers): i-0b2 has not registered" + calm + untouched + "Muster has returned i-0a1 to service.\n" + doNot + inspect + goOn,
		},
		"a control-plane node that is down": {
			plan.StepRollControlPlane,
			func(r *terminalRun) {
				r.roll(func(s reconcile.Supervisor) error {
					return errors.Join(s.Terminating("i-0a1", "it was drained"), errors.New("i-0b2 has not registered"))
				})
			},
			"muster: stopped in step 4 (roll-control-plane): i-0b2 has not registered\n\n" +
				"THIS IS URGENT: a control-plane node may be down, and one more failure can take\n  the API down. Continue or roll back now.\n" +
				"The migration has replaced 3 workers so far.\n" +
				"Muster has asked the cloud to terminate i-0a1, and has not finished replacing\n  it.\n" + doNot + inspect + goOn,
		},
		"an API that is down": {
			plan.StepRollControlPlane,
			func(r *terminalRun) {
				r.write(journal.Entry{Kind: journal.Note, Result: runstate.ResultAPIDown}, journal.OutageDetail{})
				r.roll(func(reconcile.Supervisor) error { return errors.New("timed out") })
			},
			"muster: stopped in step 4 (roll-control-plane): timed out\n\n" +
				"THIS IS URGENT: the API was down when Muster last checked, although pods on\n  workers keep running.\n{{(.+\n)+}}" + doNot +
				"  Outage       {{(.+\n)+}}\n  roll back    muster rollback atlas.k8s.local --yes",
		},
		"a pause": {
			plan.StepRollWorkers,
			func(r *terminalRun) { r.must(r.play("pause")) },
			"muster: paused by {{(.+\n)*.+}}" + calm + untouched + doNot + "  then resume  muster migrate atlas.k8s.local --run {{\\w+}}",
		},
		"a lost lock": {
			plan.StepRollWorkers,
			func(r *terminalRun) {
				r.roll(func(s reconcile.Supervisor) error {
					_, err := lock.Break(r.t.Context(), r.store, runstate.LockKey(r.m.Name))
					return errors.Join(err, s.CheckLock(r.t.Context()))
				})
			},
			"muster: {{(.+\n)*.+}}" + calm + untouched + "Muster may have left i-0a1 cordoned or detached.\n" +
				"Do not repair that by hand. Continuing or rolling back repairs it.\n" + strings.TrimSuffix(doNot, "\n") +
				"Another process may have taken over the run, so check its status first.\n\n  inspect      muster status atlas.k8s.local\n" + resume,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTerminalRun(t, tt.step)
			tt.script(r)
			r.run()
			r.term.WantScreen(tt.want)
			if status := r.status(); strings.Contains(status, "URGENT") != strings.Contains(tt.want, "URGENT") || !strings.Contains(status, "Do not run kops update") {
				t.Errorf("status disagrees:\n%s", status)
			}
		})
	}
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

Next is step 4 (roll-control-plane): replace 3 control-plane nodes.
It takes about 30 min, without API downtime.
The reason: they use gossip until then.
A rollback now replaces 3 nodes. After this step, it replaces 6.
Do not run kops update or your pipelines until the run has ended.

Check this first. You can answer days later.
  -  your workloads are healthy
  -  the cluster validates:
       kops-1.36.2 validate cluster --name atlas.k8s.local
  -  the volumes are encrypted
  !  etcd has no backup; see muster explain MU712 (at {{.*}})

Replace the control plane? [yes/{{(rollback/)?}}later]`)
	r.term.Type("later\n")
	r.print(<-answered)
	r.term.WantScreen(`muster: the run stays as it is

This is not urgent: no node depends on the muster process.
The migration has replaced 3 workers so far.
Do not run kops update or your pipelines until the run has ended.

  continue     muster migrate atlas.k8s.local`)
}

func TestTheLastApprovalWarnsThatNoRollbackFollows(t *testing.T) {
	r := newTerminalRun(t, plan.StepScrub)
	r.view().printFacts(besideQuestion(r.m.s))
	r.term.WantScreen("This is your last chance to roll back, which replaces 6 nodes.\n{{(.*\n)+}}  !  there is no rollback afterwards")
}

func TestAnApprovalAdvisesAValidationWithTheKopsThatMigrates(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollControlPlane)
	r.run()
	dir := withoutKops(t)
	for version, want := range map[string]string{"1.36.2": " kops validate", "1.37.0": " kops-1.36.2 validate"} {
		r.must(os.WriteFile(dir+"/kops", []byte("#!/bin/sh\necho "+version), 0o700))
		var screen strings.Builder
		if r.view().printFacts(&screen); !strings.Contains(screen.String(), want) {
			t.Errorf("with kOps %s in PATH, the approval lacks %q:\n%s", version, want, &screen)
		}
	}
}
