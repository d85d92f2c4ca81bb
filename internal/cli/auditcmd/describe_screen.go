package auditcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// printDescription prints a description as text. Only the table of counts has column headings: sentences go into the last
// column of a section, which can be folded without ending up below another column.
func printDescription(s console.Streams, d *describe.Description) error {
	page := newPage(s)
	page.linef("%s   %s   kOps %s   %s", d.Name, audit.ModeName(cluster.DNSMode(d.DNSMode)), d.KopsVersion, d.Cloud)
	page.linef("DNS mode determined by: %s", d.DecidedBy)
	if d.Deadline != "" {
		page.linef("Deprecated: %s.", d.Deadline)
	}
	page.linef("")
	if err := page.print(); err != nil {
		return err
	}
	s.Table([]string{"INSTANCE GROUP", "ROLE", "NODES", "UP TO DATE", "OUTDATED", "UNKNOWN"}, instanceCountRows(d.Groups))
	page.section("HOW A NEW NODE FINDS THE API", apiDiscoveryRows(d.Groups))
	addLoadBalancerSections(page, d)
	page.section("PERMISSIONS", iamPermissionRows(d.Permissions))
	page.section("ATTENTION", bulletRows(d.Attention))
	page.section("UNKNOWN", bulletRows(lists.Map(d.Unknown, cloud.Gap.String)))
	page.section("API CALLS   "+humanize.Thousands(len(d.Calls)), cloudAPICallRows(d.Calls))
	return page.print()
}

func instanceCountRows(groups []describe.Group) (rows [][]string) {
	for _, g := range groups {
		nodes := humanize.Thousands(g.Instances) + "/" + humanize.Thousands(g.Desired)
		if g.Detached > 0 {
			nodes += " (" + humanize.Thousands(g.Detached) + " detached)"
		}
		outdated := humanize.Thousands(g.Generations.Old)
		if len(g.OldPaths) > 0 {
			outdated += " (" + strings.Join(g.OldPaths, ", ") + ")"
		}
		rows = append(rows, []string{g.Name, roleOrUnknown(g.Role), nodes, humanize.Thousands(g.Generations.New), outdated, humanize.Thousands(g.Generations.Unknown)})
	}
	return rows
}

func apiDiscoveryRows(groups []describe.Group) [][]string {
	return lists.Map(groups, func(g describe.Group) []string { return []string{g.Name, string(g.BootPath), g.Leads} })
}

func addLoadBalancerSections(page *page, d *describe.Description) {
	unreadable := slices.ContainsFunc(d.Unknown, func(g cloud.Gap) bool { return g.What == cloud.GapLoadBalancers || g.What == "cloud" })
	switch {
	case len(d.LoadBalancers) > 0:
	case unreadable:
		page.linef("\nLOAD BALANCER   unknown")
	default:
		page.linef("\nLOAD BALANCER   none")
	}
	for _, lb := range d.LoadBalancers {
		heading := strings.TrimSpace(fmt.Sprintf("LOAD BALANCER   %s   %s, %s   %s", lb.Name, lb.Class, lb.Scheme, strings.Join(lb.Addresses, " ")))
		page.section(heading, listenerRows(lb))
	}
}

func listenerRows(lb describe.LoadBalancer) (rows [][]string) {
	if lb.Aside {
		return [][]string{{"targets the control plane, but is not the API load balancer of kOps, so kOps gives its addresses to no node"}}
	}
	for _, l := range lb.Listeners {
		health := "health unknown"
		if l.Targets >= 0 {
			health = fmt.Sprintf("%d/%d healthy", l.Healthy, l.Targets)
		}
		if l.Check != "" {
			health += " (health check: " + l.Check + ")"
		}
		rows = append(rows, []string{strconv.Itoa(l.Port), l.What, health})
	}
	for _, required := range []describe.Listener{{Port: 443, What: "API"}, {Port: kops.ControllerPort, What: "kops-controller"}} {
		if !slices.ContainsFunc(lb.Listeners, func(l describe.Listener) bool { return l.What == required.What }) {
			rows = append(rows, []string{strconv.Itoa(required.Port), required.What, "no listener"})
		}
	}
	return rows
}

var breadthText = map[string]string{"narrow": "least privilege", "broad": "more than needed", "unknown": "unknown"}

func iamPermissionRows(all []describe.Permission) (rows [][]string) {
	for _, p := range all {
		rows = append(rows, []string{p.Role, lists.Join(p.Roles, roleOrUnknown), breadthText[p.Breadth] + ": " + p.Line})
	}
	return rows
}

func cloudAPICallRows(calls []cloud.Call) (rows [][]string) {
	for _, c := range calls {
		text := fmt.Sprintf("%s, %s; needs %s", c.Resource, humanize.Duration(c.Took), c.Permission)
		if c.Err != "" {
			text += "; failed: " + c.Err
		}
		rows = append(rows, []string{c.Action, strings.TrimPrefix(text, ", ")})
	}
	return rows
}

func roleOrUnknown(r cluster.Role) string { return cmp.Or(string(r), "unknown") }
