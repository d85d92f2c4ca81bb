package roll

import "slices"

// groupScheduler is the part of a [scheduler] for one group.
type groupScheduler struct {
	*groupView
	all *scheduler

	old       int // outdated instances
	free      int // replacements that may begin
	freeSurge int // instances that may be detached
	// spare is how many available nodes the group can do without.
	spare int
	// successors are the detached, up-to-date instances that no termination has claimed, and unmatched is how many of them
	// no instance is leaving for.
	successors []*instanceView
	unmatched  int
	// swaps counts the terminations of this decision that attach one.
	swaps int
}

// newGroupScheduler prepares to choose one group's next actions, by computing its free surge and spare capacity.
func newGroupScheduler(all *scheduler, g *groupView) *groupScheduler {
	s := &groupScheduler{groupView: g, all: all, old: g.outdatedInstanceCount()}

	// The canary goes alone.
	atOnce := g.budget.Total()
	if g.availableNewNodeCount() == 0 {
		atOnce = 1
	}

	isSurging := func(i *instanceView) bool { return i.inProgress() && i.isDetached() }
	s.free = atOnce - max(g.awayCount(), g.unfinishedReplacementCount())
	s.freeSurge = g.budget.Surge - g.count(isSurging)

	// A group that can surge loses no capacity before a new node has shown that the launch template works.
	s.spare = g.countInstancesWithStatus(available) - g.Desired
	if g.budget.Surge == 0 || g.availableNewNodeCount() > 0 {
		s.spare += g.budget.Unavailable
	}

	for _, i := range g.instances {
		worksOutsideGroup := !i.Outdated && i.Detached && i.status == available
		if worksOutsideGroup && !i.successor {
			s.successors = append(s.successors, i)
		}
	}
	leavesItsPlace := func(i *instanceView) bool { return i.status == leaving && !i.isDetached() }
	s.unmatched = len(s.successors) - g.count(leavesItsPlace)

	return s
}

func (s *groupScheduler) addAction(v verb, i *instanceView) {
	s.all.actions = append(s.all.actions, action{verb: v, group: s.Name, instance: i.Instance})
}

