package problem

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// OldNodeupGroups returns the control-plane and API-server groups that an update by kOps 1.36 can leave unable to launch a node: kOps
// manages their IAM role, and their launch template runs nodeup of kOps 1.35 or older, or of an unknown release.
func OldNodeupGroups(c *cluster.Cluster, o *cloud.Observation) (groups []cloud.Group) {
	for _, g := range o.Groups {
		g.Role = roleOf(c, g)
		ownProfile := slices.ContainsFunc(c.Groups, func(s cluster.Group) bool { return s.Name == g.Name && s.Profile != "" })
		if isControlPlaneOrAPIServerRole(g.Role) && !ownProfile && mayRunNodeup135OrOlder(g.Template.Boot) {
			groups = append(groups, g)
		}
	}
	return groups
}

func mayRunNodeup135OrOlder(b *cloud.BootConfig) bool {
	if b == nil {
		return true
	}
	r, err := iam.ParseRelease(b.KopsVersion)
	return err != nil || r.Has(kops.OldNodeup)
}

// observeControlPlanePermissions records whether the control plane's IAM roles allow what its launch templates need.
func (w *observer) observeControlPlanePermissions() {
	if !w.p.RewritesRoles() {
		return
	}
	unknown := false
	for _, g := range OldNodeupGroups(w.spec, w.o) {
		w.state.ControlPlaneOldNodeup = true
		switch allowsRandom(w.o, g) {
		case cloud.No:
			w.state.ControlPlaneRoleLacksRandom = true
		case cloud.Unknown:
			unknown = true
		}
	}
	if unknown && !w.state.ControlPlaneRoleLacksRandom {
		w.addFork(branch{"the control plane's IAM role allows kms:GenerateRandom", func(*plan.State) {}},
			branch{"the control plane's IAM role does not allow kms:GenerateRandom", func(s *plan.State) { s.ControlPlaneRoleLacksRandom = true }})
	}
}

// allowsRandom reports whether a group's IAM role allows kms:GenerateRandom.
func allowsRandom(o *cloud.Observation, g cloud.Group) cloud.Answer {
	role, seen := o.RoleOf(g)
	policies, err := iam.PoliciesOf(role)
	if !seen || err != nil {
		return cloud.Unknown
	}
	switch d := policy.Evaluate(policies, policy.Request{Action: "kms:GenerateRandom", Resource: "*"}); {
	case d == policy.Allowed:
		return cloud.Yes
	case d == policy.Undecided || len(role.Managed) > 0:
		return cloud.Unknown
	}
	return cloud.No
}

func isControlPlaneOrAPIServerRole(role cluster.Role) bool {
	return role == cluster.RoleControlPlane || role == cluster.RoleAPIServer
}

func kopsManagesControlPlaneIAMRole(c *cluster.Cluster) bool {
	return slices.ContainsFunc(c.Groups, func(g cluster.Group) bool { return isControlPlaneOrAPIServerRole(g.Role) && g.Profile == "" })
}
