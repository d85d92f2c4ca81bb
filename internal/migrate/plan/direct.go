package plan

import (
	"cmp"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// The direct way migrates with a kOps that refuses gossip, and so saves the upgrade to it afterwards. It has the same steps, with
// two more preconditions.

// Release returns the release of kOps that migrates the cluster.
func (p Problem) Release() kops.Release { return cmp.Or(p.ToKops, kops.MigrationRelease) }

// IsDirect reports whether the kOps that migrates refuses gossip.
func (p Problem) IsDirect() bool { return !p.Release().Has(kops.Gossip) }

// DirectWayCaveat is what the operator has to know before choosing the direct way.
var DirectWayCaveat = fmt.Sprintf("kOps documents only the way through %s", kops.MigrationRelease)

// DescribeTarget returns the DNS mode after the plan, and its kOps if that is not the usual one.
func (p Problem) DescribeTarget() string { return describeTarget(p.To, p.ToKops) }

func describeTarget(to cluster.DNSMode, with kops.Release) string {
	if with == 0 {
		return DNSMode(to)
	}
	return fmt.Sprintf("%s with kOps %s", DNSMode(to), with)
}

var (
	kopsAcceptsSpec = condition{"the spec has DNS mode None, without which this kOps refuses it", func(_ *Problem, s State) bool { return s.SpecDNSNone }}

	// The direct way's kOps also removes ec2:DescribeRegions, with which the old kops-controller and etcd-manager find a bucket of
	// another account at each start, and not only at a node's first boot.
	noOldControlPlaneNeedsPolicy = condition{"no control-plane node of the previous kOps needs the policy", func(_ *Problem, s State) bool {
		return !s.ControlPlaneTemporaryPolicy || !s.ControlPlaneTemplateNoGossip || s.ControlPlane.WithGossip() == 0
	}}
)

// withDirectPreconditions adds to steps what they need in a plan of the direct way.
func (p *Problem) withDirectPreconditions(steps []Step) []Step {
	for i, t := range steps {
		switch {
		case p.runsNewKops(t):
			steps[i].preconditions = append([]condition{kopsAcceptsSpec}, t.preconditions...)
		case t.ID == StepRemovePolicy:
			steps[i].preconditions = append(t.preconditions, noOldControlPlaneNeedsPolicy)
		}
	}
	return steps
}

// runsNewKops reports whether the kOps that migrates updates the cluster in a step, or generates its Terraform.
func (p *Problem) runsNewKops(t Step) bool {
	if p.Via == Terraform {
		return t.ID.Applies() && t.ID.Restores() == "" && !t.ID.CreatesLoadBalancer()
	}
	return t.updates != nil && t.ID.Restores() == ""
}
