package roll

import (
	"slices"
	"time"
)

// A Rollout is a critical DaemonSet that is replacing its pods, such as the CNI after an update. Each node in turn then fails validation,
// which holds a roll up. It is no fault, so the roll waits for as long as the rollout advances. The [Cluster] may let old workers pass
// during their restarts, and then leaves the rollout out.
type Rollout struct {
	// Failure names the DaemonSet, and counts its updated pods.
	Failure
	// Advanced is when it has last replaced a pod.
	Advanced time.Time
	// Stalled is true if that is longer ago than a restart takes.
	Stalled bool
}

// HasBrokenRollout reports whether a rollout's pod does not work on a node from before the roll; see [Node.StallsRollout].
func (s Snapshot) HasBrokenRollout() bool {
	return slices.ContainsFunc(s.Groups, func(g Group) bool { return slices.ContainsFunc(g.Instances, Instance.stallsRollout) })
}

func (i Instance) stallsRollout() bool { return i.Node != nil && i.Node.StallsRollout }

// blocksRoll reports whether an instance fails validation in a way that blocks the roll. One that is leaving does so only if it shows
// that a rollout is broken.
func (i *instanceView) blocksRoll() bool {
	return i.status == failing || i.status == leaving && i.stallsRollout()
}

// isKeptForRollout reports whether an old worker stays because a rollout is broken. Its pods may have to return. And if it is the node with
// the broken pod, its end would let the rollout break the next node. A worker whose successor is launched only afterwards cannot stay.
func (v *view) isKeptForRollout(i *instanceView) bool {
	return i.isDetached() && i.mayRunPods() && v.HasBrokenRollout()
}

// stalledRollouts returns the rollouts that may be why nodes fail.
func (v *view) stalledRollouts() (stalled []Failure) {
	for _, r := range v.Rollouts {
		if r.Stalled {
			stalled = append(stalled, r.Failure)
		}
	}
	return stalled
}

// describeWait says what the roll waits for. The progress of a rollout takes the place of the failures that it causes.
func (v *view) describeWait(pending []Failure) string {
	var advancing []Failure
	for _, r := range v.Rollouts {
		if !r.Stalled {
			advancing = append(advancing, r.Failure)
		}
	}
	if len(advancing) == 0 || len(pending) == 0 {
		return v.describeFailures(pending)
	}

	restarting := map[string]bool{}
	for _, g := range v.groups {
		for _, i := range g.instances {
			if i.Node != nil && (i.Node.Restarting || i.isHealthy() && i.status == failing) {
				restarting[nodeSubject+i.Node.Name] = true
			}
		}
	}

	shown := advancing
	for _, f := range pending {
		if !restarting[f.Subject] {
			shown = append(shown, f)
		}
	}
	return v.describeFailures(shown)
}
