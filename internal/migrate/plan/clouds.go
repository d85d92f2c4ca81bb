package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// WhyManual returns why muster reconcile cannot run plans for the problem on its cloud, and what to do instead. It
// returns "" if it can.
func (p Problem) WhyManual() string {
	on, why := kops.On(p.Cloud), ""
	switch {
	case p.UpdatesAllRoles() && p.Endpoints == Addresses:
		why = "Muster cannot set up floating IPs on this cloud, or read which addresses a worker has"
	case p.Cloud == cluster.AWS && p.Via == Kops && p.Endpoints == Addresses && !p.ManagesFloatingIPs():
		why = "Muster sets up floating IPs only for a cluster without a load balancer (leave out --endpoints list to use the load balancer)"
	case p.Via == Terraform && !on.HasTemplates:
		why = "this cloud has no launch templates that Muster could check"
	}
	if why == "" {
		return ""
	}
	return fmt.Sprintf("muster reconcile cannot run this plan on %s: %s; "+
		"run the steps yourself, in order: muster plan --explain STEP shows the commands, and %s shows the result", p.Cloud, why, p.shell().Muster("describe cluster"))
}

// BalancerField returns the spec settings that create a load balancer that workers can use.
func (p *Problem) BalancerField() string {
	const class = "spec.api.loadBalancer.class: Network"
	kind := "spec.api.loadBalancer.type: " + string(cmp.Or(p.BalancerType, cluster.LoadBalancerPublic))
	switch {
	case p.Cloud != cluster.AWS && p.Cloud != "": // OpenStack needs no Octavia for it (v1.36.2:pkg/model/openstackmodel/servergroup.go:137)
		return kind
	case p.BalancerType == "":
		return class
	}
	return kind + " and " + class
}

// UpdatesAllRoles reports whether each update renders the groups of every role.
func (p *Problem) UpdatesAllRoles() bool { return p.Via == Kops && kops.On(p.Cloud).UpdatesAllRoles }

// keepsVersions reports whether an update leaves launch template versions that the plan deletes. GCE keeps its instance templates too,
// but they have no credentials, and a rollback makes new ones.
func (p *Problem) keepsVersions() bool { return p.Via == Lab || !kops.On(p.Cloud).UpdatesAllRoles }

// specApplied is a precondition on clouds where kOps updates the cluster whenever it creates a machine.
var specApplied = condition{"kOps has applied the current spec", func(_ *Problem, s State) bool {
	return !s.SpecEditedByOthers && s.ControlPlaneTemplateNoGossip == s.SpecDNSNone && s.WorkerTemplates.Len() == 1 && s.WorkerTemplates.hasAny(None, List) == s.SpecDNSNone
}}

// noGossipWorkersAtNone applies even if the cluster is already broken: the update to None removes what gossip needs
// from all workers at once.
var noGossipWorkersAtNone = condition{"no worker needs gossip when None is applied", func(_ *Problem, s State) bool {
	return !s.NoneWouldCutOffWorkers()
}}

// NoneWouldCutOffWorkers reports whether the next update applies DNS mode None while a worker needs gossip.
func (s State) NoneWouldCutOffWorkers() bool {
	return s.SpecDNSNone && !s.ControlPlaneTemplateNoGossip && s.hasGossipWorkers()
}

// assumeOutdatedNeedGossip is the first phase of an update on OpenStack, which hides user data. An outdated worker may
// be hybrid already, but no observation after the update can tell, so it cannot count as a canary.
var assumeOutdatedNeedGossip = newPhase("the running workers are outdated, and Muster assumes that they need gossip", func(_ *Problem, s *State) {
	if s.WorkerTemplates == ClassSet(Gossip) && s.RunningWorkers.Has(Gossip) {
		s.RunningWorkers &^= ClassSet(Hybrid)
	}
})

// withAllRoleUpdates adapts the steps to clouds where an update cannot be limited to one role.
func (p *Problem) withAllRoleUpdates(steps []Step) []Step {
	deleteInstance := p.shell().Kops("delete instance NODE").Add("--surge=false --yes").String()
	for i := range steps {
		switch t := &steps[i]; {
		case t.ID.CreatesLoadBalancer():
			t.phases = append(t.phases, p.addKopsControllerListenerStep().phases...)
		case t.byHand != nil:
			t.how = slices.Concat(t.how, []string{"to do that yourself:"}, t.byHand(Workspace{}.withPlaceholders(p)).Lines())
		case t.ID.Updates() != "":
			t.updates = []Update{{}}
			t.Title, t.Why = "update the configuration of all instance groups", "on this cloud, kOps cannot update only the workers or the control plane; no node is replaced"
			t.preconditions = append(p.updateWorkerTemplatesStep().preconditions, noGossipWorkersAtNone)
			t.phases = p.updateControlPlaneTemplatesStep().phases
			if p.Cloud == cluster.OpenStack {
				t.phases = slices.Insert(t.phases, 0, assumeOutdatedNeedGossip)
			}
		case t.ID.Restores() != "":
			t.updates = []Update{{Downgrade: true}}
			t.Title = "restore the configuration of all instance groups with your previous kOps"
			t.phases = p.restoreWorkerTemplatesStep().phases
		case t.ID.Replaces() != "":
			t.how = []string{"for each outdated NODE, once the previous replacement is Ready: " + deleteInstance}
			if t.ID.IsCanary() {
				t.how = []string{p.canaryHint(), deleteInstance}
			}
			if kops.On(p.Cloud).UpdatesAfterDelete {
				t.preconditions = append(t.preconditions, specApplied)
			}
		}
	}
	return steps
}

// withKnownWorkers adds to an observed state what the plan knows about outdated workers on OpenStack. Their user data
// is hidden, so they are assumed to need gossip, unless no worker did when the plan was made.
func (p *Problem) withKnownWorkers(s State) State {
	if p.Cloud == cluster.OpenStack && p.UpdatesAllRoles() && !p.restoreTarget().hasGossipWorkers() && s.RunningWorkers.Has(Gossip) && !s.WorkerTemplates.Has(Gossip) {
		s.RunningWorkers, s.WorkersCanListInstances = s.RunningWorkers&^ClassSet(Gossip)|p.firstStartState().RunningWorkers, false
	}
	return s
}
