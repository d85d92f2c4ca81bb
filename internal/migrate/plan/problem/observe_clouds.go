package problem

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// storedClass returns how a group's next worker finds the API on a cloud without launch templates, by the node
// configuration that kOps last wrote for it.
func (w *observer) storedClass(group string) (c plan.Class, known bool) {
	served, known := w.stored.Served[group]
	switch {
	case !known || kops.On(w.p.Cloud).HasTemplates:
		return 0, false
	case w.stored.Rendered[group] && w.spec.AddressesForWorkers():
		return plan.None, true
	case w.stored.Rendered[group]:
		return plan.Unresolved, true
	case served && w.spec.API.LoadBalancer != nil:
		return plan.Hybrid, true
	}
	return plan.Gossip, true
}

// alwaysLaunchedWithAddresses reports whether every worker has the load balancer's addresses, whichever kOps version
// created it.
func alwaysLaunchedWithAddresses(c *cluster.Cluster) bool {
	return kops.On(c.Cloud).WorkersHadAddresses && c.API.LoadBalancer != nil
}

// withControlPlaneAddresses models the control plane's addresses as a load balancer, on clouds where kOps gives workers
// those. It does so once the spec has a load balancer or DNS mode None.
func (p builder) withControlPlaneAddresses(c *cluster.Cluster, s plan.State) plan.State {
	if p.UpdatesAllRoles() && kops.On(p.Cloud).DirectConfigServer && p.Endpoints == plan.Balancer {
		given := c.API.LoadBalancer != nil || s.SpecDNSNone
		s.StableControlPlaneIPs, s.NLBExists, s.NLBServesAPI, s.NLBServesKopsController = true, given, given, given
	}
	return s
}

// machineBlockers returns what about the machines makes a plan unsafe or incomplete.
func (w *observer) machineBlockers() (all []string) {
	all = slices.Concat(w.stoppedBlockers(), w.suspendedBlockers())
	if !w.p.UpdatesAllRoles() || w.p.IsGoal(w.state) {
		return all
	}
	if why := SurplusBlocker(w.spec, w.o, w.p.shell); why != "" {
		all = append(all, why)
	}
	if w.p.To == cluster.None && w.state.NoneWouldCutOffWorkers() {
		all = append(all, fmt.Sprintf("the spec has DNS mode None while workers may need gossip, and on %s the next update would cut them off; set it back: %s; then plan again",
			w.p.Cloud, w.p.shell.Kops("edit cluster").Add("--set spec.topology.dns.type=Private")))
	}
	if lb, ok := w.o.APIBalancer(); ok && w.p.Cloud == cluster.GCE && w.p.To != cluster.Gossip {
		if _, listens := lb.Listener(kops.ControllerPort); !listens {
			all = append(all, "new workers cannot reach kops-controller through the load balancer; "+w.p.ExposeAdvice())
		}
	}
	if !slices.ContainsFunc(w.o.Groups, cloud.Group.ServesHealthz) {
		all = append(all, w.p.healthzBlockers()...)
	}
	return all
}

// stoppedBlockers names the stopped, outdated machines that no roll would replace, because their group's running
// machines are up to date. On AWS the group replaces them.
func (w *observer) stoppedBlockers() (all []string) {
	if !kops.On(w.p.Cloud).UpdatesAllRoles || w.p.To == cluster.Gossip || !cluster.IsGossipName(w.p.Cluster) {
		return nil
	}
	for _, g := range w.o.Groups {
		outdated := func(i cloud.Instance) bool { return !bootsLikeTemplate(i, g.Template) }
		if g.Role == cluster.RoleBastion || slices.ContainsFunc(g.Living(), outdated) {
			continue
		}
		for _, i := range g.Existing() {
			if outdated(i) {
				all = append(all, fmt.Sprintf("the outdated machine %s (%s) of %s is stopped, and would start with its old configuration; start it or delete it, and plan again", i.ID, i.Name, g.Name))
			}
		}
	}
	return all
}

// SurplusBlocker names a group that has more machines than kOps keeps, and what to do; empty if none has. kOps creates
// minSize machines. It deletes others undrained on Scaleway (v1.36.2:upup/pkg/fi/cloudup/scalewaytasks/instance.go:288)
// and Azure (azuretasks/vmscaleset.go:361), fails on DigitalOcean (dotasks/droplet.go:149), and elsewhere does not
// replace them (hetznertasks/servergroup.go:133).
func SurplusBlocker(c *cluster.Cluster, o *cloud.Observation, t shell.Target) string {
	if !kops.On(c.Cloud).UpdatesAfterDelete {
		return ""
	}
	for _, g := range o.Groups {
		at := slices.IndexFunc(c.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
		if n := len(g.Existing()); at >= 0 && n > c.Groups[at].MinSize {
			return fmt.Sprintf("%s has %s, and on %s kOps keeps only its minSize of %d; stop the autoscaler, and keep them all: %s; then plan again",
				g.Name, humanize.Count(n, "machine"), c.Cloud, c.Groups[at].MinSize, t.Kops("edit instancegroup %s", g.Name).Add("--set spec.minSize=%s --set spec.maxSize=%s", n, n))
		}
	}
	return ""
}

// suspendedBlockers names the instance groups that would not replace an instance, in a cluster whose launch templates are all
// migrated already. Before that they are a blocker of the audit, MU713. An empty group has nothing to replace.
func (w *observer) suspendedBlockers() (all []string) {
	if s := w.state; !s.SpecDNSNone || !s.ControlPlaneTemplateNoGossip || (s.RunningWorkers | s.WorkerTemplates).Has(plan.Gossip) || w.p.IsGoal(s) {
		return nil
	}
	for _, g := range w.o.Groups {
		if err := g.CheckReplaces(w.p.shell); err != nil && roleOf(w.spec, g) != cluster.RoleBastion && g.Desired+len(g.Living()) > 0 {
			all = append(all, err.Error())
		}
	}
	return all
}
