package rehearse

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// Each simulated worker costs two processes and is replaced by itself, so time and memory follow these numbers of workers.
const (
	// maxUnscaled is the largest cluster that is rehearsed at its own size.
	maxUnscaled = 12
	// fullGroup has a canary, a worker that is replaced after it, and one that is untouched meanwhile.
	fullGroup = 3
	// smallGroup has a canary and a worker that is replaced after it.
	smallGroup = 2
	// minScaled is more than a full group, so that a cluster of several groups is rehearsed with several.
	minScaled = fullGroup + 1
)

// ScaleDown returns the rehearsal with a few workers of a few instance groups, and what it left out; nil for a small cluster,
// which stays as it is. Every trait that some group has is kept. So are the control plane, whose size decides what a fault
// costs, the plan and the audit.
func (c Config) ScaleDown() (Config, *evidence.Scale) {
	launchedWith := c.launchedWith()
	groups := slices.DeleteFunc(c.Cluster.GroupsOf(cluster.RoleNode), func(g cluster.Group) bool { return g.Size() == 0 })
	scale := &evidence.Scale{LeftOut: []string{}}
	for i, g := range groups {
		groups[i].MinSize = max(g.Size(), len(launchedWith[g.Name]))
		scale.Workers += groups[i].Size()
	}
	if scale.Workers <= maxUnscaled {
		return c, nil
	}
	sizes := c.sampleGroups(groups, launchedWith)
	spec := *c.Cluster
	spec.Groups = slices.DeleteFunc(slices.Clone(spec.Groups), func(g cluster.Group) bool { return g.Role == cluster.RoleNode })
	for _, g := range groups {
		size, kept := sizes[g.Name]
		if !kept {
			scale.LeftOut = append(scale.LeftOut, g.Name)
			continue
		}
		scale.Groups = append(scale.Groups, evidence.ScaledGroup{Name: g.Name, Workers: g.Size(), Simulated: size})
		g.MinSize, g.MaxSize = size, size
		spec.Groups = append(spec.Groups, g)
	}
	if scale.Simulated() == scale.Workers {
		return c, nil
	}
	c.Cluster = &spec
	return c, scale
}

// sampleGroups picks the instance groups to simulate, preferring larger ones, and returns their worker counts by name.
func (c Config) sampleGroups(groups []cluster.Group, launchedWith map[string][]lab.Template) map[string]int {
	groups = slices.SortedStableFunc(slices.Values(groups), func(a, b cluster.Group) int { return cmp.Compare(b.Size(), a.Size()) })
	sizes, workers := make(map[string]int), 0
	keep := func(g cluster.Group) {
		size := fullGroup
		if workers >= minScaled {
			size = smallGroup
		}
		sizes[g.Name] = max(min(size, g.Size()), len(launchedWith[g.Name]))
		workers += sizes[g.Name]
	}
	covered := make(map[string]bool)
	for _, g := range groups {
		before := len(covered)
		for _, trait := range c.groupTraits(g, launchedWith[g.Name]) {
			covered[trait] = true
		}
		if len(covered) > before {
			keep(g)
		}
	}
	for _, g := range groups {
		if workers < minScaled && sizes[g.Name] == 0 {
			keep(g)
		}
	}
	return sizes
}

// groupTraits returns what can make a group's migration differ from another's: how its workers were launched and how the next one
// is, the audit's verdicts, and what the plan treats specially. Machine type, zone and size make no difference.
func (c Config) groupTraits(g cluster.Group, launchedWith []lab.Template) []string {
	audited := c.auditedGroup(g.Name)
	traits := []string{
		fmt.Sprintln("launch", launchedWith, c.nextTemplate(g.Name)),
		fmt.Sprintln("join", audited.Path, audited.Joinable, audited.BrokenLink),
		fmt.Sprintln("Karpenter", g.Karpenter),
		fmt.Sprintln("own IAM role", g.Profile != ""),
		fmt.Sprintln("boothook", slices.Contains(c.Plan.Problem.PreserveHosts, g.Name)),
	}
	for _, r := range audited.Reboots {
		traits = append(traits, fmt.Sprintln("reboot", r.Path, r.Joinable, r.BrokenLink))
	}
	return traits
}
