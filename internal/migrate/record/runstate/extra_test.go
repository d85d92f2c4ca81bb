package runstate

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// workerRoll writes the journal of a plan that replaces the workers a, b and c of one group.
type workerRoll struct {
	Record
	t    *testing.T
	step string
}

// newWorkerRoll returns a run whose canary x has been launched for a, and whose next step has detached b and c.
func newWorkerRoll(t *testing.T) *workerRoll {
	group := plan.Group{Name: "nodes", Role: cluster.RoleNode, RollingUpdate: limit.Budget{Surge: 1, Together: true}}
	r := &workerRoll{t: t}
	r.Plan = plan.NewFile(plan.Plan{
		Problem: plan.Problem{Cluster: "atlas.k8s.local", Cloud: cluster.AWS, Via: plan.Kops, Groups: []plan.Group{group}},
		Steps:   []plan.Planned{{Number: 1, ID: plan.StepUpdateWorkers}, {Number: 2, ID: plan.StepCanary}, {Number: 3, ID: plan.StepRollWorkers}},
	}, nil)

	nodes := []journal.Machine{{Group: "nodes", Name: "a"}, {Group: "nodes", Name: "b"}, {Group: "nodes", Name: "c"}}
	r.write(journal.Begun, "", "", journal.BegunDetail{Plan: r.Plan.ID, Pass: 1, Direction: journal.Forward, Nodes: nodes})
	r.begin(r.Plan.Steps[0])
	r.write(journal.Outcome, "", ResultDone, nil)

	r.begin(r.Plan.Steps[1])
	r.write(journal.Intent, CanaryPrefix+"a", "", journal.IntentDetail{Group: "nodes", Node: "a", Canary: true})
	r.write(journal.Outcome, CanaryPrefix+"a", ResultDone, nil)
	r.write(journal.Outcome, "", ResultDone, journal.OutcomeDetail{Launched: []journal.Machine{{Group: "nodes", Name: "x"}}})
	r.want(1, 1)

	r.begin(r.Plan.Steps[2])
	r.write(journal.Intent, RollID, "", nil)
	r.replace("a", "b", "c")
	r.want(3, 3)

	return r
}

func (r *workerRoll) write(kind journal.Kind, action, result string, detail any) {
	data, err := json.Marshal(detail)
	if err != nil {
		r.t.Fatal(err)
	}
	r.Entries = append(r.Entries, journal.Entry{Kind: kind, Step: r.step, Action: action, Result: result, Detail: data})
}

func (r *workerRoll) begin(s plan.Planned) {
	r.step = journal.StepKey(s)
	r.write(journal.Intent, "", "", nil)
}

func (r *workerRoll) replace(ids ...string) {
	for _, id := range ids {
		r.write(journal.Intent, "replace/"+id, "", journal.IntentDetail{Group: "nodes", Node: id, Replaces: 1})
	}
}

func (r *workerRoll) terminate(id string) {
	r.write(journal.Note, RollID, ResultTerminating, journal.NoteDetail{Instance: id})
}

// want checks the number of extra instances, and that of the workers which a rollback would replace, unless that is negative.
func (r *workerRoll) want(extra, migrated int) {
	r.t.Helper()

	at, err := Replay(r.Plan, r.Entries)
	if err != nil {
		r.t.Fatal(err)
	}
	if got := at.ExtraInstances(); got != extra {
		r.t.Errorf("%d extra instances, want %d", got, extra)
	}
	if got := at.nodesOf(r.Plan, cluster.RoleNode, nil).Migrated; migrated >= 0 && got != migrated {
		r.t.Errorf("%d migrated workers, want %d", got, migrated)
	}
}

func TestEachSuccessorCountsOnceWhileTheOldWorkersAreTerminated(t *testing.T) {
	r := newWorkerRoll(t)
	for i, id := range []string{"b", "a", "c"} {
		r.terminate(id)
		r.want(2-i, 3)
	}
}

func TestAKilledRollHasAnUpperBoundOfExtraInstances(t *testing.T) {
	details := newWorkerRoll(t).Stop(nil, time.Now()).Details
	if !slices.Contains(details, "Up to 3 extra instances run until you continue or roll back.") {
		t.Errorf("the stop has the details %q", details)
	}
}

func TestExtraInstancesOutlastAnAbort(t *testing.T) {
	r := newWorkerRoll(t)
	r.write(journal.Outcome, RollID, EndedStopped, journal.OutcomeDetail{Cleanup: &journal.Cleanup{Detached: []string{"a", "b"}}})
	r.write(journal.Begun, "", "", journal.BegunDetail{Plan: r.Plan.ID, Pass: 2, Direction: journal.Abort})
	r.write(journal.Ended, "", EndedAborted, nil)
	r.want(2, -1)
}

func TestARollbackTakesUpAnExtraInstanceWithEachTermination(t *testing.T) {
	r := newWorkerRoll(t)
	step := plan.Planned{Number: 1, ID: plan.StepRollWorkers, Reverts: true}
	r.write(journal.Begun, "", "", journal.BegunDetail{Plan: r.Plan.ID, Pass: 2, Direction: journal.Back, Steps: []plan.Planned{step}})
	r.begin(step)
	r.replace("x")
	r.terminate("x")
	r.write(journal.Outcome, RollID, EndedStopped, journal.OutcomeDetail{Cleanup: &journal.Cleanup{}})
	r.want(2, -1)

	r.write(journal.Outcome, "", ResultDone, nil)
	r.want(0, -1)
}

func TestASuccessorThatIsLaunchedAloneCountsBeforeItsPredecessorEnds(t *testing.T) {
	r := newWorkerRoll(t)
	r.Plan.Problem.Groups[0].RollingUpdate = limit.Budget{Surge: 1}
	r.Entries = r.Entries[:4] // the canary's step has begun
	r.step = journal.StepKey(r.Plan.Steps[1])
	r.want(0, 0)

	r.replace("a")
	r.want(0, 1)

	r.terminate("a")
	r.want(0, 1)
}
