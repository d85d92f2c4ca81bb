package roll

// mayTerminate is the only place that decides whether an instance may be terminated. It returns the evidence, which is
// printed and journaled with the termination.
//
// The pods that were evicted from the instance must run elsewhere, unless they can get a node only through its termination.
//
// For a control-plane instance, the rest of the control plane must be complete and available, so that etcd keeps its quorum. The only one
// must have a successor that has booted. Packages handover and recovery terminate only instances that never worked.
func (v *view) mayTerminate(g *groupView, i *instanceView) (reason string, ok bool) {
	if v.isKeptForPods(i) || v.isKeptForRollout(i) {
		return "", false
	}

	reason = v.whySafeToTerminate(i)
	isEmpty := reason != ""
	othersAreAvailable := len(v.controlPlaneFailures(i.ID)) == 0

	if v.needsHandover(i) {
		isReady := v.isAfter(i, launchSuccessor) && v.isAfter(i, evictAddons)
		return reason + ", and its successor has booted", isEmpty && isReady && othersAreAvailable
	}
	if i.hasDone(launchEarly) {
		return reason + ", and its successor has been launched", isEmpty && v.isAfter(i, launchEarly) && othersAreAvailable
	}
	return reason, isEmpty && (!g.ControlPlane || othersAreAvailable)
}

// whySafeToTerminate returns why no pod can be running on an instance; empty if one may be. A missing Node alone is no
// evidence: someone may have deleted the Node of a working machine, or the API server may be another cluster's.
func (v *view) whySafeToTerminate(i *instanceView) string {
	// Only a snapshot from after the drain shows that the node is still cordoned, and how the rest of the cluster is now.
	drained := v.isAfter(i, drain)
	switch {
	case drained && (i.Node == nil || i.Node.Cordoned):
		return "it was drained"
	case i.Node != nil || !v.knowsNodes:
		return ""
	case v.Journal.Terminating[i.ID]:
		return "it was drained before the run was interrupted"
	case i.Warm:
		return "it is in the warm pool and is not a node"
	case i.Stopped:
		return "it is stopped and is not a node"
	case v.Journal.launchedByRun(i.ID) && !i.registered:
		return "it was launched during this run and never registered as a Node"
	}
	return ""
}

// isAfter reports whether the snapshot was taken after an action on an instance had succeeded.
func (v *view) isAfter(i *instanceView, action verb) bool {
	return i.hasDone(action) && !v.Time.Before(i.done[action])
}
