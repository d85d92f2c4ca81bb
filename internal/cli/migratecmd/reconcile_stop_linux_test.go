package migratecmd

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func failingCheck(name string) []reconcile.Gate {
	return []reconcile.Gate{{Name: name, Check: func(context.Context) (journal.Verdict, string) { return journal.Fail, "refused" }}}
}

// deadAPI is a probe source that has had no answer for a minute.
type deadAPI struct{}

func (deadAPI) Name() string { return probe.OperatorProbeSource }

func (deadAPI) Watch(_ context.Context, sink func(probe.Path, probe.Sample)) error {
	for ago := time.Minute; ago > 0; ago -= time.Second {
		sink(probe.LoadBalancer, probe.Sample{Began: time.Now().Add(-ago), Err: "i/o timeout"})
	}
	return nil
}

// update makes the action an update whose kOps ends as kops says.
func (r *terminalRun) update(kops func() error) {
	r.do(func(ctx context.Context) error { return reconcile.RunUpdate(ctx, kops) })
}

func (r *terminalRun) pressCtrlC() error { r.interrupt(); return context.Canceled }

// loseAPI journals an outage whose successor is due after some time, and has six lines of console output.
func (r *terminalRun) loseAPI(due time.Duration) {
	successor := journal.Successor{Group: "control-plane", ID: "i-0b2", State: "running", Due: time.Now().Add(due), Console: slices.Repeat([]string{"[ 4.2] audit"}, 6)}
	r.write(journal.Entry{Kind: journal.Note, Result: runstate.ResultAPIDown}, journal.OutageDetail{Successors: []journal.Successor{successor}})
}

// stopIn makes the action a roll that finds the cluster in a state, and fails.
func (r *terminalRun) stopIn(state runstate.ClusterState, err error) {
	r.roll(func(s reconcile.Supervisor) error {
		r.must(reconcile.RecordState(s.Recording(r.t.Context()), state, true))
		return err
	})
}

var withoutItsNode = &roll.AbsenceError{
	Why:      "a workload cannot run without its old node",
	Absences: []roll.Absence{{Subject: "StatefulSet shop/db", IgnorePod: "shop/statefulset/db"}},
}

const (
	calm     = "This is not urgent: no node depends on the muster process.\n"
	halfDone = "THIS IS URGENT: the update may be incomplete, so new nodes may be unable to\n  join.\n"
	apiDown  = "THIS IS URGENT: the API was down when Muster last checked, although pods on\n  workers keep running.\n"
	fixCheck = "Find out why the check has not passed, fix that, and continue.\n"
	// Neither command has --yes, since both ask.
	resume      = "  resume       muster migrate atlas.k8s.local --run {{\\w+}}"
	goOn        = resume + "\n  roll back    muster rollback atlas.k8s.local"
	anyLines    = "{{(.*\n)*}}"
	anyHeadline = "muster: {{(.+\n)*.+}}"
	// aboutAWorkload is a headline with the table of workloads.
	aboutAWorkload = anyHeadline + "\n\nWORKLOAD{{.*}}\nStatefulSet shop/db{{(.+\n)*.*}}"
)

