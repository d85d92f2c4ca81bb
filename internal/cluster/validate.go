package cluster

import (
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// validate returns the problems of the cluster as a whole, most basic first. Single fields are checked where they are
// read. where formats line for a message about the line from.
func (c *Cluster) validate(where func(line, from int) string) []lineError {
	var problems []lineError
	add := func(line int, format string, args ...any) {
		problems = append(problems, lineError{line: line, msg: fmt.Sprintf(format, args...)})
	}
	switch {
	case len(c.Groups) == 0:
		add(c.Line, `cluster %q has no instance groups; add what "%s" prints`, humanize.Short(c.Name), shell.Target{Name: c.Name}.Kops("get instancegroups").Add("-o yaml"))
		return problems
	case len(c.GroupsOf(RoleControlPlane)) == 0:
		add(c.Line, "cluster %q has no instance group with role ControlPlane; add its control-plane instance groups", humanize.Short(c.Name))
	}
	if len(c.GroupsOf(RoleNode)) == 0 {
		add(c.Line, "cluster %q has no instance group with role Node; add its worker instance groups", humanize.Short(c.Name))
	}
	if c.Cloud != AWS {
		for _, list := range c.API.AccessLists {
			add(c.Line, "spec.kubernetesApiAccess names the prefix list %q, which only AWS has; use CIDRs instead", humanize.Short(list))
		}
	}
	subnets := map[string]int{}
	for _, s := range c.Subnets {
		if first, ok := subnets[s.Name]; ok {
			add(s.Line, "subnet %q is defined twice, first %s; rename or remove one", humanize.Short(s.Name), where(first, s.Line))
			continue
		}
		subnets[s.Name] = s.Line
	}
	has := c.describeSubnetNames()
	groups := map[string]int{}
	for _, g := range c.Groups {
		if first, ok := groups[g.Name]; ok {
			add(g.Line, "instance group %q is defined twice, first %s; rename or remove one", humanize.Short(g.Name), where(first, g.Line))
			continue
		}
		groups[g.Name] = g.Line
		for _, name := range g.Subnets {
			if _, ok := subnets[name]; !ok {
				add(g.Line, "instance group %q is in subnet %q, which spec.subnets does not have; it has %s",
					humanize.Short(g.Name), humanize.Short(name), has)
			}
		}
	}
	return problems
}

func (c *Cluster) describeSubnetNames() string {
	if len(c.Subnets) == 0 {
		return "none"
	}
	return humanize.Short(lists.Join(c.Subnets, func(s Subnet) string { return s.Name }))
}
