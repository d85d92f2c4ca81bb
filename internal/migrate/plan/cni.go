package plan

import (
	"math"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// perCNIRestart is the planning figure for one batch of the CNI's pods to stop, pull the new image, and become ready.
const perCNIRestart = 40 * time.Second

// FirstCNINodes is on how many nodes the CNI's new pods have to work before a step may go on beside their rollout.
const FirstCNINodes = 3

// RollsBesideCNI reports whether a step replaces nodes while the CNI is still restarting its pods on others. Any other step that follows
// an update waits for the whole rollout:
//
//   - A restart can take a second control-plane node out of service while the first is being replaced.
//   - A rollback moves pods onto nodes that stay, and the CNI's new version may be the reason for it.
func (s Planned) RollsBesideCNI() bool { return s.ID.Replaces() == cluster.RoleNode && !s.Reverts }

// NodeCount returns the number of workers and control-plane nodes.
func (p Problem) NodeCount() int { return p.workerCount() + p.controlPlaneNodeCount() }

// addCNIRollout adds the rollout of the CNI to the estimate of a migration's or a rollback's steps, and returns its minutes.
func (p *Problem) addCNIRollout(steps []Planned) (minutes int) {
	s, minutes := p.estimateCNIRollout(steps)
	if s == nil {
		return 0
	}

	s.Cost.Minutes += minutes
	s.Why += "; its estimate includes " + humanize.Minutes(minutes) + " for the CNI to restart its pods"
	return minutes
}

// estimateCNIRollout returns the step that waits for the rollout of the CNI, and for how long; nil if none does.
func (p *Problem) estimateCNIRollout(steps []Planned) (s *Planned, minutes int) {
	s = p.stepOfCNIRollout(steps)
	if s == nil || p.CNIRestarts == 0 || p.Via == Lab {
		return nil, 0
	}

	// The restarts on the control plane hold a roll up whenever they come.
	batches := p.CNIRestarts
	if s.RollsBesideCNI() {
		batches = min(batches, p.countCNIBatches(FirstCNINodes)+p.countCNIBatches(p.controlPlaneNodeCount()))
	}

	return s, int(math.Ceil(float64(batches) * perCNIRestart.Seconds() / 60))
}

// countCNIBatches returns in how many batches the CNI restarts its pods on a number of nodes.
func (p *Problem) countCNIBatches(nodes int) int {
	return int(math.Ceil(float64(nodes*p.CNIRestarts) / float64(p.NodeCount())))
}

// stepOfCNIRollout returns the first replacement after the add-ons have changed, which waits for them; nil if there is none. In a rollback
// it returns the step that restores the add-ons, since there may be no node to replace.
func (p *Problem) stepOfCNIRollout(steps []Planned) *Planned {
	isUpdated := false
	for i, s := range steps {
		followsAddons := s.ID.Replaces() == cluster.RoleControlPlane || s.ID.Replaces() != "" && p.Via != Terraform
		if s.ID.Restores() != "" || isUpdated && followsAddons {
			return &steps[i]
		}
		isUpdated = isUpdated || s.ID.Updates() != ""
	}
	return nil
}
