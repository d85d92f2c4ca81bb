package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// steps returns every step that the problem's executor can take, in the order in
// which the search tries steps of equal cost.
func (p *Problem) steps() []Step {
	all := []Step{p.setTopology(), p.unsetTopology()}
	if p.Endpoints == Addresses {
		if p.Via != Lab && p.hasClassic() {
			all = append(all, p.makeBalancer()) // for people
		}
		all = append(all, p.holdAddresses(), p.serve(), p.addAgent(), p.removeAgent(), p.prove())
	} else {
		all = append(all, p.makeBalancer(), p.expose(), p.prove())
	}
	all = append(all, p.temporarySteps()...)
	all = append(all,
		p.updateWorkers(), p.canary(), p.rollWorkers(),
		p.updateControlPlane(), p.rollControlPlane(),
		p.restoreWorkers(), p.restoreControlPlane())
	if p.Via == Kops {
		all = append(all, p.updateWorkersHeld())
	}
	if p.wholeUpdates() {
		all = p.withWholeUpdates(all)
	}
	all = p.withHostsSteps(all)
	return append(all, p.removeController(), p.narrow(), p.closePorts(), p.dropClassic(), p.scrub())
}

// forwardSteps returns the steps that a plan for the problem may consist of; a detour
// through the prior configuration is never cheaper.
func (p *Problem) forwardSteps() []Step {
	var never []string
	switch p.To {
	case cluster.None:
		never = []string{StepUnsetNone, StepRemoveAgent, StepRestoreWorkers, StepRestoreControlPlane}
	case cluster.Hybrid:
		never = []string{StepSetNone, StepRemoveAgent, StepRestoreWorkers, StepRestoreControlPlane, StepScrub, StepClosePorts, StepRemoveDNSController, StepKeepDNSController}
	default:
		return p.rollbackSteps()
	}
	never = append(never, StepUnpreserveHosts, StepPublish, StepReleaseDNSController)
	return slices.DeleteFunc(p.steps(), func(t Step) bool { return slices.Contains(never, t.ID) })
}

// hasClassic reports whether there may be a classic load balancer when the plan
// begins.
func (p *Problem) hasClassic() bool {
	return slices.ContainsFunc(p.Starts, func(s Start) bool { return s.State.Classic })
}

func (p *Problem) makeBalancer() Step {
	why := "without gossip, workers need an API address that stays the same when control-plane nodes are replaced"
	if p.Endpoints == Addresses {
		why = "kOps refuses None with a Classic Load Balancer, and kubectl and CI need a load balancer"
	}
	t := Step{
		ID:    StepMakeBalancer,
		Title: "create " + p.newLoadBalancer() + " for the API",
		Why:   why,
		Cost:  Cost{Risk: 4, Minutes: 6},
		needs: []need{{"the plan may create a load balancer, and there is none for workers yet", func(p *Problem, s State) bool { return p.CreateBalancer && !s.Network }}},
		phases: []change{
			set("the load balancer exists, but has no targets yet", func(_ *Problem, s *State) { s.Network = true }),
			set("the API answers through the load balancer", func(_ *Problem, s *State) { s.API = true }),
		},
	}
	if p.Via == Kops && p.hasClassic() {
		t.Hold = true
		t.Outage = p.classicDowntime().Description
		t.phases = slices.Insert(t.phases, 0, set("kOps deregisters all instances from the Classic Load Balancer", func(_ *Problem, s *State) { s.Emptied = s.Classic }))
	}
	return t
}

func (p *Problem) expose() Step {
	return Step{
		ID:     StepExpose,
		Title:  "add port 3988 to the " + p.loadBalancer(),
		Why:    "without gossip, a new worker gets its configuration from kops-controller on this port",
		Cost:   Cost{Risk: 2, Minutes: 4},
		needs:  []need{{"the API answers through the " + p.loadBalancer(), func(_ *Problem, s State) bool { return s.Network && s.API }}},
		phases: []change{set("kops-controller answers through the load balancer", func(_ *Problem, s *State) { s.Config = true })},
	}
}

func (p *Problem) holdAddresses() Step {
	return Step{
		ID:     StepHoldAddresses,
		Title:  "reserve floating IPs for the control plane",
		Why:    "workers need API addresses that stay the same when control-plane nodes are replaced",
		Cost:   Cost{Risk: 3, Minutes: 5},
		phases: []change{set("a new control-plane node takes over the address of the node that it replaces", func(_ *Problem, s *State) { s.Held = true })},
	}
}

