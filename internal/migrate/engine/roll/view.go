package roll

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/plan/outage"
)

// status is an instance's state in the roll.
type status int

const (
	// available: it has passed validation for [Options.MinReady].
	available status = iota
	// joining: it is new and has not been available yet. It counts against the limit, but blocks nothing else.
	joining
	// interrupted: it is about to end without the roll. Like a joining one, it counts against the limit, and blocks nothing else.
	interrupted
	// failing: it does not pass validation, which blocks the roll.
	failing
	// disposable: it is outdated, and is stopped, or was launched during the run and never registered, or is a broken node
	// of the migration that is being rolled back. It is replaced first, whether or not the cluster passes validation.
	disposable
	// leaving: the roll has begun to take it out of service.
	leaving
	// terminated: the cloud still lists it.
	terminated
)

// instanceView is an instance with its history.
type instanceView struct {
	Instance
	*instanceHistory
	status status
	// staysForNow is true if it is left to the next roll; see [view.isLeftToNextRoll].
	staysForNow bool
}

// isDetached reports whether the instance is detached from its group, or this process has begun to detach it.
func (i *instanceView) isDetached() bool { return i.Detached || i.hasBegun(detach) }

// mayRunPods reports whether the instance is a running node. Its pods may work although it fails validation.
func (i *instanceView) mayRunPods() bool { return i.Node != nil && !i.Stopped }

// isAboutToSucceed reports whether the instance waits outside its group, and can take another's place as soon as it has been validated. A
// worker that was launched meanwhile would leave it without one.
func (i *instanceView) isAboutToSucceed() bool {
	works := i.isHealthy() || i.mayRunPods() && i.Node.AwaitsTest
	return !i.Outdated && i.Detached && i.status == joining && works
}

// inProgress reports whether the instance's replacement has begun.
func (i *instanceView) inProgress() bool {
	return i.status == leaving || i.status != terminated && i.Outdated && i.isDetached() && !i.staysForNow
}

// groupView is a group with its history.
type groupView struct {
	Group
	// rolled is true for a group of the role that the roll replaces.
	rolled    bool
	budget    limit.Budget
	instances []*instanceView
	// warm are the outdated instances of its warm pool.
	warm []*instanceView
	// gone are the unfinished replacements whose old instance is no longer there, or is left to the next roll.
	gone []*replacement
}

func (g *groupView) count(match func(*instanceView) bool) (n int) {
	for _, i := range g.instances {
		if match(i) {
			n++
		}
	}
	return n
}

func (g *groupView) countInstancesWithStatus(s status) int {
	return g.count(func(i *instanceView) bool { return i.status == s })
}

func (g *groupView) availableNewNodeCount() int {
	return g.count(func(i *instanceView) bool { return !i.Outdated && i.status == available })
}

func (g *groupView) outdatedInstanceCount() int {
	return g.count(func(i *instanceView) bool { return i.Outdated && i.status != terminated })
}

// awayCount counts the nodes that the group lacks for any reason: those being replaced, or the slots that no available
// node fills. An outdated instance that is stopped or broken keeps its slot until its own replacement begins.
func (g *groupView) awayCount() int {
	filled := g.count(func(i *instanceView) bool {
		return (i.status == available || i.status == disposable) && !i.inProgress() && !i.staysForNow
	})
	return max(g.Desired-filled, g.count((*instanceView).inProgress))
}

func (g *groupView) unfinishedReplacementCount() int {
	return len(g.gone) + g.countInstancesWithStatus(terminated) + g.count((*instanceView).inProgress)
}

// view is a snapshot, interpreted with the roll's history.
type view struct {
	Snapshot
	Options
	history *history
	groups  []*groupView
	// total is how many nodes may be away in all groups that have a limit.
	total int
	// knowsNodes is true if any instance has a Node, which shows that the API server is this cluster's.
	knowsNodes bool
}

// newView combines a snapshot with the rolling update's history into each instance's status and each group's limits.
func newView(s Snapshot, h *history, o Options) *view {
	v := &view{Snapshot: s, Options: o, history: h}
	byName := make(map[string]*groupView, len(s.Groups))
	present := map[string]bool{}

	for _, g := range s.Groups {
		gv := &groupView{Group: g, rolled: g.ControlPlane == o.ControlPlane}
		v.groups = append(v.groups, gv)
		byName[g.Name] = gv

		for _, i := range g.Instances {
			iv := &instanceView{Instance: i, instanceHistory: h.instances[i.ID]}
			v.knowsNodes = v.knowsNodes || i.Node != nil
			switch {
			case !i.Warm:
				iv.status = v.statusOf(gv, iv)
				gv.instances = append(gv.instances, iv)
			case i.Outdated && gv.rolled:
				gv.warm = append(gv.warm, iv)
			}
		}
	}

	v.resolveLimits()
	for _, g := range v.groups {
		for _, i := range g.instances {
			i.staysForNow = v.isLeftToNextRoll(g, i)
			present[i.ID] = i.Outdated && !i.staysForNow
		}
	}

	for _, r := range h.replacements {
		if g := byName[r.Group]; g != nil && !present[r.ID] {
			g.gone = append(g.gone, r)
		}
	}

	return v
}

