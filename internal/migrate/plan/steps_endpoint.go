package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps that give workers an API address without gossip, and test it.

func (p *Problem) createAPILoadBalancerStep() Step {
	why := "without gossip, workers need an API address that stays the same when control-plane nodes are replaced"
	if p.Endpoints == Addresses {
		why = "kOps refuses None with a Classic Load Balancer, and kubectl and CI need a load balancer"
	}
	t := Step{
		ID:    StepMakeBalancer,
		Title: "create " + p.loadBalancerNounWithArticle() + " for the API",
		Why:   why,
		Cost:  Cost{Risk: 4, Minutes: 6},
		preconditions: []condition{{"the plan may create a load balancer, and there is none for workers yet", func(p *Problem, s State) bool {
			return p.CreateBalancer && (!s.NLBExists || s.SpecHasClassic)
		}}},
		phases: []transition{
			newPhase("the load balancer exists, but has no targets yet", func(_ *Problem, s *State) { s.NLBExists = true }),
			newPhase("the API answers through the load balancer", func(_ *Problem, s *State) { s.NLBServesAPI = true }),
		},

		how: append(lists.Map(p.Caveats, func(c string) string { return "note: " + c }),
			"you: set "+p.BalancerField()+", then run with your current kOps, not "+p.Release().String()+": "+p.kopsUpdateLine(Update{})),
		terraform: func(w Workspace) shell.Script {
			edit := shell.Script{Notes: append(slices.Clone(p.Caveats), "First set "+p.BalancerField()+" with kops edit cluster or kops replace.")}
			return edit.Then(p.applyScript(w, StepMakeBalancer, false)).Then(p.attachScript(w))
		},
	}
	if p.ReplacesClassic() {
		return p.besideClassic(t)
	}
	return t
}

func (p *Problem) addKopsControllerListenerStep() Step {
	t := Step{
		ID:            StepExpose,
		Title:         "add port 3988 to the " + p.loadBalancerNoun(),
		Why:           "without gossip, a new worker gets its configuration from kops-controller on this port",
		Cost:          Cost{Risk: 2, Minutes: 4},
		preconditions: []condition{{"the API answers through the " + p.loadBalancerNoun(), func(_ *Problem, s State) bool { return s.NLBExists && s.NLBServesAPI }}},
		phases:        []transition{newPhase("kops-controller answers through the load balancer", func(_ *Problem, s *State) { s.NLBServesKopsController = true })},

		how: p.linesIfOnAWS(
			"elasticloadbalancing:ModifyLoadBalancerAttributes: enables cross-zone load balancing",
			"ec2:AuthorizeSecurityGroupIngress: all traffic from the workers to the NLB, and TCP 3988 from the NLB to the control plane",
			"elasticloadbalancing:CreateTargetGroup: port 3988, with the health check HTTPS /healthz, and kOps's name and tags",
			"autoscaling:AttachLoadBalancerTargetGroups: to each Auto Scaling group of the control plane",
			"elasticloadbalancing:CreateListener: TCP 3988; the same calls for port 4003 if Cilium uses etcd"),
		terraform: func(w Workspace) shell.Script { return p.applyScript(w, StepExpose, false).Then(p.attachScript(w)) },
	}
	if p.UpdatesAllRoles() {
		t.how = []string{"you: " + p.ExposeAdvice()}
	}
	return t
}

func unexposeStep(p *Problem) Step {
	return Step{
		ID:    StepUnexpose,
		Title: "remove port 3988 from the " + p.loadBalancerNoun(),
		Why:   "no worker uses it any more",
		Cost:  Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{{"no worker uses the " + p.loadBalancerNoun(), func(_ *Problem, s State) bool {
			return !(s.RunningWorkers | s.WorkerTemplates).hasAny(Hybrid, None)
		}}},
		phases: []transition{newPhase("the load balancer serves only the API", func(_ *Problem, s *State) { s.NLBServesKopsController, s.EndpointsVerified = false, false })},

		how: []string{
			"elasticloadbalancing:DeleteListener: TCP 3988, and 4003 if Cilium uses etcd",
			"autoscaling:DetachLoadBalancerTargetGroups and elasticloadbalancing:DeleteTargetGroup: their target groups",
			"ec2:RevokeSecurityGroupIngress: the rules that the run has added",
			"elasticloadbalancing:ModifyLoadBalancerAttributes: sets cross-zone load balancing as it was",
		},
	}
}