// scheduleTargetRegistration keeps new control-plane instances out of the API load balancer until they can answer.
//
// Auto Scaling registers an instance at launch, and kOps's health check of port 443 is a TCP connection
// (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go). kube-apiserver accepts connections while it waits for etcd, and answers
// none, so a share of all clients' connections would hang. A stricter check does the same, and saves the minutes of a second registration.
func (s *groupScheduler) scheduleTargetRegistration() {
	for _, i := range s.instances {
		t := i.Target
		isNewTarget := t != nil && !i.Outdated
		if !isNewTarget || i.running != "" || i.hasDone(admitTraffic) {
			continue
		}

		isWithheld := !t.Registered || i.hasDone(withholdTraffic)
		switch {
		case t.APIServerReady && isWithheld:
			s.addAction(admitTraffic, i)
		case !t.APIServerReady && !isWithheld && !t.Guarded && i.status == joining:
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

	surges := i.mayRunPods() && s.unmatched <= 0 && s.freeSurge > 0
	switch {
	case surges && (s.all.detaching >= mostCalls || s.count((*instanceView).isAboutToSucceed) > 0):
		return false
	case surges:
		s.scheduleDetachment(i)
	case s.all.isDelayedBySoak(i):
		return false // its other pods may have nowhere to go until its termination, and would be down meanwhile
	case s.tryTakeOutOfService(i):
		s.unmatched--
		s.scheduleFirstAction(i)
	default:
		return false
	}

	s.free--
	s.all.taintOutdated()
	return true
}

func (s *groupScheduler) scheduleDetachment(i *instanceView) {
	s.freeSurge--
	s.all.detaching++
	s.all.actions = append(s.all.actions, action{verb: detach, group: s.Name, instance: i.Instance, onlyLaunch: s.all.onlyLaunches(s.groupView)})
}

// scheduleFirstAction begins a replacement without surge.
func (s *groupScheduler) scheduleFirstAction(i *instanceView) {
	if s.all.lacksEarlySuccessor(i) {
		s.addAction(launchEarly, i)
		return
	}
	s.scheduleDeregistration(i)
}

// scheduleDeregistration also drains the node if that evicts nothing that a load balancer sends to. A broken API server has to
// leave first: it would get the drain's own requests.
func (s *groupScheduler) scheduleDeregistration(i *instanceView) {
	works := i.status == available || i.hasDone(launchEarly) && i.isHealthy()
	if works && i.Target != nil && i.Target.OnlyAPI {
		s.all.actions = append(s.all.actions, action{verb: drain, group: s.Name, instance: i.Instance, deregisters: true})
		return
	}
	s.addAction(deregister, i)
}

// continueReplacements adds the next action of each replacement in progress.
func (s *groupScheduler) continueReplacements() {
	for _, i := range s.instances {
		if i.inProgress() {
			if s.continueReplacement(i) {
				return
			}
			continue
		}

		if s.blocksReplacement(i) && s.tryTakeOutOfService(i) {
			s.addAction(deregister, i)
			s.free = 0
		}
	}
}

// continueReplacement adds the next action of one replacement. Its cases are the stages of a replacement, in their order. It reports
// whether the group's other replacements have to wait for that action.
func (s *groupScheduler) continueReplacement(i *instanceView) (goesAlone bool) {
	handsOver := s.all.needsHandover(i) && i.Node != nil
	isEmpty := s.all.whySafeToTerminate(i) != ""
	isDrained := i.hasDone(drain) && i.Node != nil && i.Node.Cordoned
	// One whose successor waits outside the group is leaving from the start.
	isUntouched := i.status == available || i.isHealthy() && !i.Node.Draining && !i.hasBegun(drain)

	switch {
	case i.running != "":
		// An instance has one action at a time.

	case s.all.lacksEarlySuccessor(i):
		s.scheduleEarlyLaunch(i)

	case i.hasDone(launchEarly) && !i.hasDone(deregister):
		// The launch has taken some time, in which the node has kept serving.
		if s.tryTakeOutOfService(i) {
			s.scheduleDeregistration(i)
		}

	case !i.hasDone(deregister):
		// This never waits: for a detached instance the deregistration delay passes while its replacement boots.
		s.addAction(deregister, i)
		s.all.taintOutdated()

	case handsOver && !i.hasDone(launchSuccessor):
		s.addAction(launchSuccessor, i)

	case isDrained && s.all.isKeptForPods(i):
		// Its pods may have to return to it.

	case s.all.needsSecondDrain(i):
		return s.scheduleDrain(i)

	case s.all.isHandingOver(i) && s.all.hasStaleSuccessor(i):
		s.addAction(launchSuccessor, i)

	case s.all.isHandingOver(i) && !i.hasDone(evictAddons):
		s.addAction(evictAddons, i)

	case isEmpty && s.all.hasStaleEarlySuccessor(i):
		s.scheduleEarlyLaunch(i)

	case isEmpty && i.status != joining:
		s.scheduleTermination(i)

	case i.Node == nil:
		// There is nothing to drain, and no evidence yet that it runs no pods.

	case isDrained:
		// Only the next snapshot can be the evidence for its termination.

	case s.all.isTainting():
		// Its pods would move to outdated nodes that have no taint yet.

	case s.budget.Together && (s.all.holdsDrains || s.isAboutToLaunch()) && isUntouched:
		// Its pods move when all successors have joined.

	default:
		return s.scheduleDrain(i)
	}

	return false
}

// scheduleEarlyLaunch waits for the rest of the control plane, whose health is the proof that the strict check works.
func (s *groupScheduler) scheduleEarlyLaunch(i *instanceView) {
	if len(s.all.controlPlaneFailures(i.ID)) == 0 {
		s.addAction(launchEarly, i)
	}
}

// scheduleDrain drains an instance if the cluster can do without it, or else tries to get the capacity for that. It reports whether the
// drain is beyond the limit, and so has to be the only one.
func (s *groupScheduler) scheduleDrain(i *instanceView) (goesAlone bool) {
	if s.tryTakeOutOfService(i) {
		leavesAddons := i.hasDone(launchSuccessor) && !i.hasDone(evictAddons)
		s.all.actions = append(s.all.actions, action{verb: drain, group: s.Name, instance: i.Instance, handsOver: leavesAddons})
		return false
	}
	if i.isDetached() || s.all.isBlocked(i) {
		return false
	}

	// An earlier process began without surge, or the spare node has failed since.
	if s.spare < 0 && s.freeSurge > 0 {
		s.scheduleDetachment(i)
		return false
	}

	if s.isDeadlocked() {
		s.addAction(drain, i)
		return true
	}
	return false
}

// blocksReplacement reports whether i is an outdated worker that is stopped or broken and has no Node, while a
// replacement in progress waits for the capacity that i fails to provide. That instance is replaced regardless of the
// limit, since no slot would ever become free for it.
func (s *groupScheduler) blocksReplacement(i *instanceView) bool {
	isDeadWorker := i.status == disposable && i.Node == nil && !s.ControlPlane
	awaitsDrain := func(o *instanceView) bool { return o.inProgress() && o.status == available }

	return isDeadWorker && s.spare <= 0 && s.count(awaitsDrain) > 0
}

// isDeadlocked reports whether the group lacks only the nodes that the roll has taken out of service, and none of them
// has an action in progress. That happens when the limit is lowered below their number; they are then drained one at a
// time.
func (s *groupScheduler) isDeadlocked() bool {
	leavingNodes := s.countInstancesWithStatus(leaving)
	lacksOnlyThose := s.countInstancesWithStatus(available)+leavingNodes == len(s.instances) && s.MissingCount() == 0
	if leavingNodes <= 1 || !lacksOnlyThose {
		return false
	}

	isBusy := func(i *instanceView) bool { return i.running != "" || i.hasDone(drain) }
	isOfGroup := func(a action) bool { return a.group == s.Name }
	return s.count(isBusy) == 0 && !slices.ContainsFunc(s.all.actions, isOfGroup)
}

// tryTakeOutOfService reports whether the cluster can do without an instance now, and if so counts it as gone.
func (s *groupScheduler) tryTakeOutOfService(i *instanceView) bool {
	if len(s.all.controlPlaneFailures(i.ID)) > 0 {
		return false
	}

	broken := !i.isHealthy() && (i.status == leaving || i.status == disposable)
	if i.status == leaving { // it is counted already
		return broken || !s.all.isBlocked(i) && s.spare >= 0
	}
	if s.all.freeDrains <= 0 && !s.budget.Together || broken && s.awaitsReplacement(i) {
		return false
	}

	// A broken node takes no capacity with it.
	if !broken {
		if s.all.blocked || s.spare <= 0 || i.status != available {
			return false
		}
		s.spare--
	}

	if !s.budget.Together {
		s.all.freeDrains--
	}
	return true
}

// awaitsReplacement reports whether a node was detached, and the group has yet to get the node that takes its pods.
func (s *groupScheduler) awaitsReplacement(i *instanceView) bool {
	isJoining := func(o *instanceView) bool { return !o.Outdated && o.status == joining }
	lacksNode := !i.Detached || s.MissingCount() > 0 || s.count(isJoining) > 0

	return i.mayRunPods() && i.isDetached() && lacksNode
}

func (s *groupScheduler) scheduleTermination(i *instanceView) {
	reason, ok := s.all.mayTerminate(s.groupView, i)
	if !i.isDetached() && len(s.all.controlPlaneFailures(i.ID)) > 0 {
		return // its replacement might not be able to join
	}

	// Attaching a successor changes the group's sizes, which two calls must not do at once. Those of one decision share a call.
	swap := len(s.successors) > 0 && !i.isDetached() && !i.Warm
	awaitsAnother := swap && s.all.terminating > s.swaps || s.all.TerminateSerially && s.all.terminating > 0 || s.all.terminating >= mostCalls
	if !ok || awaitsAnother {
		return
	}

	a := action{verb: terminate, group: s.Name, instance: i.Instance, reason: reason, handsOver: s.all.needsHandover(i) || i.hasDone(launchEarly)}
	if swap {
		a.successor, s.successors = s.successors[0].ID, s.successors[1:]
		s.swaps++
	}
	s.all.actions = append(s.all.actions, a)
	s.all.terminating++
}

// taintOutdated taints the outdated nodes of all groups, each once. A pod that went to one would have to move again.
func (s *scheduler) taintOutdated() {
	for _, g := range s.groups {
		taintsGroup := func(a action) bool { return a.verb == taint && a.group == g.Name }
		if !g.rolled || s.history.tainting[g.Name] || slices.ContainsFunc(s.actions, taintsGroup) {
			continue
		}

		var nodes []string
		for _, i := range g.instances {
			attractsPods := i.Node != nil && !i.Node.Tainted && !i.Node.Cordoned
			if i.Outdated && attractsPods && !s.history.tainted[i.Node.Name] {
				nodes = append(nodes, i.Node.Name)
			}
		}

		if len(nodes) > 0 {
			s.actions = append(s.actions, action{verb: taint, group: g.Name, nodes: nodes})
		}
	}
}

func (s *scheduler) isTainting() bool {
	return slices.ContainsFunc(s.groups, func(g *groupView) bool { return s.history.tainting[g.Name] })
}
