package tested

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A Cluster has what tells one tested migration from another. Each field is a column of results.tsv, and is empty if it is unknown or
// does not apply.
type Cluster struct {
	Cloud    string
	Executor string
	// Commands is "printed" if the operator runs the steps' commands, and Muster only waits for their results.
	Commands string
	// FirstKops is the release that has last updated the cluster, and LastKops is the one that migrates it.
	FirstKops, LastKops string
	// Kubernetes is the minor version, such as 1.31.
	Kubernetes string
	// ControlPlane is "one" or "several", for the number of its nodes.
	ControlPlane string
	// Workers is the number of workers, and AtOnce is how many of them may be replaced at the same time.
	Workers, AtOnce string
	// Karpenter is "yes" if it manages an instance group.
	Karpenter string
	// Networking names the networking provider, such as cilium. A test has one only if the real provider ran in it.
	Networking string
	// Balancer is "internal" if the API's load balancer is.
	Balancer string
	// Boothook is the step that adds a boothook. It depends on the nodes' image, and has no effect on the order of the other steps.
	Boothook string
	// Steps are the IDs of the other steps, in their order and separated by spaces.
	Steps string
}

// ClusterOf returns the cluster that a plan migrates. With operatorApplies, Muster only prints the commands of the steps.
func ClusterOf(pl plan.Plan, operatorApplies bool) Cluster {
	p := pl.Problem
	c := Cluster{
		Cloud: string(p.Cloud), Executor: string(p.Via), LastKops: p.Release().String(), Kubernetes: p.Kubernetes,
		Networking: cmp.Or(p.VPCPodNetwork, p.Networking),
	}

	atOnce := p.MaxAway
	if operatorApplies {
		c.Commands, atOnce = "printed", p.MaxWorkersAway()
	}
	workers := p.SizeOf(cluster.RoleNode)
	c.Workers, c.AtOnce = strconv.Itoa(workers), strconv.Itoa(min(atOnce, workers))

	c.ControlPlane = "several"
	if p.SizeOf(cluster.RoleControlPlane) == 1 {
		c.ControlPlane = "one"
	}

	if first, err := kops.ParseAnyRelease(p.PreviousKops); err == nil {
		c.FirstKops = first.String()
	}
	if p.Karpenter {
		c.Karpenter = "yes"
	}
	if p.InternalBalancer {
		c.Balancer = "internal"
	}

	var steps []string
	for _, id := range plan.IDs(pl.Steps) {
		if id.SpecEdit().Part == plan.SpecBoothook {
			c.Boothook = string(id)
		} else {
			steps = append(steps, string(id))
		}
	}
	c.Steps = strings.Join(steps, " ")

	return c
}

// resembles reports whether two clusters are migrated with the same steps.
func (c Cluster) resembles(other Cluster) bool {
	return c.Cloud == other.Cloud && c.Executor == other.Executor && c.Steps == other.Steps
}
