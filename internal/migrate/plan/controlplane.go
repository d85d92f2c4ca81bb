package plan

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// The control plane's part of the model. Its nodes also launch from a launch template, have an IAM role that kOps rewrites, and
// resolve the API's name from the gossip records. API-server groups count as control plane for the first two.

// controlPlane takes the place of a worker class in a [breach] of the control plane.
const controlPlane = classCount

// RewritesRoles reports whether kOps 1.36 rewrites the IAM role of the control plane: with every update, whichever groups that is
// limited to, or in the Terraform that it generates.
func (p *Problem) RewritesRoles() bool { return p.Via != Lab && p.Cloud.RemovesPermissionsAtOnce() }

// controlPlaneCanLaunch reports whether a new control-plane node gets past the start of nodeup.
func (s State) controlPlaneCanLaunch() bool {
	return !s.ControlPlaneRoleLacksRandom || s.ControlPlaneTemporaryPolicy
}

// controlPlaneViolations returns the invariants that a state violates for control-plane nodes.
//
// Their kubelet uses loopback, but host-network pods such as Cilium's call api.internal, which a node that gossips resolves from the
// records. A node that is up finds its own address there. A new one needs a publisher.
func (p *Problem) controlPlaneViolations(s State) (all breaches) {
	if !s.controlPlaneCanLaunch() {
		all |= breach{Boot, controlPlane}.bit()
	}
	if s.TemporaryRecord && kops.On(p.Cloud).NoHairpin && s.effective().ControlPlane.WithGossip() > 0 {
		all |= breach{Steady, controlPlane}.bit()
	}
	if gossips := !s.ControlPlaneTemplateNoGossip && !p.Upgrade; gossips && !s.DNSControllerDeployed && !s.TemporaryRecord {
		all |= breach{Publisher, controlPlane}.bit()
	}
	return all
}

// describeControlPlaneBreach says how a control-plane node violates an invariant, as a counterexample's last line.
func (p *Problem) describeControlPlaneBreach(i Invariant) string {
	node := p.describeNode(cluster.RoleControlPlane)
	switch i {
	case Boot:
		return node + " is replaced: its launch template runs nodeup of kOps 1.35 or older, and its IAM role no longer allows kms:GenerateRandom -> it never joins"
	case Steady:
		return node + " resolves the API to the load balancer, which cannot send a target to itself -> its host-network pods, such as Cilium's, lose the API"
	default:
		return fmt.Sprintf("dns-controller is deleted, and the control plane's launch templates still use gossip -> if %s is replaced, its host-network pods cannot resolve the API", node)
	}
}

// removeControlPlanePermissions is what an update by kOps 1.36 does to the control plane's IAM role, even if it leaves
// the launch templates alone. Of the permissions that v1.36.2:pkg/model/iam/iam_builder.go no longer grants, nodeup
// 1.35 needs kms:GenerateRandom.
var removeControlPlanePermissions = newPhase("kOps removes kms:GenerateRandom from the control plane's IAM role", func(_ *Problem, s *State) {
	s.ControlPlaneRoleLacksRandom = s.ControlPlaneOldNodeup
})

// renderControlPlaneTemplates is the phase in which kOps 1.36 renders the control plane's launch templates.
func renderControlPlaneTemplates() transition {
	c := newPhase("", func(p *Problem, s *State) {
		s.ControlPlaneTemplateNoGossip, s.OldTemplateVersionsExist = s.SpecDNSNone, p.keepsVersions()
		s.ControlPlaneOldNodeup, s.ControlPlaneRoleLacksRandom = false, false
	})
	c.text = func(p *Problem, _, to State) string {
		if to.ControlPlaneTemplateNoGossip && !p.Upgrade {
			return controlPlaneTemplatesWithoutGossip.text
		}
		return "the control plane's launch templates are those of kOps " + p.Release().String()
	}
	return c
}

var controlPlaneLaunches = condition{"a new control-plane node would join", func(_ *Problem, s State) bool { return s.controlPlaneCanLaunch() }}

// restoresOldNodeup reports whether a rollback to s renders the control plane's launch templates with nodeup 1.35 or older. It does
// not if kOps 1.36 had already rewritten the role in s: then that release performs the rollback.
func (s State) restoresOldNodeup() bool {
	return s.ControlPlaneOldNodeup && !s.ControlPlaneRoleLacksRandom
}

// controlPlaneRestored reports whether the control plane's launch templates in s are those of a rollback to target.
func controlPlaneRestored(target, s State) bool {
	return s.ControlPlaneTemplateNoGossip == target.ControlPlaneTemplateNoGossip && (s.ControlPlaneOldNodeup || !target.restoresOldNodeup())
}
