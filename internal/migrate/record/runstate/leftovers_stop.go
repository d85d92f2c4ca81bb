package runstate

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// ClosedTaint keeps new pods off the nodes that have it, while a pod is put back.
const ClosedTaint = "muster.dev/putting-pods-back"

// leftoversTimeout is short, since the state store may be what has failed, and the operator may have pressed Ctrl-C.
const leftoversTimeout = 10 * time.Second

// AddLeftovers adds to the stop of a run what its [EvictionsName] says is left in the cluster. kubectl is how printed commands reach the
// cluster. It never fails: if the object cannot be read while nodes are being replaced, the stop says so.
func (r Record) AddLeftovers(ctx context.Context, st store.Store, stop Stop, kubectl shell.Target) Stop {
	left, err := readLeftovers(ctx, st, Key(r.Plan.Problem.Cluster, RunID(r.Plan), EvictionsName))
	at, _ := Replay(r.Plan, r.Entries) // the stop follows from it

	switch {
	case err == nil:
		return stop.withLeftovers(left, kubectl, at.Pass.Direction == journal.Forward && CanRollBack(r.Plan, at.Reached))
	case at.StepInProgress().Replaces() != "":
		stop.Left = []string{"Muster could not read " + EvictionsName + ", so it is unknown whether the run has left extra pods, or nodes with the taint " + ClosedTaint + "."}
		stop.Details = slices.Concat(stop.Left, stop.Details)
	}

	return stop
}

func readLeftovers(ctx context.Context, st store.Store, key string) (left Leftovers, _ error) {
	ctx, cancel := context.WithTimeout(ctx, leftoversTimeout)
	defer cancel()

	object, err := st.Get(ctx, key)
	if errors.Is(err, store.ErrNotFound) {
		return left, nil
	}
	if err != nil {
		return left, err
	}

	err = json.Unmarshal(object.Data, &left)

	return left, err
}

func (s Stop) withLeftovers(left Leftovers, kubectl shell.Target, canRollBack bool) Stop {
	s.Leftovers = left
	goingOn := "Continuing"
	if canRollBack {
		goingOn = "Continuing or rolling back"
	}

	reopen := kubectl.Kubectl("taint nodes --all %s", ClosedTaint+"-").String()

	switch {
	case !left.NodesClosed:
	case s.Cluster.isWorseThan(NodesClosed):
		s.Left = append(s.Left, "Some nodes may take no new pods. To open them, run: "+reopen)
	default:
		s.Cluster, s.Urgent, s.First = NodesClosed, true, "Open them now: "+reopen
		s.Left = append(s.Left, goingOn+" also removes that taint.")
	}

	if len(left.Released) > 0 {
		s.Left = append(s.Left, "These pods may still run outside their ReplicaSets, which do not replace or scale them: "+strings.Join(left.Released, ", ")+".")
	}
	if len(left.Trials) > 0 {
		s.Left = append(s.Left, "These trial pods may be left: "+strings.Join(left.Trials, ", ")+".")
	}
	if len(left.Released)+len(left.Trials) > 0 {
		s.Left = append(s.Left, goingOn+" removes the extra pods.")
	}

	s.Details = slices.Concat(s.Left, s.Details)

	return s
}