// stops has every kind of stop. The screen has the headline, then the advice, and ends with the commands.
var stops = map[string]struct {
	step                       plan.StepID
	script                     func(*terminalRun)
	headline, advice, commands string
}{
	"an interrupt during a drain": {
		plan.StepRollWorkers, func(r *terminalRun) { r.roll(func(reconcile.Supervisor) error { return r.pressCtrlC() }, "i-0a1") },
		"Interrupted in step 3 (roll-workers). The journal has the progress so far.",
		calm + "Continue when you are ready.\nThe migration has replaced no node so far.\n" +
			"Muster has uncordoned i-0a1, but left it detached from the instance group.\nDo not repair that by hand. Continuing or rolling back repairs it.\n" +
			"1 extra instance runs until you continue or roll back.\nDo not run kops update or your pipelines until the run has ended.\n", goOn,
	},
	"an interrupt during an update": {
		plan.StepUpdateWorkers, func(r *terminalRun) { r.update(r.pressCtrlC) },
		"Interrupted in step 2 {{.*}}", halfDone + "Continue or roll back now.\n", goOn,
	},
	"an update that is refused before kOps runs": {
		plan.StepUpdateWorkers, func(r *terminalRun) { r.do(func(context.Context) error { return errors.New("nothing was updated") }) },
		"muster: stopped in step 2 (update-workers): run kOps: nothing was updated", calm + "Fix the cause, and continue.\n", goOn,
	},
	"an update that fails": {
		plan.StepUpdateWorkers, func(r *terminalRun) { r.update(func() error { return errors.New("exit status 1") }) },
		"muster: stopped in step 2 (update-workers): run kOps: exit status 1", halfDone + "Fix the cause, and continue or roll back now.\n", goOn,
	},
	"an update after which no node would join": {
		plan.StepUpdateWorkers, func(r *terminalRun) {
			r.update(func() error { return nil })
			r.action.Gates = failingCheck("a new node would join")
		},
		anyHeadline, halfDone + "Fix the cause, and continue or roll back now.\n", goOn,
	},
	"a custom check after a complete update": {
		plan.StepUpdateWorkers, func(r *terminalRun) { r.update(func() error { return nil }); r.config.Gates = failingCheck("shop") },
		`muster: stopped in step 2 (update-workers): check "shop" failed: refused`, calm + fixCheck,
		"  inspect      muster report cluster atlas.k8s.local\n               kubectl {{.*}}get nodes -o wide\n" + goOn,
	},
	"a change by somebody else": {
		plan.StepRollWorkers,
		func(r *terminalRun) {
			spec := func(digest string) []plan.Fact {
				return []plan.Fact{{Subject: r.m.Name, What: plan.SpecFact, Value: digest, Digest: digest}}
			}
			r.write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: r.file.ID, Pass: 2, Direction: journal.Forward, After: r.done, Facts: spec("1")})
			r.seen.Facts = spec("2")
		},
		anyHeadline, calm + "Undo that change and continue, or abort the run and make a new plan.\n", goOn + "\n  abort        muster reconcile abort atlas.k8s.local --yes",
	},
	"a blocked drain": {
		plan.StepRollWorkers, func(r *terminalRun) {
			r.roll(func(reconcile.Supervisor) error { return errors.New("drain node i-0a1: timed out") })
		},
		"muster: stopped in step 3 (roll-workers): drain node i-0a1: timed out", calm + "Fix the cause, and continue.\n" + anyLines + "Muster has returned i-0a1 to service.\n", goOn,
	},
	"a worker that does not join": {
		plan.StepRollWorkers, func(r *terminalRun) { r.stopIn(runstate.WorkersCannotJoin, errors.New("i-0b2 has not registered")) },
		"muster: stopped in step 3 (roll-workers): i-0b2 has not registered",
		"THIS IS URGENT: a new worker has not become a working node, and every worker\n  that is launched from now on is like it.\n" +
			"Pause the autoscaler, so that it removes no working node. Then fix the cause,\n  and continue or roll back now.\n", goOn,
	},
	"a workload that was put back": {
		plan.StepRollWorkers, func(r *terminalRun) {
			r.config.Flags = []journal.Flag{{Name: runstate.IgnorePodFlag, Values: []string{"a/b"}}}
			r.roll(func(reconcile.Supervisor) error { return withoutItsNode })
		},
		aboutAWorkload, calm + "Fix the workload and continue, or go on without it.\n",
		resume + "\n  without it   muster migrate {{(.|\n)*}}--ignore-pod a/b{{(.|\n)*}}--ignore-pod shop/statefulset/db\n  roll back    muster rollback atlas.k8s.local",
	},
	"a workload that stays down": {
		plan.StepRollWorkers, func(r *terminalRun) { r.stopIn(runstate.WorkloadDown, withoutItsNode) },
		aboutAWorkload, "THIS IS URGENT: a workload has not got back the pods that Muster has evicted.\nFix the workload now. Then continue, or go on without it.\n",
		"  roll back    muster rollback atlas.k8s.local",
	},
	"nodes that a cleanup has left closed": {
		plan.StepRollWorkers, func(r *terminalRun) {
			r.leave(`{"fenced":true,"trialPods":["shop/muster-trial-1"]}`)
			r.config.Shell.Context = r.m.Name
			r.roll(func(reconcile.Supervisor) error { return errors.New("timed out") })
		},
		anyHeadline, "THIS IS URGENT: some nodes may take no new pods, because Muster has tainted{{\\s+}}them.\nOpen them now:\n" +
			"  kubectl --context atlas.k8s.local taint nodes \\\n  --all muster.dev/putting-pods-back-\n" + anyLines + "{{.*}}shop/muster-trial-1.\n", goOn,
	},
	"an interrupt while a workload is down": {
		plan.StepRollWorkers, func(r *terminalRun) {
			r.roll(func(s reconcile.Supervisor) error {
				r.must(reconcile.RecordState(s.Recording(r.t.Context()), runstate.WorkloadDown, true))
				return errors.Join(r.pressCtrlC(), withoutItsNode)
			})
		},
		"Interrupted in step 3 {{.*}}\n\nWORKLOAD{{.*}}\nStatefulSet shop/db{{(.+\n)*.*}}", "THIS IS URGENT: a workload {{.*}}\nFix the workload now. ", "  roll back    muster rollback atlas.k8s.local",
	},
	"a denial before a control-plane node is terminated": {
		plan.StepRollControlPlane, func(r *terminalRun) { r.roll(func(reconcile.Supervisor) error { return store.ErrDenied }) },
		anyHeadline, calm + "Get credentials that allow the denied request, and continue.\n", goOn,
	},
	"a control-plane node that is down": {
		plan.StepRollControlPlane,
		func(r *terminalRun) {
			r.roll(func(s reconcile.Supervisor) error {
				return errors.Join(s.Terminating("i-0a1", "it was drained"), errors.New("i-0b2 has not registered"))
			})
		},
		"muster: stopped in step 4 (roll-control-plane): i-0b2 has not registered",
		"THIS IS URGENT: a control-plane node may be down, and one more failure can take\n  the API down.\nFix the cause, and continue or roll back now.\n" +
			"The migration has replaced 3 workers so far.\nMuster has asked the cloud to terminate i-0a1, and has not finished replacing\n  it.\n", goOn,
	},
	"a custom check after a control-plane node is replaced": {
		plan.StepRollControlPlane,
		func(r *terminalRun) {
			r.config.Gates = failingCheck("shop")
			r.roll(func(s reconcile.Supervisor) error {
				r.must(s.Terminating("i-0a1", "it was drained"))
				return s.Finish(r.t.Context(), []roll.Replacement{{Group: "nodes", ID: "i-0a1"}}, roll.Progress{Validated: true})
			})
		},
		anyHeadline, calm + fixCheck, goOn,
	},
	"an interrupt while the API is due to return": {
		plan.StepRollControlPlane, func(r *terminalRun) {
			r.loseAPI(time.Hour)
			r.roll(func(reconcile.Supervisor) error { return r.pressCtrlC() })
		},
		"Interrupted in step 4 {{.*}}", apiDown + "Continue now. If the API is still down at {{..:..}} UTC, roll back.\n", goOn + " --yes",
	},
	"an API that is overdue": {
		plan.StepRollControlPlane, func(r *terminalRun) {
			r.loseAPI(0)
			r.roll(func(reconcile.Supervisor) error { return errors.New("timed out") })
		},
		"muster: stopped in step 4 (roll-control-plane): timed out", apiDown + "Roll back now, because the API should be back already.\n",
		"  Outage       {{.*}}\n  roll back    muster rollback atlas.k8s.local --yes",
	},
	"an API that answers no probe": {
		plan.StepRollWorkers, func(r *terminalRun) { r.config.ProbeSources = []probe.ProbeSource{deadAPI{}} },
		anyHeadline, "THIS IS URGENT: the API did not answer when Muster last checked, so it may be\n  down.\n" +
			"Check from another network whether the API answers. Then continue or roll back.\n", goOn,
	},
	"an API server without etcd": {
		plan.StepProve, func(r *terminalRun) {
			r.do(func(context.Context) error {
				r.lacksEtcd = true
				return errors.New("etcdserver: request timed out")
			})
		},
		anyHeadline, "THIS IS URGENT: the API server could not reach etcd{{.*\n.*}}\nRead /var/log/etcd.log on the control-plane nodes", goOn,
	},
	"a failure in a run that began without the API": {
		plan.StepProve, func(r *terminalRun) {
			r.config.APIDown = true
			r.do(func(context.Context) error { return store.ErrDenied })
		},
		anyHeadline, "THIS IS URGENT: the API did not answer{{.*\n.*}}\nCheck from another network", goOn,
	},
	"a loss of etcd's data": {
		plan.StepRollControlPlane,
		func(r *terminalRun) {
			r.roll(func(s reconcile.Supervisor) error {
				r.must(s.Terminating("i-0a1", "it was drained"))
				r.must(reconcile.RecordState(s.Recording(r.t.Context()), runstate.EtcdDataLost, true))
				return errors.New("etcd is empty; " + strings.Repeat("the data is on vol-0a1; ", 12) + "\nafter a restore, run: rm etcd.json")
			})
		},
		"muster: stopped in step 4 (roll-control-plane): etcd is empty;{{(.+\n)+.*}}rm etcd.json",
		"THIS IS URGENT: etcd has lost data, and every write makes that harder to repair.\n" +
			"Take a snapshot of each etcd volume, and stop everything that writes to the\n  cluster. Then see:{{\\s+}}muster explain MU717\n", resume,
	},
	"a replaced key": {
		plan.StepRollWorkers,
		func(r *terminalRun) {
			r.do(func(ctx context.Context) error {
				r.must(reconcile.RecordState(ctx, runstate.KeysChanged, true))
				return errors.New("the CA was overwritten")
			})
		},
		anyHeadline, "THIS IS URGENT: a key, a secret or a volume of etcd has changed{{.*\n.*}}\nPause the autoscaler, and replace no node.", goOn,
	},
	"a manual step": {
		plan.StepProve, func(r *terminalRun) {
			r.action = reconcile.Action{ID: "names", What: "move the records", Manual: true, Gates: failingCheck("moved")}
		},
		"muster: waiting for you: move the records: refused",
		"This is not urgent: the run waits for a step that you perform.\nPerform that step, and continue. If you have begun it, finish it now.\n", "  then resume  {{.*}}",
	},
	"a pause": {
		plan.StepRollWorkers, func(r *terminalRun) { r.must(r.play("pause")) },
		"muster: paused by {{(.+\n)*.+}}", calm + "End the pause when you are ready.\n", "  then resume  muster migrate atlas.k8s.local --run {{\\w+}}",
	},
	"a cleanup that leaves a released pod": {
		plan.StepRollWorkers,
		func(r *terminalRun) {
			r.leave(`{"released":["shop/web-1"]}`)
			r.roll(func(reconcile.Supervisor) error { return r.pressCtrlC() })
		},
		"Interrupted in step 3 {{.*}}", "THIS IS URGENT: Muster has left pods outside their ReplicaSets{{(.*\n)*.*}}muster reconcile cleanup atlas.k8s.local --yes\n", goOn,
	},
	"a lost lock": {
		plan.StepRollWorkers,
		func(r *terminalRun) {
			r.roll(func(s reconcile.Supervisor) error {
				_, err := lock.Break(r.t.Context(), r.store, runstate.LockKey(r.m.Name))
				return errors.Join(err, s.CheckLock(r.t.Context()))
			})
		},
		anyHeadline, calm + "Make sure that no other process has taken over the run, and continue.\n" + anyLines + "Muster may have left i-0a1 cordoned or detached.\n",
		"  inspect      muster status atlas.k8s.local\n" + resume,
	},
}

