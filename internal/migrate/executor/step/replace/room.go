package replace

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster/room"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// addRoom gives the groups of a snapshot their room for extra instances. It is read once, with the first observation of a roll.
func (c *rollCluster) addRoom(ctx context.Context, w step.Snapshot, index step.NodeIndex, s *roll.Snapshot) {
	if c.isRoomDue {
		c.room, c.isRoomDue = c.readRoom(ctx, w, index), false
		c.logRoom(s.Groups)
	}

	for n, g := range s.Groups {
		s.Groups[n].Room = c.room[g.Name].Instances
	}
}

// readRoom returns the limits of the groups. Those of the plan apply too, since the operator has agreed to no more.
func (c *rollCluster) readRoom(ctx context.Context, w step.Snapshot, index step.NodeIndex) map[string]room.Limit {
	var podRanges []netip.Prefix
	for _, n := range index.All() {
		if own, err := netip.ParsePrefix(n.Spec.PodCIDR); err == nil {
			podRanges = append(podRanges, own)
		}
	}

	limits, gaps := w.ReadRoom(ctx, podRanges)
	for _, gap := range gaps {
		c.sup.Note("not checked: " + gap.String() + "; if AWS refuses a launch, Muster goes on with fewer instances at a time")
	}
	for _, g := range c.env.Problem.Groups {
		now, isLimited := limits[g.Name]
		if g.Room > 0 && (!isLimited || g.Room < now.Instances) {
			limits[g.Name] = room.Limit{Instances: g.Room, By: "the room that was free when the plan was made"}
		}
	}

	return limits
}

// logRoom names the groups whose batches are smaller for the lack of room.
func (c *rollCluster) logRoom(groups []roll.Group) {
	var workers []limit.Group
	for _, g := range groups {
		if !g.ControlPlane {
			workers = append(workers, limit.Group{Name: g.Name, Size: g.Desired, Spec: g.Budget})
		}
	}
	budgets := limit.Resolve(c.controls().MaxAway, workers).Groups

	for _, g := range groups {
		outdated := 0
		for _, i := range g.Instances {
			if i.Outdated && !i.Warm {
				outdated++
			}
		}

		l, isLimited := c.room[g.Name]
		if isLimited && l.Instances < min(budgets[g.Name].Surge, outdated) {
			c.sup.Note(fmt.Sprintf("%s gets at most %s at a time, because of %s", g.Name, humanize.Count(l.Instances, "extra instance"), l.By))
		}
	}
}

// withRoomAdvice adds to the error of a roll how to go on, if a group could launch nothing for the lack of room.
func withRoomAdvice(err error) error {
	remedy := room.Remedy(err.Error())
	if remedy == "" {
		return err
	}

	return fmt.Errorf("%w\nto make room for at least one more instance, %s", err, remedy)
}
