package plan

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// testTier is how much is real in the best test that has some trait of a cluster.
type testTier int

const (
	notTested testTier = iota
	withFakeKops
	withFakeNodes // and the real kOps: test/cluster, test/clouds and test/terraform
	withRealNodes // and the real kOps: test/e2e
)

// IsTestedWithKops reports whether Muster's tests run the real kOps on the problem's cloud. Only on AWS do they with Terraform.
func (p Problem) IsTestedWithKops() bool {
	return p.Cloud == cluster.AWS || p.Via == Kops
}

// DescribeTesting returns a sentence that says how far Muster is tested with a cluster and a plan like these.
func (p Problem) DescribeTesting() string {
	tier, lacking := p.tierOfCloud(), []string(nil)
	for _, t := range p.rareTraits() {
		if t.tier == notTested {
			lacking = append(lacking, t.name)
		} else {
			tier = min(tier, t.tier)
		}
	}
	text := "Tested on an emulation of this cloud, with " + map[testTier]string{
		withFakeKops: "a fake kOps and fake nodes", withFakeNodes: "the real kOps and fake nodes", withRealNodes: "the real kOps and real nodes",
	}[tier]
	if len(lacking) > 0 {
		text += ", but not with " + strings.Join(lacking, " or ")
	}
	return text + "."
}

func (p *Problem) tierOfCloud() testTier {
	switch {
	case p.Cloud == cluster.AWS, p.Via == Kops && (p.Cloud == cluster.Hetzner || p.Cloud == cluster.OpenStack && !p.ClientsUseNodes):
		return withRealNodes
	case p.IsTestedWithKops():
		return withFakeNodes
	}
	return withFakeKops
}

// A trait is something of a cluster or a plan that most tests lack.
type trait struct {
	name string
	tier testTier
}

// rareTraits returns what the problem has, and the scenarios with real nodes on its cloud lack.
func (p *Problem) rareTraits() (all []trait) {
	add := func(has bool, name string, tier testTier) {
		if has {
			all = append(all, trait{name, tier})
		}
	}
	switch onAWS := p.Cloud == cluster.AWS; {
	case p.Networking == "", p.Networking == "cilium", p.Networking == "kubenet" && onAWS:
	case p.Networking == "calico" && onAWS:
		add(true, "Calico", withFakeNodes)
	default:
		add(true, "the networking provider "+p.Networking, notTested)
	}
	add(p.InternalBalancer && p.Cloud == cluster.AWS, "an internal load balancer", withFakeNodes)
	add(p.addsFirstBalancer() && p.Endpoints == Balancer && p.Cloud == cluster.AWS, "--create-balancer", notTested)
	switch {
	case !p.hasClassic():
	case p.Via == Terraform:
		add(true, "a Classic Load Balancer", notTested)
	case p.IsDirect():
		add(true, "a Classic Load Balancer and kOps "+p.Release().String(), notTested)
	default:
		add(!p.ReplacesClassic(), "a leftover Classic Load Balancer", withFakeNodes)
	}
	return all
}
