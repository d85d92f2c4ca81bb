package reconcile

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// preconditionTimeout bounds the wait for a precondition, such as for a control-plane node to come back.
const preconditionTimeout = 5 * time.Minute

// preconditionGates returns a step's preconditions as gates. The first check of each uses the current snapshot; later
// ones observe again.
func (d *driver) preconditionGates(s plan.Planned) ([]Gate, error) {
	needs, err := d.requiredPreconditions(s)
	if err != nil {
		return nil, err
	}

	gates := make([]Gate, len(needs))
	for i, n := range needs {
		fresh := true
		gates[i] = Gate{Name: n.Description, Within: preconditionTimeout, Every: retry.Interval, Check: func(ctx context.Context) (journal.Verdict, string) {
			if !fresh {
				if err := d.observe(ctx); err != nil {
					return Undecided(err)
				}
			}
			fresh = false
			return d.checkPrecondition(s, n.Description)
		}}
	}

	return gates, nil
}

// requiredPreconditions evaluates the preconditions that a step has to wait for.
//
// A rollback does not wait for a control-plane node that the cloud shows as down: that node may be the reason for the rollback,
// and only the rollback replaces it. The check is then left out, not passed. A roll validates the control plane by itself.
func (d *driver) requiredPreconditions(s plan.Planned) ([]plan.Precondition, error) {
	needs, _, err := d.evaluatePreconditions(s)
	if d.pos.Pass.Direction == journal.Back && len(d.snapshot.ControlPlane.Problems()) > 0 {
		needs = slices.DeleteFunc(needs, plan.Precondition.IsControlPlaneUp)
	}
	return needs, err
}

// evaluatePreconditions evaluates a step's preconditions against the last snapshot. To its states it adds the events of the
// planner's model that they do not show: a control-plane node is down, or someone has edited the spec.
func (d *driver) evaluatePreconditions(s plan.Planned) ([]plan.Precondition, []plan.State, error) {
	states, err := d.possibleStates()
	if err != nil {
		return nil, nil, err
	}

	states = d.snapshot.ControlPlane.Apply(states)
	if !d.pos.Begun && plan.SpecChanged(d.pos.Facts, d.snapshot.Facts) { // a step in progress may edit the spec itself
		for i := range states {
			states[i].SpecEditedByOthers = true
		}
	}

	needs, err := d.Plan.Problem.Preconditions(s.ID, states)
	return needs, states, err
}

// checkPrecondition returns the verdict on one of a step's preconditions.
func (d *driver) checkPrecondition(s plan.Planned, description string) (journal.Verdict, string) {
	needs, states, err := d.evaluatePreconditions(s)
	if err != nil {
		return journal.Unknown, err.Error()
	}

	n, _ := lists.Find(needs, func(n plan.Precondition) bool { return n.Description == description }) // a step's list is fixed
	if problems := d.snapshot.ControlPlane.Problems(); n.IsControlPlaneUp() && len(problems) > 0 {
		return verdicts[n.Met], strings.Join(problems, "; ")
	}

	return verdicts[n.Met], strings.Join(lists.Map(states, plan.State.String), ", or ")
}

var verdicts = map[cloud.Answer]journal.Verdict{cloud.Yes: journal.Pass, cloud.No: journal.Fail, cloud.Unknown: journal.Unknown}