func (p *Problem) serve() Step {
	title, why := "start muster-peer on the control-plane nodes", "muster-agent on the workers gets the current API addresses from muster-peer"
	if p.HoldsAddresses() {
		title, why = "assign the floating IPs to the control-plane nodes", "a temporary DaemonSet assigns them to the running nodes, so no node is replaced"
	}
	return Step{
		ID:     StepServe,
		Title:  title,
		Why:    why,
		Cost:   Cost{Risk: 2, Minutes: 3},
		needs:  []need{allUp},
		phases: []change{set("each control-plane node answers at its address", func(_ *Problem, s *State) { s.Serves = true })},
	}
}

func (p *Problem) addAgent() Step {
	groups := "the workers' instance groups"
	if p.HoldsAddresses() {
		groups = "the instance groups" // the control plane's too, for its floating IPs
	}
	return Step{
		ID:     StepAddAgent,
		Title:  "add muster-agent to " + groups,
		Why:    "muster-agent keeps the control plane's addresses in the hosts file of new workers",
		Undo:   StepRemoveAgent,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{specUnchanged, proven, installable},
		phases: []change{set("the instance groups' specs include muster-agent", func(_ *Problem, s *State) { s.Agent = true })},
	}
}

func (p *Problem) removeAgent() Step {
	return Step{
		ID:     StepRemoveAgent,
		Title:  "remove muster-agent from the instance groups",
		Why:    "the previous launch templates do not have it; running nodes keep it until they are replaced",
		Undo:   StepAddAgent,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{specUnchanged},
		phases: []change{set("the instance groups' specs no longer include muster-agent", func(_ *Problem, s *State) { s.Agent = false })},
	}
}

func (p *Problem) prove() Step {
	t := Step{
		ID:    StepProve,
		Title: "test the " + p.loadBalancer() + " from workers",
		Why:   "confirms that workers can reach the API and kops-controller through the " + p.loadBalancer(),
		Cost:  Cost{Minutes: 1},
		needs: []need{{"the load balancer serves ports 443 and 3988", func(_ *Problem, s State) bool { return s.balancerServes() && s.Config }}},
	}
	if p.Endpoints == Addresses {
		t.Title, t.Why = "test the control plane's addresses from workers", "confirms that workers can reach the API at each of these addresses"
		t.needs = []need{{"the control plane answers at its floating IPs", func(_ *Problem, s State) bool { return s.Serves && s.Held }}}
	}
	t.phases = []change{set(proven.text, func(_ *Problem, s *State) { s.Proven = true })}
	return t
}

func (p *Problem) setTopology() Step {
	return Step{
		ID:     StepSetNone,
		Title:  "set spec.topology.dns.type to None",
		Why:    "changes only the spec, which has no effect until kOps applies it",
		Undo:   StepUnsetNone,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{specUnchanged, acceptsNone},
		phases: []change{set("the spec has DNS mode None", func(_ *Problem, s *State) { s.None = true })},
	}
}

func (p *Problem) unsetTopology() Step {
	return Step{
		ID:     StepUnsetNone,
		Title:  "set spec.topology.dns.type back to Private",
		Why:    "changes only the spec, which has no effect until kOps applies it",
		Undo:   StepSetNone,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{specUnchanged},
		phases: []change{set("the spec no longer has DNS mode None", func(_ *Problem, s *State) { s.None = false })},
	}
}

func (p *Problem) updateWorkers() Step {
	why := "new workers will reach the API without gossip; no node is replaced"
	if p.Via == Kops {
		why += "; kOps also updates the add-ons and IAM roles"
	}
	return Step{
		ID:     StepUpdateWorkers,
		Title:  "update the workers' launch templates",
		Why:    why,
		Cost:   Cost{Risk: 3, Minutes: 3},
		needs:  []need{specUnchanged, proven, rendered, controlPlaneLaunches},
		phases: append(p.sideEffects(), templates((*Problem).render)),
	}
}

// updateWorkersHeld is update-workers with kOps told to keep the role's policy. It
// is riskier than a policy of our own: it lasts only until somebody runs a plain
// update.
func (p *Problem) updateWorkersHeld() Step {
	t := p.updateWorkers()
	t.ID = StepUpdateWorkersHeld
	t.Title = "update the workers' launch templates, but no IAM policy"
	t.Why = "old workers keep the IAM permissions that gossip needs, unless someone runs a plain kops update cluster"
	t.Cost.Risk += 3
	t.phases = append(p.addOnEffects(), templates((*Problem).render))
	return t
}

