package migratecmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

var stuckWeb = journal.Workload{
	Name: "Deployment shop/web", Pods: &journal.Pods{Ready: 2, Wanted: 2},
	Reason: `a new pod is refused: pods "web-747dc7cf84-" is forbidden: serviceaccount "web" not found`,
	Advice: "Create the ServiceAccount. Then make the controller try again.", Command: []string{"-n", "shop", "rollout", "restart", "deployment/web"},
	IgnorePods: []string{"shop/deployment/web"},
}

// elevenWorkloads has stuckWeb and ten StatefulSets, of which db-9 is down, and db-4 lacks a pod.
func elevenWorkloads() []journal.Workload {
	all := []journal.Workload{stuckWeb}
	for n, ready := range []int{3, 3, 3, 3, 2, 3, 3, 3, 3, 0} {
		all = append(all, journal.Workload{
			Name: fmt.Sprintf("StatefulSet shop/db-%d", n), Pods: &journal.Pods{Ready: ready, Wanted: 3},
			Reason: fmt.Sprintf("node i-0b51 cannot pull its image: ErrImagePull: failed to pull image registry.example.com/db:v%d: not found", n),
			Advice: "Push the image.", IgnorePods: []string{fmt.Sprintf("shop/statefulset/db-%d", n)},
		})
	}

	return all
}

// endWith journals that a process, which had --ignore-pod a/b, has ended for some workloads. It returns the result of that process.
func (r *terminalRun) endWith(ended string, workloads ...journal.Workload) reconcile.Result {
	step := r.file.Steps[r.done]
	flags := []journal.Flag{{Name: runstate.IgnorePodFlag, Values: []string{"a/b"}}}
	r.write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: r.file.ID, Pass: 1, Direction: journal.Forward, Flags: flags, RecordsStates: true})
	r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(step)}, journal.IntentDetail{})
	if slices.ContainsFunc(workloads, func(w journal.Workload) bool { return w.Pods != nil && w.Pods.Ready == 0 }) {
		r.write(journal.Entry{Kind: journal.Note, Result: runstate.ResultClusterState}, runstate.StateNote{State: runstate.WorkloadDown})
	}

	end := journal.EndedDetail{Why: ended, Workloads: workloads}
	if ended == runstate.EndedStopped {
		end.Why, end.Cause = workloads[0].Name+" cannot move: "+workloads[0].Reason, string(runstate.CauseWorkload)
	}
	r.write(journal.Entry{Kind: journal.Ended, Result: ended}, end)

	cmd := new(cobra.Command)
	new(settings).addTo(cmd)
	r.must(r.m.parseSettings(cmd))
	r.must(r.m.flags.keepContext("atlas"))

	return reconcile.Result{Ended: ended, Why: end.Why, StepNumber: step.Number, StepID: step.ID, Stop: r.view().Stop, CanRollBack: true}
}

// ask begins the questions about a stop, and returns a function that waits for their end.
func (r *terminalRun) ask(stopped reconcile.Result, d journal.Direction) (wait func() error) {
	ctx, cancel := context.WithCancel(r.t.Context())
	r.interrupt = cancel
	answered := make(chan error, 1)
	go func() {
		_, err := r.m.askAboutWorkloads(ctx, r.m.s, stopped, reconcile.Config{Direction: d})
		answered <- err
	}()

	return func() error { return <-answered }
}

// answer waits for the question about the nth of some workloads, and answers it.
func (r *terminalRun) answer(n int, name, answer string) {
	r.term.WantScreen(fmt.Sprintf("%d of {{\\d+}}: %s {{.*}}\nHow shall the run go on? [retry/ignore/stop]", n, name))
	r.term.Type(answer + "\n")
}

func TestTheQuestionAboutOneWorkload(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	wait := r.ask(r.endWith(runstate.EndedStopped, stuckWeb), journal.Forward)
	r.term.WantScreen(`Stopped in step 3 (roll-workers): Deployment shop/web cannot move to other nodes

WORKLOAD                                          READY PODS
Deployment shop/web                               2 of 2
  reason       a new pod is refused: pods "web-747dc7cf84-" is forbidden:
               serviceaccount "web" not found
  what to do   Create the ServiceAccount. Then make the controller try again.
               kubectl --context atlas -n shop rollout restart deployment/web

  retry   Try again, after you have fixed the cause.
  ignore  Go on without Deployment shop/web. A rollback does not bring back what
          only the old nodes have.
  stop    End this command. You can continue or roll back later.

How shall the run go on? [retry/ignore/stop]`)

	r.term.Type("retry\n")
	r.must(wait())
	if got := r.m.flags.IgnorePods; len(got) > 0 {
		t.Errorf("a retry has set --ignore-pod to %q", got)
	}
}

