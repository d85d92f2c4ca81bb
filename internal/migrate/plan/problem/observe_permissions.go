package problem

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// observeWorkerPermissions records whether workers are allowed to discover gossip seeds.
func (w *observer) observeWorkerPermissions() {
	if w.o.Cloud != cluster.AWS {
		// Elsewhere the permission comes with the node; every one that gossips has it.
		w.state.WorkersCanListInstances = w.state.RunningWorkers.Has(plan.Gossip)
		return
	}
	if w.p.OwnRoles {
		w.state.WorkersCanListInstances = true // nothing changes the operator's own roles; this excuses no violation
		return
	}
	may := cloud.Unknown
	if role, seen := w.o.WorkersRole(w.spec); seen {
		may = allowsGossipBoot(role, w.stateStore(), w.needsGenerateRandom())
	}
	if may == cloud.Unknown {
		w.addFork(branch{"the workers' IAM role has the permissions that gossip needs", func(s *plan.State) { s.WorkersCanListInstances = true }},
			branch{"the workers' IAM role lacks a permission that gossip needs", func(s *plan.State) { s.WorkersCanListInstances = false }})
		return
	}
	w.state.WorkersCanListInstances = may == cloud.Yes
}

// needsGenerateRandom reports whether a gossip worker runs nodeup 1.35 or older, which calls kms:GenerateRandom at each
// boot and stops if that is denied (v1.35.1:upup/pkg/fi/nodeup/command.go, seedRNG). nodeup 1.36 does not, and the
// first update by kOps 1.36 removes the permission while those workers still run.
func (w *observer) needsGenerateRandom() cloud.Answer {
	answer := cloud.No
	for _, g := range w.o.Groups {
		if g.Role != cluster.RoleNode {
			continue
		}
		boots := []*cloud.BootConfig{g.Template.Boot}
		for _, i := range slices.Concat(g.Living(), g.Warm()) {
			if i.Generation != cloud.GenerationNew || i.Boot != nil {
				boots = append(boots, i.Boot)
			}
		}
		for _, b := range boots {
			if path := bootconfig.Path(b); path == cloud.BootAddresses || path == cloud.BootName {
				continue
			}
			if b == nil || b.KopsVersion == "" {
				answer = cloud.Unknown
				continue
			}
			if r, err := iam.ParseRelease(b.KopsVersion); err == nil && r.Has(kops.OldNodeup) {
				return cloud.Yes
			}
		}
	}
	return answer
}

// allowsGossipBoot reports whether an IAM role allows what a gossip worker needs to boot: to list instances, to read
// its node configuration in the state store and, depending on random, to call kms:GenerateRandom.
func allowsGossipBoot(role cloud.Role, store string, random cloud.Answer) cloud.Answer {
	policies, err := iam.PoliciesOf(role)
	if err != nil {
		return cloud.Unknown
	}
	may := func(action, resource string) policy.Decision {
		return policy.Evaluate(policies, policy.Request{Action: action, Resource: resource})
	}
	reads := policy.Undecided
	if store != "" {
		reads = may("s3:GetObject", "arn:"+iam.PartitionOf(policies)+":s3:::"+store+"/igconfig/node/nodes/nodeupconfig.yaml")
	}
	needs := []policy.Decision{may("ec2:DescribeInstances", "*"), reads}
	if seeds := may("kms:GenerateRandom", "*"); random == cloud.Yes {
		needs = append(needs, seeds)
	} else if random == cloud.Unknown && seeds != policy.Allowed {
		needs = append(needs, policy.Undecided)
	}
	denied := slices.ContainsFunc(needs, func(d policy.Decision) bool { return d != policy.Allowed && d != policy.Undecided })
	switch {
	case denied && len(role.Managed) == 0:
		return cloud.No
	case denied || slices.Contains(needs, policy.Undecided):
		return cloud.Unknown
	default:
		return cloud.Yes
	}
}

// stateStore returns the cluster's place in the state store as BUCKET/PATH; empty if no template has it.
func (w *observer) stateStore() string {
	for _, g := range w.o.Groups {
		if store := g.Template.Boot.StateStore(); store != "" {
			return store
		}
	}
	return ""
}
