package roll

import (
	"slices"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// groupScheduler is the part of a [scheduler] for one group.
type groupScheduler struct {
	*groupView
	all *scheduler

	free      int // replacements that may begin
	freeSurge int // instances that may be detached
	// spare is how many available nodes the group can do without.
	spare int
	// successors are the detached, up-to-date instances that no termination has claimed, and unmatched is how many of them
	// no instance is leaving for.
	successors []*instanceView
	unmatched  int
}

// newGroupScheduler prepares to choose one group's next actions, by computing its free surge and spare capacity.
func newGroupScheduler(all *scheduler, g *groupView) *groupScheduler {
	s := &groupScheduler{groupView: g, all: all}
	s.free = limit.Batch(g.availableNewNodeCount(), g.budget.Total()) - max(g.awayCount(), g.unfinishedReplacementCount())
	s.freeSurge = g.budget.Surge - g.count(func(i *instanceView) bool { return i.inProgress() && i.isDetached() })
	s.spare = g.countInstancesWithStatus(available) - g.Desired
	// A group that can surge loses no capacity before a new node has shown that the launch template works.
	if g.budget.Surge == 0 || g.availableNewNodeCount() > 0 {
		s.spare += g.budget.Unavailable
	}
	for _, i := range g.instances {
		if !i.Outdated && i.Detached && i.status == available && !i.successor {
			s.successors = append(s.successors, i)
		}
	}
	s.unmatched = len(s.successors) - g.count(func(i *instanceView) bool { return i.status == leaving && !i.isDetached() })
	return s
}

func (s *groupScheduler) addAction(v verb, i *instanceView) {
	s.all.actions = append(s.all.actions, action{verb: v, group: s.Name, instance: i.Instance})
}

// scheduleTargetRegistration keeps new control-plane instances out of the API load balancer until they can answer.
//
// Auto Scaling registers an instance at launch, and kOps's health check of port 443 is a TCP connection
// (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go). kube-apiserver accepts connections while it waits for etcd, and answers
// none, so a share of all clients' connections would hang.
func (s *groupScheduler) scheduleTargetRegistration() {
	for _, i := range s.instances {
		switch t := i.Target; {
		case t == nil || i.Outdated || i.running != "" || i.hasDone(admitTraffic):
		case t.APIServerReady && (!t.Registered || i.hasDone(withholdTraffic)):
			s.addAction(admitTraffic, i)
		case !t.APIServerReady && t.Registered && i.status == joining && !i.hasDone(withholdTraffic):
			s.addAction(withholdTraffic, i)
		}
	}
}

// emptyWarmPool terminates the outdated instances of the warm pool, which the group would take before it launches any.
func (s *groupScheduler) emptyWarmPool() {
	for _, i := range s.warm {
		if !i.hasBegun(terminate) && !s.all.Pause {
			s.scheduleTermination(i)
		}
	}
}

// tryBeginReplacement begins to replace an instance, if the limits and the state of the cluster allow it.
func (s *groupScheduler) tryBeginReplacement(i *instanceView) bool {
	if s.free <= 0 || i.status == available && s.all.blocked {
		return false
	}
	switch {
	case i.mayRunPods() && s.unmatched <= 0 && s.freeSurge > 0:
		s.freeSurge--
		s.addAction(detach, i)
	case s.tryTakeOutOfService(i):
		s.unmatched--
		s.scheduleDeregistration(i)
	default:
		return false
	}
	s.free--
	s.taintOutdated()
	return true
}

// scheduleDeregistration also drains the node if that evicts nothing that a load balancer sends to. A broken API server has to
// leave first: it would get the drain's own requests.
func (s *groupScheduler) scheduleDeregistration(i *instanceView) {
	if i.status == available && i.Target != nil && i.Target.OnlyAPI {
		s.all.actions = append(s.all.actions, action{verb: drain, group: s.Name, instance: i.Instance, deregisters: true})
		return
	}
	s.addAction(deregister, i)
}

// continueReplacements adds the next action of each replacement in progress.
func (s *groupScheduler) continueReplacements() {
	for _, i := range s.instances {
		switch {
		case !i.inProgress() && s.blocksReplacement(i) && s.tryTakeOutOfService(i):
			s.addAction(deregister, i)
			s.free = 0
		case !i.inProgress() || i.running != "":
		case !i.hasDone(deregister):
			// This never waits: for a detached instance the deregistration delay passes while its replacement boots.
			s.addAction(deregister, i)
			s.taintOutdated()
		case s.all.needsHandover(i) && i.Node != nil && !i.hasDone(launchSuccessor):
			s.addAction(launchSuccessor, i)
		case i.hasDone(drain) && s.all.isKeptForPods(i) && i.Node.Cordoned:
		case s.all.isHandingOver(i) && s.all.hasStaleSuccessor(i):
			s.addAction(launchSuccessor, i)
		case s.all.isHandingOver(i) && !i.hasDone(evictAddons):
			s.addAction(evictAddons, i)
		case s.all.whySafeToTerminate(i) != "" && i.status != joining:
			s.scheduleTermination(i)
		case i.Node == nil || s.all.history.tainting[s.Name] || i.hasDone(drain) && i.Node.Cordoned:
		case s.tryTakeOutOfService(i):
			leavesAddons := i.hasDone(launchSuccessor) && !i.hasDone(evictAddons)
			s.all.actions = append(s.all.actions, action{verb: drain, group: s.Name, instance: i.Instance, handsOver: leavesAddons})
		case !i.isDetached() && !s.all.isBlocked(i) && s.spare < 0 && s.freeSurge > 0:
			// An earlier process began without surge, or the spare node has failed since.
			s.freeSurge--
			s.addAction(detach, i)
		case !i.isDetached() && !s.all.isBlocked(i) && s.isDeadlocked():
			s.addAction(drain, i)
			return
		}
	}
}

// blocksReplacement reports whether i is an outdated worker that is stopped or broken and has no Node, while a
// replacement in progress waits for the capacity that i fails to provide. That instance is replaced regardless of the
// limit, since no slot would ever become free for it.
func (s *groupScheduler) blocksReplacement(i *instanceView) bool {
	return i.status == disposable && i.Node == nil && !s.ControlPlane && s.spare <= 0 &&
		s.count(func(o *instanceView) bool { return o.inProgress() && o.status == available }) > 0
}

// isDeadlocked reports whether the group lacks only the nodes that the roll has taken out of service, and none of them
// has an action in progress. That happens when the limit is lowered below their number; they are then drained one at a
// time.
func (s *groupScheduler) isDeadlocked() bool {
	isBusy := func(i *instanceView) bool { return i.running != "" || i.hasDone(drain) }
	leavingNodes := s.countInstancesWithStatus(leaving)
	return leavingNodes > 1 && s.countInstancesWithStatus(available)+leavingNodes == len(s.instances) && s.MissingCount() == 0 && s.count(isBusy) == 0 &&
		!slices.ContainsFunc(s.all.actions, func(a action) bool { return a.group == s.Name })
}

// tryTakeOutOfService reports whether the cluster can do without an instance now, and if so counts it as gone.
func (s *groupScheduler) tryTakeOutOfService(i *instanceView) bool {
	if len(s.all.controlPlaneFailures(i.ID)) > 0 {
		return false
	}
	broken := !i.isHealthy() && (i.status == leaving || i.status == disposable)
	switch {
	case i.status == leaving:
		return broken || !s.all.isBlocked(i) && s.spare >= 0
	case s.all.freeDrains <= 0, broken && s.awaitsReplacement(i):
		return false
	case broken:
	case s.all.blocked || s.spare <= 0 || i.status != available:
		return false
	default:
		s.spare--
	}
	s.all.freeDrains--
	return true
}

// awaitsReplacement reports whether a node was detached, and the group has yet to get the node that takes its pods.
func (s *groupScheduler) awaitsReplacement(i *instanceView) bool {
	isJoining := func(o *instanceView) bool { return !o.Outdated && o.status == joining }
	return i.mayRunPods() && i.isDetached() && (!i.Detached || s.MissingCount() > 0 || s.count(isJoining) > 0)
}

func (s *groupScheduler) scheduleTermination(i *instanceView) {
	reason, ok := s.all.mayTerminate(s.groupView, i)
	if !i.isDetached() && len(s.all.controlPlaneFailures(i.ID)) > 0 {
		return // its replacement might not be able to join
	}
	swap := len(s.successors) > 0 && !i.isDetached() && !i.Warm
	// Attaching a successor changes the group's sizes, which two calls must not do at once.
	if !ok || s.all.terminating && (swap || s.all.TerminateSerially) {
		return
	}
	a := action{verb: terminate, group: s.Name, instance: i.Instance, reason: reason, handsOver: s.all.needsHandover(i)}
	if swap {
		a.successor, s.successors = s.successors[0].ID, s.successors[1:]
	}
	s.all.actions, s.all.terminating = append(s.all.actions, a), true
}

// taintOutdated taints the group's outdated nodes, each once.
func (s *groupScheduler) taintOutdated() {
	h := s.all.history
	if h.tainting[s.Name] || slices.ContainsFunc(s.all.actions, func(a action) bool { return a.verb == taint && a.group == s.Name }) {
		return
	}
	var nodes []string
	for _, i := range s.instances {
		if i.Outdated && i.Node != nil && !i.Node.Tainted && !i.Node.Cordoned && !h.tainted[i.Node.Name] {
			nodes = append(nodes, i.Node.Name)
		}
	}
	if len(nodes) > 0 {
		s.all.actions = append(s.all.actions, action{verb: taint, group: s.Name, nodes: nodes})
	}
}