func (p *Problem) canary() Step {
	minutes, _ := p.rollMinutes(allClasses)
	return Step{
		ID:    StepCanary,
		Title: "replace one worker per instance group",
		Why:   "these canaries show whether new workers join, before the other workers are replaced",
		Cost:  Cost{Minutes: minutes},
		phases: []change{{
			text: replaceWorkers().text,
			next: func(p *Problem, s State, out []State) []State {
				if s.Templates&^s.Live == 0 {
					return out
				}
				return replaceWorkers().next(p, s, out)
			},
		}},
	}
}

func (p *Problem) rollWorkers() Step {
	_, minutes := p.rollMinutes(allClasses)
	return Step{
		ID:     StepRollWorkers,
		Title:  "replace the other workers, " + p.pace(),
		Why:    "a worker keeps its old configuration until it is replaced",
		Cost:   Cost{Replaced: p.workers(), Risk: 1, Minutes: minutes},
		needs:  []need{allUp, canariesJoined},
		phases: []change{replaceWorkers()},
	}
}

func (p *Problem) updateControlPlane() Step {
	t := Step{
		ID:    StepUpdateControlPlane,
		Title: "update the control plane's launch templates",
		Why:   "new control-plane nodes will not use gossip; no node is replaced",
		Cost:  Cost{Risk: 3, Minutes: 3},
		needs: []need{specUnchanged, provenUnlessNone},
	}
	if p.To == cluster.Hybrid {
		t.Why = "the old launch templates need IAM permissions that kOps 1.36 removes; no node is replaced"
	}
	// The launch templates come first: kOps changes them and the role within seconds, and prunes add-ons only later.
	t.phases = append([]change{controlPlaneTemplates()}, p.sideEffects()...)
	return t
}

func (p *Problem) rollControlPlane() Step {
	n, dnsController := p.members(), notKept
	if p.Via == Terraform {
		dnsController = addOnsApplied
	}
	why := "a control-plane node keeps using gossip until it is replaced"
	if p.To != cluster.None {
		why = "a control-plane node keeps its old configuration until it is replaced"
	}
	return Step{
		ID:     StepRollControlPlane,
		Title:  p.replaceControlPlaneTitle(n),
		Why:    why,
		Hold:   true,
		Cost:   Cost{Replaced: n, Risk: 2, Minutes: minutesPerMember * n},
		needs:  []need{allUp, dnsController},
		phases: []change{replaceMembers(1)},
	}
}

// replaceControlPlaneTitle returns the title of a step that replaces n control-plane nodes.
func (p *Problem) replaceControlPlaneTitle(n int) string {
	switch {
	case p.members() == 1:
		return "replace the only control-plane node"
	case n == 1:
		return "replace 1 control-plane node"
	}
	return "replace " + humanize.Count(n, "control-plane node") + ", one at a time"
}

func (p *Problem) restoreWorkers() Step {
	return Step{
		ID:    StepRestoreWorkers,
		Title: "restore the workers' launch templates with your previous kOps",
		Why:   "new nodes will get their previous configuration; no node is replaced",
		Cost:  Cost{Risk: 4, Minutes: 3},
		needs: []need{specUnchanged, canRestore,
			{"the spec has its previous DNS mode and hooks", func(p *Problem, s State) bool { return s.None == p.prior().None && s.Agent == p.prior().Agent }}},
		phases: []change{
			set("the IAM roles have their previous permissions", func(p *Problem, s *State) {
				s.Lookup, s.ControlPlaneDenied = p.prior().Lookup, s.ControlPlaneOldNodeup && p.prior().ControlPlaneDenied
			}),
			set("dns-controller is deployed", func(p *Problem, s *State) { s.Controller, s.Pruning = p.prior().Controller, false }),
			set("the workers' launch templates are restored", func(p *Problem, s *State) { s.Templates = p.prior().Templates }),
		},
	}
}

func (p *Problem) restoreControlPlane() Step {
	t := p.restoreWorkers()
	t.ID = StepRestoreControlPlane
	t.Title = "restore the control plane's launch templates with your previous kOps"
	t.phases = append(t.phases[:2:2], set("the control plane's launch templates are restored", func(p *Problem, s *State) {
		s.Quiet, s.ControlPlaneOldNodeup, s.ControlPlaneDenied = p.prior().Quiet, p.prior().restoresOldNodeup(), false
	}))
	return t
}