func TestAnAnswerAppliesToOneWorkload(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	stopped := r.endWith(runstate.EndedStopped, elevenWorkloads()...)
	wait := r.ask(stopped, journal.Forward)

	answers := map[string]string{"StatefulSet shop/db-1": "ignore", "Deployment shop/web": "i"}
	for n, w := range stopped.Stop.Workloads {
		answer, isIgnored := answers[w.Name]
		if !isIgnored {
			answer = "retry"
		}
		r.answer(n+1, w.Name, answer)
	}
	r.must(wait())

	if diff := cmp.Diff([]string{"a/b", "shop/deployment/web", "shop/statefulset/db-1"}, r.m.flags.IgnorePods); diff != "" {
		t.Errorf("--ignore-pod (-want +got):\n%s", diff)
	}
	wantEveryWorkloadOnce(t, r.term.String())
}

func TestTheAnswerStopEndsTheQuestionsAndGivesUpNothing(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	wait := r.ask(r.endWith(runstate.EndedStopped, elevenWorkloads()...), journal.Forward)
	r.term.WantScreen("THIS IS URGENT: a workload {{.*}}\n\nEach workload gets its own answer. " + anyLines + "1 of 11: StatefulSet shop/db-9 (ready pods: 0 of 3, DOWN)\n{{.*}}")

	r.answer(1, "StatefulSet shop/db-9", "ignore")
	r.answer(2, "StatefulSet shop/db-4", "stop")
	r.print(wait())

	r.term.WantScreen("muster: stopped in step 3 (roll-workers)\n\nTHIS IS URGENT: " + anyLines + "  inspect      muster status atlas.k8s.local\n" + goOn)
	if got := r.m.flags.IgnorePods; len(got) > 0 {
		t.Errorf("--ignore-pod is %q", got)
	}
}

func TestTheQuestionOfARollbackOffersNoRollback(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	stopped := r.endWith(runstate.EndedStopped, stuckWeb)
	stopped.CanRollBack = false
	wait := r.ask(stopped, journal.Back)
	r.term.WantScreen("The rollback stopped in step 3 " + anyLines + "  stop    End this command. You can continue the rollback later.\n\nHow shall the run go on? [retry/ignore/stop]")

	r.term.Type("stop\n")
	r.print(wait())
	r.term.WantScreen("muster: the rollback stopped in step 3 " + anyLines + "  resume       muster rollback atlas.k8s.local\n" +
		"  without it   muster rollback atlas.k8s.local --ignore-pod a/b \\\n               --ignore-pod shop/deployment/web")
}