// ExposeAdvice says how the load balancer gets kops-controller's port outside AWS, where only kOps changes it. On GCE, the patches
// before those named leave it out (https://github.com/kubernetes/kops/pull/18307).
func (p *Problem) ExposeAdvice() string {
	return fmt.Sprintf("add port %d with your current release of kOps, at least 1.34.3 or 1.35.1: %s", kops.ControllerPort, p.kopsUpdateLine(Update{}))
}

func (p *Problem) reserveFloatingIPsStep() Step {
	how := "you: make each new control-plane node take over the address of the node that it replaces"
	if p.ManagesFloatingIPs() {
		how = "AWS: reserves an address in the subnet of each control-plane instance group, and allows the control plane's IAM role to assign it"
	}
	return Step{
		ID:     StepHoldAddresses,
		Title:  "reserve floating IPs for the control plane",
		Why:    "workers need API addresses that stay the same when control-plane nodes are replaced",
		Cost:   Cost{Risk: 3, Minutes: 5},
		phases: []transition{newPhase("a new control-plane node takes over the address of the node that it replaces", func(_ *Problem, s *State) { s.StableControlPlaneIPs = true })},

		how: []string{how},
	}
}

// serveStep returns the step that assigns the control-plane nodes their floating IPs, or starts muster-peer on them.
func (p *Problem) serveStep() Step {
	title, why := "start muster-peer on the control-plane nodes", "muster-agent on the workers gets the current API addresses from muster-peer"
	how, installs := "you: install muster-peer on each control-plane node, and start it", "muster-peer"
	if p.ManagesFloatingIPs() {
		title, why = "assign the floating IPs to the control-plane nodes", "a temporary DaemonSet assigns them to the running nodes, so no node is replaced"
		how, installs = "Kubernetes: creates DaemonSet kube-system/muster-address, which runs muster-agent hold (--agent-image) until the last step", ""
	}
	return Step{
		ID:            StepServe,
		Title:         title,
		Why:           why,
		Cost:          Cost{Risk: 2, Minutes: 3},
		preconditions: []condition{controlPlaneUp},
		phases:        []transition{newPhase("each control-plane node answers at its address", func(_ *Problem, s *State) { s.ControlPlaneServesAgent = true })},

		how:      []string{how},
		installs: installs,
	}
}

func (p *Problem) verifyAPIAddressesFromWorkersStep() Step {
	t := Step{
		ID:            StepProve,
		Title:         "test the " + p.loadBalancerNoun() + " from workers",
		Why:           "confirms that workers can reach the API and kops-controller through the " + p.loadBalancerNoun(),
		Cost:          Cost{Minutes: 1},
		preconditions: []condition{{"the load balancer serves ports 443 and 3988", func(_ *Problem, s State) bool { return s.balancerServes() && s.NLBServesKopsController }}},

		how:       []string{"temporary pods in kube-system connect to each address and port, from one worker of each instance group"},
		terraform: p.proveScript,
		byHand:    p.proveScript,
	}
	if p.Endpoints == Addresses {
		t.Title, t.Why = "test the control plane's addresses from workers", "confirms that workers can reach the API at each of these addresses"
		t.preconditions = []condition{{"the control plane answers at its floating IPs", func(_ *Problem, s State) bool { return s.ControlPlaneServesAgent && s.StableControlPlaneIPs }}}
	}
	if p.UpdatesAllRoles() && kops.On(p.Cloud).DirectConfigServer {
		t.Title = "test the control plane's addresses from workers"
		t.Why = "on this cloud, workers use these addresses, which stay the same when control-plane nodes are replaced"
	}
	t.phases = []transition{newPhase(endpointsVerified.text, func(_ *Problem, s *State) { s.EndpointsVerified = true })}
	return t
}
