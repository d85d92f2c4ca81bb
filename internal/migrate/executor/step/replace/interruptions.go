package replace

import (
	"context"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// noticePeriod is how long an interrupted worker is expected to run on: the two minutes of a Spot Instance's notice, and some time for
// the cloud to show its end. One that outlasts this is a cordoned node like any other.
const noticePeriod = 3 * time.Minute

// A notice is what a roll has seen of one worker's Node.
type notice struct {
	wasOpen bool
	// since is when somebody else was first seen to have closed it; zero while nobody has.
	since time.Time
}

// findInterrupted notes the workers that are about to end without Muster. The termination handler can be set to leave no mark but its
// cordon, so any cordon counts that somebody else sets during the roll.
func (c *rollCluster) findInterrupted(inv *inventory) {
	before := c.notices
	c.notices = map[string]notice{}

	for _, g := range inv.GroupsOf(cluster.RoleNode) {
		for _, i := range g.Living() {
			n := inv.nodes[i.ID]
			if n == nil {
				continue
			}

			seen := before[i.ID]
			isCordonedByOthers := seen.wasOpen && n.Spec.Unschedulable && !drain.IsDraining(n)
			switch {
			case !isCordonedByOthers && !health.HasInterruptionNotice(n):
				seen = notice{wasOpen: !n.Spec.Unschedulable}
			case seen.since.IsZero():
				seen.since = time.Now()
			}

			c.notices[i.ID] = seen
			inv.interrupted[i.ID] = !seen.since.IsZero() && time.Since(seen.since) < min(noticePeriod, c.env.JoinWithin/2)
		}
	}
}

// Observe also gives a group its own size again if it has lost a worker whose replacement it was enlarged for. The group would soon
// launch a second one, and stay larger than its spec says.
func (w *guardedWorkers) Observe(ctx context.Context) (roll.Snapshot, error) {
	s, err := w.rollCluster.Observe(ctx)
	if err != nil || s.Fatal != "" {
		return s, err
	}

	if !w.resizing.TryRLock() {
		return s, nil // this may be the observation with which Attach confirms a termination
	}
	defer w.resizing.RUnlock()

	for _, g := range w.last.Load().GroupsOf(cluster.RoleNode) {
		for _, old := range g.Replacing {
			if slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool { return i.ID == old }) {
				continue
			}

			if err := w.sup.CheckLock(ctx); err != nil {
				return roll.Snapshot{}, err
			}
			if err := w.env.Machines.TerminateSurplus(ctx, g.ID, old, old); err != nil {
				return roll.Snapshot{}, err
			}
		}
	}

	return s, nil
}