// unfold returns a screen as one line.
func unfold(text string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(text, `\`, "")), " ")
}

// wantEveryWorkloadOnce fails unless a text has the row and the reason of each of [elevenWorkloads] once, the worst first.
func wantEveryWorkloadOnce(t *testing.T, text string) {
	t.Helper()
	words := unfold(text)
	for _, w := range elevenWorkloads() {
		row := w.Name + " " + runstate.DescribePods(w) + " reason " + w.Reason + " what to do " + w.Advice
		if strings.Count(words, row) != 1 || strings.Count(words, w.Reason) != 1 {
			t.Errorf("the row or the reason of %s is missing, or repeated:\n%s", w.Name, text)
		}
	}

	wantInOrder(t, words, "db-9 0 of 3, DOWN reason", "db-4 2 of 3 reason", "shop/web 2 of 2 reason", "rollout restart deployment/web", "db-0 3 of 3 reason")
}

func TestEveryViewOfAStopHasEveryWorkload(t *testing.T) {
	for name, view := range map[string]struct {
		ended string
		print func(*terminalRun, reconcile.Result)
		// hasCommands is false for a view that a question follows.
		hasCommands bool
	}{
		"the stop": {runstate.EndedStopped, func(r *terminalRun, result reconcile.Result) {
			r.print(r.m.reportEnd(r.m.s, result, reconcile.Config{Direction: journal.Forward}))
		}, true},
		"the interrupt": {runstate.EndedInterrupted, func(r *terminalRun, result reconcile.Result) {
			fmt.Fprintln(r.m.s.Err, r.m.describeInterrupt(result, reconcile.Config{Direction: journal.Forward}))
		}, true},
		"the status":                    {runstate.EndedStopped, func(r *terminalRun, _ reconcile.Result) { r.view().print(r.m.s.Out) }, true},
		"the status after an interrupt": {runstate.EndedInterrupted, func(r *terminalRun, _ reconcile.Result) { r.view().print(r.m.s.Out) }, true},
		"the status after a kill": {runstate.EndedStopped, func(r *terminalRun, result reconcile.Result) {
			flags := []journal.Flag{{Name: runstate.IgnorePodFlag, Values: result.Stop.Ignored}}
			r.write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: r.file.ID, Pass: 1, Direction: journal.Forward, Flags: flags, RecordsStates: true})
			r.view().print(r.m.s.Out)
		}, true},
		"the next prompt":               {runstate.EndedStopped, func(r *terminalRun, _ reconcile.Result) { r.view().printFacts(r.m.s.Out) }, false},
		"the prompt after an interrupt": {runstate.EndedInterrupted, func(r *terminalRun, _ reconcile.Result) { r.view().printFacts(r.m.s.Out) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTerminalRun(t, plan.StepRollWorkers)
			view.print(r, r.endWith(view.ended, elevenWorkloads()...))
			fmt.Fprintln(r.m.s.Out, "the end")
			r.term.Expect("the end")

			text := r.term.String()
			wantEveryWorkloadOnce(t, text)
			for line := range strings.Lines(text) {
				if utf8.RuneCountInString(strings.TrimRight(line, "\r\n")) > ptytest.Columns {
					t.Errorf("this row is too wide: %s", line)
				}
			}

			words := unfold(text) + " "
			for _, w := range elevenWorkloads() {
				command := "--ignore-pod a/b --ignore-pod " + w.IgnorePods[0] + " "
				if strings.Contains(words, command) != view.hasCommands || strings.Contains(words, command+"--ignore-pod") {
					t.Errorf("the command that goes on without only %s is missing, or unwanted", w.Name)
				}
			}
		})
	}
}

// The row is from test/compat/testdata/a9bfe0d.
func TestAWorkloadWithoutItsOwnCountOfPodsReadsAsASentence(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	r.endWith(runstate.EndedStopped, journal.Workload{Name: "Deployment shop/reports", Reason: "has 1 of 2 pods ready: pod reports-6d45764c4-9jfph cannot pull its image"})
	r.view().printFacts(r.m.s.Out)
	r.term.WantScreen(`WORKLOAD, as of {{..:..}} UTC
Deployment shop/reports
  reason       it has 1 of 2 pods ready: pod reports-6d45764c4-9jfph cannot pull
               its image

` + calm + anyLines + "Do not run kops update {{.*}}")
}

// leave stores what a run has left in the cluster.
func (r *terminalRun) leave(evictions string) {
	_, err := r.store.Put(r.t.Context(), runstate.Key(r.m.Name, runstate.RunID(r.file), runstate.EvictionsName), []byte(evictions), store.Absent)
	r.must(err)
}

func TestTheStatusOfAKilledRunNamesWhatIsLeft(t *testing.T) {
	const reopen = "kubectl --context atlas.k8s.local taint nodes --all " + drain.ClosedTaint + "-"
	const cleanUp = "muster reconcile cleanup atlas.k8s.local --yes\n"
	for name, tt := range map[string]struct {
		evictions string
		apiIsDown bool
		state     runstate.ClusterState
		want      []string
	}{
		"nothing": {evictions: `{"accounts":[]}`, state: runstate.Stable, want: []string{"and continue.\nThe migration has replaced"}},
		"pods": {
			evictions: `{"released":["shop/web-1","shop/api-1"],"trialPods":["shop/muster-trial-1"]}`, state: runstate.PodsReleased,
			want: []string{"URGENT", cleanUp, "shop/web-1, shop/api-1", "old versions keep serving", "shop/muster-trial-1", "Continuing or rolling back removes"},
		},
		"many pods":       {evictions: `{"released":["a/1","a/2","a/3","a/4","a/5"]}`, state: runstate.PodsReleased, want: []string{cleanUp, ": a/1, a/2, a/3, and 2 more.\n"}},
		"only trial pods": {evictions: `{"trialPods":["shop/muster-trial-1"]}`, state: runstate.Stable, want: []string{"not urgent", "shop/muster-trial-1"}},
		"pods and closed nodes": {
			evictions: `{"released":["shop/web-1"],"fenced":true}`, state: runstate.NodesClosed,
			want: []string{"Open them now: " + cleanUp, "shop/web-1"},
		},
		"pods without the API": {evictions: `{"released":["shop/web-1"]}`, apiIsDown: true, state: runstate.APIDown, want: []string{"the API was down", "shop/web-1", cleanUp}},
		"closed nodes": {
			evictions: `{"accounts":[],"fenced":true}`, state: runstate.NodesClosed,
			want: []string{"THIS IS URGENT: some nodes may take no new pods", ".\nOpen them now: " + reopen + "\nContinuing or rolling back also removes"},
		},
		"closed nodes without the API": {evictions: `{"fenced":true}`, apiIsDown: true, state: runstate.APIDown, want: []string{"the API was down", reopen + "\n"}},
		"a damaged file":               {evictions: `{"fenced":tr`, state: runstate.Stable, want: []string{"could not read evictions.json"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTerminalRun(t, plan.StepRollWorkers)
			r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(r.file.Steps[r.done])}, journal.IntentDetail{})
			r.leave(tt.evictions)
			if tt.apiIsDown {
				r.write(journal.Entry{Kind: journal.Note, Result: runstate.ResultAPIDown}, journal.OutageDetail{})
			}

			at, err := r.m.readRunState(t.Context(), r.m.s)
			r.must(err)
			stop := at.describeStop(t.Context(), at.status.Outage(), at.status.Lock.Since)
			wantInOrder(t, stop.String(), tt.want...)
			if stop.Cluster != tt.state || stop.Urgent != tt.state.IsUrgent() {
				t.Errorf("got the state %q, urgent %v; want %q", string(stop.Cluster), stop.Urgent, string(tt.state))
			}
			if tt.apiIsDown { // the status would ask the cloud
				return
			}

			wantInOrder(t, r.status(), tt.want...)
			var status struct{ Stop runstate.Stop }
			r.out.Reset()
			r.must(r.play("status -o json"))
			r.must(json.Unmarshal([]byte(r.out.String()), &status))
			if diff := cmp.Diff(stop.Leftovers, status.Stop.Leftovers); diff != "" {
				t.Errorf("the JSON has other leftovers (-want +got):\n%s", diff)
			}
		})
	}
}

func TestTheReleasedPodsOfAPausedProcessAreNotUrgent(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollWorkers)
	r.must(r.play("start"))
	r.must(r.play("pause"))
	r.write(journal.Entry{Kind: journal.Note, Result: runstate.EndedPaused}, journal.NoteDetail{})
	r.leave(`{"released":["shop/web-1"]}`)
	wantInOrder(t, r.status(), "Paused", "This is not urgent")

	r.must(r.play("die"))
	wantInOrder(t, r.status(), "THIS IS URGENT", "shop/web-1")
}

func TestAnApprovalNamesEveryWorkloadThatIsDownOrGivenUp(t *testing.T) {
	r := newTerminalRun(t, plan.StepRollControlPlane)
	comparison, want := journal.Comparison{Total: 20, AsBefore: 9}, []string{}
	for _, w := range elevenWorkloads() {
		comparison.Short = append(comparison.Short, journal.Workload{Name: w.Name, Reason: "has 0 of 3 pods ready: it crashes"})
		want = append(want, w.Name+" has 0 of 3 pods ready")
	}
	for n := range 6 {
		name := fmt.Sprintf("Job batch/export-%d", n)
		r.write(journal.Entry{Kind: journal.Note, Result: runstate.ResultGivenUp}, journal.Workload{Name: name, Reason: "--ignore-pod matches its pods"})
		want = append(want, "Muster went on without "+name)
	}
	r.write(journal.Entry{Kind: journal.Note, Step: journal.StepKey(r.file.Steps[r.done]), Result: runstate.ResultWorkloads}, comparison)
	r.write(journal.Entry{Kind: journal.Ended, Result: runstate.EndedWaiting}, journal.EndedDetail{})

	var question strings.Builder
	r.view().printFacts(&question)
	wantInOrder(t, question.String(), want...)
	wantInOrder(t, r.status(), want...)

	var printed strings.Builder
	approve := NewApprove(console.Streams{Out: &printed, Err: &printed})
	approve.SetArgs([]string{r.m.Name, "--state", r.state})
	r.must(approve.ExecuteContext(t.Context()))
	wantInOrder(t, printed.String(), append(want, "approved step 4")...)
}
