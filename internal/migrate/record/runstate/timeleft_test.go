package runstate

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// timedRun writes the journal of a plan that replaces six workers one at a time, and then the control plane.
type timedRun struct {
	Record
	now time.Time
}

func newTimedRun() *timedRun {
	p := plan.Problem{Cluster: "atlas.k8s.local", Cloud: cluster.AWS, Via: plan.Kops, MaxAway: 1, SoakSeconds: new(0)}
	p.Groups = []plan.Group{{Name: "nodes", Role: cluster.RoleNode, RollingUpdate: limit.Budget{Surge: 1}, Live: map[string]int{p.NameOf(plan.Gossip): 6}}}

	r := &timedRun{now: time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)}
	r.Plan = plan.NewFile(plan.Plan{Problem: p, Steps: []plan.Planned{
		{Number: 1, ID: plan.StepRollWorkers, Title: "replace the other workers, 1 at a time", Cost: plan.Cost{Replaced: 5, Minutes: 25}},
		{Number: 2, ID: plan.StepRollControlPlane, NeedsApproval: true, Cost: plan.Cost{Replaced: 3, Minutes: 12}},
	}}, nil)

	r.write(journal.Begun, "", "", journal.BegunDetail{Plan: r.Plan.ID, Pass: 1, Direction: journal.Forward})
	r.write(journal.Intent, "", "", nil)
	r.write(journal.Intent, RollID, "", journal.IntentDetail{Expected: 5})
	r.write(journal.Intent, "replace/a", "", journal.IntentDetail{Node: "a", Replaces: 1})

	return r
}

func (r *timedRun) write(kind journal.Kind, action, result string, detail any) {
	data, _ := json.Marshal(detail) // the journal's types always can be
	r.Entries = append(r.Entries, journal.Entry{Time: r.now, Kind: kind, Step: journal.StepKey(r.Plan.Steps[0]), Action: action, Result: result, Detail: data})
}

func (r *timedRun) want(t *testing.T, minutes, untilApproval int) {
	t.Helper()
	if got := r.Schedule(r.now).TimeLeft(); got.Minutes != minutes || got.ApprovalMinutes != untilApproval {
		t.Errorf("%d min are left, and %d until the approval; want %d and %d", got.Minutes, got.ApprovalMinutes, minutes, untilApproval)
	}
}

func TestABlockedDrainBringsTheEndNoNearer(t *testing.T) {
	r := newTimedRun()
	r.want(t, 37, 25)

	r.now = r.now.Add(time.Hour)
	r.want(t, 32, 20)
}

func TestTheTimeLeftFollowsTheMeasuredPace(t *testing.T) {
	r := newTimedRun()
	r.now = r.now.Add(10 * time.Minute)
	r.write(journal.Outcome, "replace/a", ResultDone, nil)
	r.write(journal.Intent, "replace/b", "", journal.IntentDetail{Node: "b", Replaces: 1})

	r.want(t, 52, 40)
}

func TestTheTimeLeftKnowsANewLimitAndAnApprovalInAdvance(t *testing.T) {
	r := newTimedRun()
	r.Control.MaxAway = &MaxAwayRequest{Value: "3"}
	r.want(t, 21, 9)

	if title := r.Schedule(r.now).Steps[0].Title; !strings.HasSuffix(title, ", up to 3 at a time") {
		t.Errorf("the step has the title %q", title)
	}

	r.Control.Approve(1, r.Plan.Steps[1], Request{})
	r.want(t, 21, 0)
}

func TestAWaitIsShownUntilItEnds(t *testing.T) {
	r := newTimedRun()
	r.write(journal.Note, RollID, ResultWait, WaitNote{What: "the trial pod of shop/web is Pending", Since: r.now})
	if got := r.lastWait(); got.What == "" || !got.Since.Equal(r.now) {
		t.Errorf("got %+v; want the wait", got)
	}

	r.write(journal.Note, RollID, ResultWait, WaitNote{What: "the wait has ended"})
	if got := r.lastWait(); got != (Wait{}) {
		t.Errorf("got %+v after its end", got)
	}
}
