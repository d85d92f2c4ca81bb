package roll

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/lists"
)

// A swap is a termination whose instance gives its place in the group to a detached successor, as in a rollback while the old workers
// still run. Attaching changes the group's sizes, which two calls must not do at once. So the swaps of one decision, which are all of one
// group, share one call.

// startActions starts the actions of a decision.
func (r *Roll) startActions(ctx, waits context.Context, actions []action) error {
	defer r.startSwaps(ctx) // also after an error, since the journal has them

	for _, a := range actions {
		if err := r.startAction(ctx, waits, a); err != nil {
			return err
		}
	}

	return nil
}

// startSwaps performs the swaps that [Roll.startAction] has announced, in a goroutine that sends to r.results.
func (r *Roll) startSwaps(ctx context.Context) {
	swaps := r.swaps
	if len(swaps) == 0 {
		return
	}
	r.swaps = nil

	successors := lists.Map(swaps, func(a action) string { return a.successor })
	for i := range swaps {
		swaps[i].attachedTogether = successors
	}

	go func() {
		isTerminated, attachErr := r.attachSuccessors(ctx, swaps)
		for _, a := range swaps {
			err := attachErr
			if err == nil && !isTerminated[a.instance.ID] { // the successor has filled the place of a worker that the group has lost meanwhile
				err = r.performAction(ctx, a)
			}
			r.results <- result{a, err}
		}
	}()
}

// attachSuccessors attaches the successors of some swaps, and terminates the instances whose places they take.
func (r *Roll) attachSuccessors(ctx context.Context, swaps []action) (isTerminated map[string]bool, _ error) {
	if err := r.Supervisor.CheckLock(ctx); err != nil {
		return nil, err
	}

	for _, a := range swaps {
		r.Supervisor.Log(fmt.Sprintf("attaching %s to %s again, in place of %s", a.successor, a.group, a.instance.ID))
	}

	surplus := lists.Map(swaps, func(a action) string { return a.instance.ID })

	isTerminated = map[string]bool{}
	err := r.Cloud.Attach(ctx, swaps[0].group, swaps[0].attachedTogether, surplus, func(ctx context.Context, id string) (bool, error) {
		err := r.Supervisor.CheckLock(ctx)
		isTerminated[id] = err == nil
		return err == nil, err
	})

	return isTerminated, err
}