func (v *view) statusOf(g *groupView, i *instanceView) status {
	ours := g.rolled && i.Outdated
	isDraining := i.hasBegun(drain) || i.Node != nil && i.Node.Draining
	leavesTraffic := i.hasBegun(deregister) && !i.isDetached()
	isBrokenMember := g.ControlPlane && !i.isHealthy()
	isRolledBack := v.Rollback && v.Journal.launchedByRun(i.ID)

	switch {
	case ours && i.hasBegun(terminate):
		return terminated
	case ours && (isDraining || leavesTraffic || i.hasBegun(launchEarly)):
		return leaving
	case ours && i.Node == nil && v.Journal.Terminating[i.ID]:
		return leaving
	case ours && isBrokenMember && v.history.findReplacement(i.ID) != nil:
		return leaving // an earlier process has deregistered it, which fails validation
	case i.isInterrupted():
		return interrupted
	case i.isAvailable(v.Time, v.Options):
		return available
	case ours && i.Stopped:
		return disposable
	case ours && isRolledBack && v.isBroken(g, i):
		return disposable
	case v.mayBeBooting(i):
		return joining
	case ours && v.Journal.launchedByRun(i.ID) && !i.registered:
		return disposable // an instance of the old launch template may be unable to boot after the update
	}

	return failing
}

// brokenAfter is how long a rollback gives a node of the migration to pass validation again. The rollback itself restores the add-ons, and
// each node fails validation while its DaemonSets' pods restart.
const brokenAfter = 2 * time.Minute

// isBroken reports whether an instance fails validation, and waiting for it is of no use.
func (v *view) isBroken(g *groupView, i *instanceView) bool {
	switch {
	case i.isHealthy():
		return false
	case i.Node == nil:
		return g.ControlPlane || !v.mayBeBooting(i)
	case g.ControlPlane && v.Journal.IsUnproven(i.ID):
		return true
	case i.Node.Restarting:
		return v.Time.Sub(i.failingSince) >= v.JoinTimeout/2
	}

	return v.Time.Sub(i.failingSince) >= min(brokenAfter, v.JoinTimeout/2)
}

// mayBeBooting reports whether a recently launched instance has never been available, and still has time to join.
func (v *view) mayBeBooting(i *instanceView) bool {
	isNew := i.fresh && (!i.Outdated || v.Journal.launchedByRun(i.ID))
	return isNew && !i.wasAvailable && !i.isOverdue(v.Time, v.Options)
}

// resolveLimits sets the budgets and the total. Control-plane nodes go one at a time and without surge: each is a member
// of etcd, whose volumes its replacement needs.
func (v *view) resolveLimits() {
	var workers []limit.Group
	for _, g := range v.groups {
		if !g.ControlPlane {
			workers = append(workers, limit.Group{Name: g.Name, Size: g.Desired, Spec: g.Budget})
		}
	}
	limits := limit.Resolve(v.MaxAway, workers)

	v.total = limits.Total
	if v.ControlPlane {
		v.total = 1
	}

	for _, g := range v.groups {
		g.budget = limits.Groups[g.Name].WithRoom(g.Room).WithRoom(v.history.room[g.Name].instances)
		if g.ControlPlane {
			g.budget = limit.Budget{Unavailable: 1}
		}
	}
}

// needsHandover reports whether an instance is replaced by a [Handover]. A broken node in a rollback is not: it could not watch its successor.
func (v *view) needsHandover(i *instanceView) bool {
	canWatch := i.Node != nil && (i.isHealthy() || !v.Rollback)
	return v.successorFirst && i.Outdated && (i.hasBegun(launchSuccessor) || canWatch)
}

// isHandingOver reports whether an instance that needs a [Handover] has been drained, at least of all but its add-ons.
func (v *view) isHandingOver(i *instanceView) bool {
	return v.needsHandover(i) && i.Node != nil && !i.hasBegun(terminate) && v.whySafeToTerminate(i) != ""
}

// hasStaleSuccessor reports whether a successor has waited for so long that its kubelet would delay the API server, and a new one could
// take over as soon as it has booted. The limit is lower while the add-ons still run, so that they are not down during that boot.
func (v *view) hasStaleSuccessor(i *instanceView) bool {
	longest := outage.MaxWait
	if !i.hasDone(evictAddons) {
		longest -= outage.AddonDrain
	}

	return v.Time.Sub(i.done[launchSuccessor]) > longest && len(v.controlPlaneFailures(i.ID)) == 0
}

// expectsNewsSoon reports whether pods are starting, on a new node or after an eviction. Each stage of that takes seconds, and the next
// begins only when the roll has seen its end.
func (v *view) expectsNewsSoon() bool {
	isStarting := func(a Absence) bool { return a.ChangesSoon }
	isJoiningNode := func(i *instanceView) bool { return i.status == joining && i.Node != nil && !i.isHealthy() }
	hasJoiningNode := func(g *groupView) bool { return g.count(isJoiningNode) > 0 }

	return slices.ContainsFunc(v.Absences, isStarting) || slices.ContainsFunc(v.groups, hasJoiningNode)
}

// hasWork reports whether the roll has something to begin or to finish in a group.
func (v *view) hasWork(g *groupView) bool {
	return g.rolled && (v.needsMoreReplacements(g) || g.unfinishedReplacementCount() > 0 || len(g.warm) > 0)
}

// needsMoreReplacements reports whether a group has outdated nodes to replace. A canary needs only one new node.
func (v *view) needsMoreReplacements(g *groupView) bool {
	hasItsCanary := v.Canary && g.availableNewNodeCount() > 0
	return g.rolled && g.outdatedInstanceCount() > 0 && !hasItsCanary
}
