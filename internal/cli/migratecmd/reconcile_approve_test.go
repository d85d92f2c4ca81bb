package migratecmd

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// storedRun is a run in a state store whose journal the test writes.
type storedRun struct {
	t       *testing.T
	state   string
	store   store.Store
	file    plan.File
	journal *journal.Journal
	done    int
	out     strings.Builder // of all commands
	lock    *lock.Lock      // nil while no process runs it
}

func newStoredRun(t *testing.T, steps ...plan.Planned) *storedRun {
	t.Helper()
	return newStoredRunOf(t, plan.Plan{Problem: plan.Problem{Cluster: "atlas.k8s.local", Endpoints: plan.Balancer}}, steps...)
}

func newStoredRunOf(t *testing.T, p plan.Plan, steps ...plan.Planned) *storedRun {
	t.Helper()
	for i := range steps {
		steps[i].Number = i + 1
	}
	r := &storedRun{t: t, state: "file://" + t.TempDir()}
	p.Steps = steps
	r.file = plan.NewFile(p, nil)
	data, err := r.file.JSON()
	r.must(err)
	r.store, err = (&statestore.Flags{State: r.state}).Open(t.Context(), console.Streams{Err: io.Discard})
	r.must(err)
	dir := store.Paths("atlas.k8s.local").Muster("runs", runstate.RunID(r.file))
	_, err = r.store.Put(t.Context(), dir+"/plan.json", data, store.Absent)
	r.must(err)
	r.journal, err = journal.Open(t.Context(), r.store, dir+"/journal")
	r.must(err)
	r.write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: r.file.ID, Pass: 1, Direction: journal.Forward})
	return r
}

func (r *storedRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *storedRun) write(e journal.Entry, detail any) {
	r.t.Helper()
	var err error
	e.Detail, err = json.Marshal(detail)
	r.must(err)
	_, err = r.journal.Append(r.t.Context(), journal.Writer{By: "ada", Token: 1}, e)
	r.must(err)
}

// play takes one event: the run starts or finishes its next step, its process ends, or somebody types a command.
func (r *storedRun) play(event string) error {
	r.t.Helper()
	key := journal.StepKey(r.file.Steps[r.done])
	switch event {
	case "start":
		if r.lock == nil {
			var err error
			r.lock, err = lock.Acquire(r.t.Context(), r.store, runstate.LockKey("atlas.k8s.local"), "ada", "a test")
			r.must(err)
		}
		r.write(journal.Entry{Kind: journal.Intent, Step: key}, journal.IntentDetail{})
	case "finish":
		r.write(journal.Entry{Kind: journal.Outcome, Step: key, Result: "done"}, journal.OutcomeDetail{})
		r.done++
	case runstate.EndedStopped, runstate.EndedInterrupted:
		r.write(journal.Entry{Kind: journal.Ended, Result: event}, journal.EndedDetail{})
		r.must(r.lock.Release(r.t.Context()))
	case "die":
		_, err := lock.Break(r.t.Context(), r.store, runstate.LockKey("atlas.k8s.local"))
		r.must(err)
	default:
		return r.execute(event + " atlas.k8s.local --state " + r.state)
	}
	return nil
}

func (r *storedRun) execute(args string) error {
	cmd := &cobra.Command{SilenceErrors: true, SilenceUsage: true}
	s := console.Streams{Out: &r.out, Err: io.Discard}
	cmd.AddCommand(NewReconcile(s), NewApprove(s), NewPause(s), NewStatus(s))
	cmd.SetArgs(strings.Fields(args))
	return cmd.ExecuteContext(r.t.Context())
}

func (r *storedRun) control() runstate.Control {
	r.t.Helper()
	record, err := runstate.Current(r.t.Context(), r.store, "atlas.k8s.local")
	r.must(err)
	return record.Control
}

func TestOnlyTheIntendedStepIsApproved(t *testing.T) {
	const atStep2, atStep4 = "start,finish,", "start,finish,approve,start,finish,start,finish,"
	for _, tt := range []struct {
		name, events string
		approved     string
		refused      bool // the last command
	}{
		{"approve where the run waits", atStep2 + "approve,approve", "2 narrow", false},
		{"approve again during the step", atStep2 + "approve,start,approve", "2 narrow", false},
		{"approve before the run waits", "start,approve", "", true},
		{"a named step, typed late", atStep4 + "approve --step 2", "2 narrow", false},
		{"a named step, ahead of time", "start,approve --step scrub,approve --step 5", "5 scrub", false},
		{"an ID that two steps share", "start,approve --step narrow", "", true},
		{"approve each step where the run waits", atStep4 + "approve,start,finish,approve", "2 narrow,4 narrow,5 scrub", false},
		{"approve again after the step", atStep2 + "approve,start,finish,start,approve", "2 narrow", false},
		{"approve again before the irreversible step", atStep4 + "approve,start,approve", "2 narrow,4 narrow", false},
		{"approve after a failure", "start,stopped,approve", "", true},
		{"approve after an interrupt", "start,interrupted,approve", "", true},
		{"approve during a pause", "start,pause,approve", "", true},
		{"approve after the process died", "start,die,approve", "", true},
		{"withdraw one", "approve --step 2,approve --step 5,approve --withdraw --step 5", "2 narrow", false},
		{"withdraw all that have not started", atStep2 + "approve,approve --step 4,approve --step 5,start,approve --withdraw", "2 narrow", false},
		{"withdraw too late", atStep2 + "approve,start,approve --withdraw --step 2", "2 narrow", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newStoredRun(t, plan.Planned{ID: "roll"}, plan.Planned{ID: "narrow", NeedsApproval: true}, plan.Planned{ID: "roll"},
				plan.Planned{ID: "narrow", NeedsApproval: true}, plan.Planned{ID: "scrub", NeedsApproval: true, Irreversible: true})
			var err error
			for event := range strings.SplitSeq(tt.events, ",") {
				r.must(err)
				err = r.play(event)
			}
			if _, refused := errors.AsType[console.UsageError](err); refused != tt.refused || !refused && err != nil {
				t.Errorf("the last command returned %v; want a refusal: %v", err, tt.refused)
			}
			var approved []string
			for _, a := range r.control().Approvals {
				approved = append(approved, a.Step)
			}
			if got := strings.Join(approved, ","); got != tt.approved {
				t.Errorf("approved %q; want %q", got, tt.approved)
			}
		})
	}
}