func TestEachKindOfStopInATerminal(t *testing.T) {
	states := runstate.ClusterStates()
	for name, tt := range stops {
		t.Run(name, func(t *testing.T) {
			r := newTerminalRun(t, tt.step)
			tt.script(r)
			result := r.run()
			states = slices.DeleteFunc(states, func(s runstate.ClusterState) bool { return s == result.Stop.Cluster })
			r.term.WantScreen(tt.headline + "\n\n" + tt.advice + anyLines + tt.commands)
			if status := r.status(); !strings.Contains(status, result.Stop.String()) {
				t.Errorf("status disagrees:\n%s", status)
			}
			var ofRun, ofStatus struct{ Stop map[string]any }
			printed, _ := json.Marshal(result)
			r.out.Reset()
			r.must(r.play("status -o json"))
			r.must(errors.Join(json.Unmarshal(printed, &ofRun), json.Unmarshal([]byte(r.out.String()), &ofStatus)))
			if diff := cmp.Diff(ofRun, ofStatus); diff != "" || ofRun.Stop["urgent"] != strings.Contains(tt.advice, "URGENT") {
				t.Errorf("the run's JSON has %v (-run +status):\n%s", ofRun.Stop, diff)
			}
		})
	}
	if len(states) > 0 {
		t.Errorf("no stop has the states %q", states)
	}
}
