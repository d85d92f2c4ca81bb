package plan

import (
	"math"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// perCNIRestart is the planning figure for one batch of the CNI's pods to stop, pull the new image, and become ready.
const perCNIRestart = 40 * time.Second

// NodeCount returns the number of workers and control-plane nodes.
func (p Problem) NodeCount() int { return p.workerCount() + p.controlPlaneNodeCount() }

// addCNIRollout adds the rollout of the CNI to the estimate of a migration's or a rollback's steps, and returns its minutes.
func (p *Problem) addCNIRollout(steps []Planned) (minutes int) {
	s := p.stepOfCNIRollout(steps)
	if s == nil || p.CNIRestarts == 0 || p.Via == Lab {
		return 0
	}

	minutes = int(math.Ceil(float64(p.CNIRestarts) * perCNIRestart.Minutes()))
	s.Cost.Minutes += minutes
	s.Why += "; its estimate includes " + humanize.Minutes(minutes) + " for the CNI to restart its pods"
	return minutes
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
