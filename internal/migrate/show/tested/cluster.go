package tested

import (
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
	// FirstKops is the release that has last updated the cluster, and LastKops is the one that migrates it.
	FirstKops, LastKops string
	// ControlPlane is "one" or "several", for the number of its nodes.
	ControlPlane string
	// Networking is the key of spec.networking, such as cilium.
	Networking string
	// Balancer is "internal" if the API's load balancer is.
	Balancer string
	// Boothook is the step that adds a boothook. It depends on the nodes' image, and has no effect on the order of the other steps.
	Boothook string
	// Steps are the IDs of the other steps, in their order and separated by spaces.
	Steps string
}

// ClusterOf returns the cluster that a plan migrates.
func ClusterOf(pl plan.Plan) Cluster {
	p := pl.Problem
	c := Cluster{Cloud: string(p.Cloud), Executor: string(p.Via), LastKops: p.Release().String(), Networking: p.Networking}
	if first, err := kops.ParseAnyRelease(p.PreviousKops); err == nil {
		c.FirstKops = first.String()
	}
	if p.InternalBalancer {
		c.Balancer = "internal"
	}
	controlPlaneNodes := 0
	for _, g := range p.Groups {
		if g.Role == cluster.RoleControlPlane {
			controlPlaneNodes += g.Size()
		}
	}
	if c.ControlPlane = "several"; controlPlaneNodes == 1 {
		c.ControlPlane = "one"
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

// resembles reports whether two clusters are migrated in the same way.
func (c Cluster) resembles(other Cluster) bool {
	return c.Cloud == other.Cloud && c.Executor == other.Executor && c.Steps == other.Steps
}

// traits returns a phrase for each way in which clusters that resemble each other can differ.
func (c Cluster) traits() (all []string) {
	add := func(has bool, phrase string) {
		if has {
			all = append(all, phrase)
		}
	}
	add(c.FirstKops != "", "kOps "+c.FirstKops)
	add(c.FirstKops == "", "an unknown kOps version")
	add(true, "a migration to kOps "+c.LastKops)
	add(c.ControlPlane == "one", "one control-plane node")
	add(c.ControlPlane != "one", "several control-plane nodes")
	add(c.Networking != "", "the networking provider "+c.Networking)
	add(c.Balancer != "", "an internal load balancer")
	add(c.Boothook != "", "the step "+c.Boothook)
	return all
}
