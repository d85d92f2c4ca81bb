package roll

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// This file has what is particular to the groups whose successors are launched together, and to launches that the cloud refuses.

const (
	// mostCalls bounds how many instances are being detached at once, and how many terminated. AWS throttles an account's calls.
	mostCalls = 20
	// launchPatience is how long a group may lack instances without launching any, until its launches count as refused. A group takes about a
	// minute to notice a lost instance.
	launchPatience = 2 * time.Minute
	// A batch that has shrunk stays so for shrunkFor, and then doubles in each growthInterval until the cloud refuses again.
	shrunkFor      = 15 * time.Minute
	growthInterval = 4 * time.Minute
	// ampleRoom is more than any group needs.
	ampleRoom = 1 << 20
)

// onlyLaunches reports whether a group's canary ends with its launch. The pods move in the next roll, when all successors are there. If
// the cloud has refused a launch, another group may need the room that a termination frees.
func (v *view) onlyLaunches(g *groupView) bool {
	return v.Canary && g.budget.Together && !v.history.wasRefused
}

// isLeftToNextRoll reports whether an old instance only had to have its group's canary launched.
func (v *view) isLeftToNextRoll(g *groupView, i *instanceView) bool {
	isUntouched := i.status != leaving && i.status != terminated && i.status != disposable
	return v.onlyLaunches(g) && i.Outdated && i.isDetached() && i.mayRunPods() && isUntouched
}

// supersededLaunches returns the canaries that began as mere launches, and have to be whole replacements after all. Each ends, and the
// replacement is recorded with its next action.
func (v *view) supersededLaunches() (all []*replacement) {
	for _, r := range v.history.replacements {
		isWhole := func(g *groupView) bool { return g.Name == r.Group && !v.onlyLaunches(g) }
		if r.OnlyLaunch && slices.ContainsFunc(v.groups, isWhole) {
			all = append(all, r)
		}
	}
	return all
}

// awaitsSuccessors reports whether successors that were launched together have yet to join. Until they have, no drain begins: its pods would go
// to other old nodes, and move twice.
func (v *view) awaitsSuccessors() bool {
	isJoining := func(i *instanceView) bool { return i.status == joining && !i.Outdated }

	return v.history.isRunning(detach) || slices.ContainsFunc(v.groups, func(g *groupView) bool {
		isLaunching := g.MissingCount() > 0 && !v.history.isRefused(g.Name, v.Time)
		return g.rolled && g.budget.Together && (isLaunching || g.count(isJoining) > 0)
	})
}

// isAboutToLaunch reports whether the group gets further successors as soon as the cluster passes validation.
func (s *groupScheduler) isAboutToLaunch() bool {
	lacksSuccessor := func(i *instanceView) bool { return i.Outdated && i.status == available && !i.isDetached() }
	hasRoom := s.free > 0 && s.freeSurge > 0 && s.unmatched <= 0

	return hasRoom && s.all.needsMoreReplacements(s.groupView) && s.count(lacksSuccessor) > 0
}

// pausesMidway reports whether a pause leaves replacements unfinished. To finish them would move the pods of a whole group, or wait for the soak.
func (v *view) pausesMidway() bool {
	isBegun := func(g *groupView) bool { return g.rolled && g.count((*instanceView).inProgress) > 0 }
	movesWholeGroup := func(g *groupView) bool { return isBegun(g) && g.budget.Together && !v.Canary }

	return slices.ContainsFunc(v.groups, movesWholeGroup) || slices.ContainsFunc(v.groups, isBegun) && v.awaitsSoak()
}

// A shrinkage returns the old instances to their group for which the cloud has launched no successor. The group would go on trying, and take
// all quota that becomes free.
type shrinkage struct {
	group     string
	instances []Instance
	// room is how many extra instances the group gets for now.
	room int
	// why is the cloud's reason; empty if it is not known.
	why string
}

// findShrinkage returns the first group whose batch is too large; nil if there is none. One replacement is always left.
func (v *view) findShrinkage() *shrinkage {
	for _, g := range v.groups {
		isChanging := func(i *instanceView) bool { return i.running == detach || i.running == terminate }
		if !g.rolled || !v.history.isRefused(g.Name, v.Time) || g.count(isChanging) > 0 {
			continue
		}

		var waiting []Instance
		for _, i := range g.instances {
			if i.Outdated && i.Detached && i.status == available && i.running == "" && !i.Karpenter {
				waiting = append(waiting, i.Instance)
			}
		}

		begun := g.count((*instanceView).inProgress)
		if surplus := min(len(waiting), g.MissingCount(), begun-1); surplus > 0 {
			launched := begun - surplus
			return &shrinkage{group: g.Name, instances: waiting[len(waiting)-surplus:], room: launched - launched/10, why: g.LaunchFailure}
		}
	}

	return nil
}

// shrink performs a shrinkage.
func (r *Roll) shrink(ctx context.Context, s *shrinkage) error {
	line := fmt.Sprintf("%s has not launched %s, so it goes on with %d at a time", s.group, humanize.Count(len(s.instances), "successor"), s.room)
	if s.why != "" {
		line += ": " + s.why
	}
	r.Supervisor.Log(line)

	if err := r.Supervisor.CheckLock(ctx); err != nil {
		return err
	}
	for _, i := range s.instances {
		if err := r.Cloud.Register(ctx, i); err != nil {
			return err
		}
	}

	ids := lists.Map(s.instances, func(i Instance) string { return i.ID })
	keepAll := func(context.Context, string) (bool, error) { return false, nil }
	if err := r.Cloud.Attach(ctx, s.group, ids, nil, keepAll); err != nil {
		return err
	}

	for _, id := range ids {
		clear(r.history.instances[id].done)
	}
	r.history.room[s.group] = shrunkRoom{instances: s.room, growsAt: time.Now().Add(shrunkFor)}
	r.history.progressed = time.Now()
	r.history.shortSince[s.group] = time.Now() // the next observation may not show the change yet

	return nil
}

// shrunkRoom is how many extra instances a group gets after a shrinkage.
type shrunkRoom struct {
	instances int
	growsAt   time.Time
}

// growRoom lets a group try a larger batch, since a lack of capacity passes, and other groups give back their share of a quota. Only a
// finished replacement leads here, so that a group that can launch nothing still runs into its deadline.
func (h *history) growRoom(group string, now time.Time) {
	if r, hasShrunk := h.room[group]; hasShrunk && !now.Before(r.growsAt) {
		h.room[group] = shrunkRoom{instances: min(2*r.instances, ampleRoom), growsAt: now.Add(growthInterval)}
	}
}

// isRefused reports whether the cloud has launched nothing for a group that lacks instances.
func (h *history) isRefused(group string, now time.Time) bool {
	since, isShort := h.shortSince[group]
	return isShort && now.Sub(since) >= launchPatience
}
