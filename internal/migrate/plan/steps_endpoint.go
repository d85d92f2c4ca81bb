package plan

import (
	"slices"

	"github.com/muster-dev/muster/internal/kops"
)

// The steps that give workers an API address without gossip, and test it.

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

		how: []string{"you: set " + p.balancerField() + ", then run with your current kOps, not 1.36: " + p.kopsUpdateLine("--yes")},
		terraform: func(w Workspace) []string {
			edit := "# First set " + p.balancerField() + " with kops edit cluster or kops replace."
			return slices.Concat([]string{edit}, p.applyCommands(w, StepMakeBalancer, false), p.attachCommands(w))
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

		how: p.onAWS(
			"ec2:AuthorizeSecurityGroupIngress: TCP 3988 from workers to the NLB, and from the NLB to the control plane",
			"elasticloadbalancing:CreateTargetGroup: port 3988, with the health check HTTPS /healthz, and kOps's name and tags",
			"autoscaling:AttachLoadBalancerTargetGroups: to each Auto Scaling group of the control plane",
			"elasticloadbalancing:CreateListener: TCP 3988; the same calls for port 4003 if Cilium uses etcd",
			"elasticloadbalancing:ModifyLoadBalancerAttributes: enables cross-zone load balancing"),
		terraform: func(w Workspace) []string {
			return append(p.applyCommands(w, StepExpose, false), p.attachCommands(w)...)
		},
	}
}

func (p *Problem) holdAddresses() Step {
	how := "you: make each new control-plane node take over the address of the node that it replaces"
	if p.HoldsAddresses() {
		how = "AWS: reserves an address in the subnet of each control-plane instance group, and allows the control plane's IAM role to assign it"
	}
	return Step{
		ID:     StepHoldAddresses,
		Title:  "reserve floating IPs for the control plane",
		Why:    "workers need API addresses that stay the same when control-plane nodes are replaced",
		Cost:   Cost{Risk: 3, Minutes: 5},
		phases: []change{set("a new control-plane node takes over the address of the node that it replaces", func(_ *Problem, s *State) { s.Held = true })},

		how: []string{how},
	}
}

func (p *Problem) serve() Step {
	title, why := "start muster-peer on the control-plane nodes", "muster-agent on the workers gets the current API addresses from muster-peer"
	how, installs := "you: install muster-peer on each control-plane node, and start it", "muster-peer"
	if p.HoldsAddresses() {
		title, why = "assign the floating IPs to the control-plane nodes", "a temporary DaemonSet assigns them to the running nodes, so no node is replaced"
		how, installs = "Kubernetes: creates DaemonSet kube-system/muster-address, which runs muster-agent hold (--agent-image) until the last step", ""
	}
	return Step{
		ID:     StepServe,
		Title:  title,
		Why:    why,
		Cost:   Cost{Risk: 2, Minutes: 3},
		needs:  []need{allUp},
		phases: []change{set("each control-plane node answers at its address", func(_ *Problem, s *State) { s.Serves = true })},

		how:      []string{how},
		installs: installs,
	}
}

func (p *Problem) prove() Step {
	t := Step{
		ID:    StepProve,
		Title: "test the " + p.loadBalancer() + " from workers",
		Why:   "confirms that workers can reach the API and kops-controller through the " + p.loadBalancer(),
		Cost:  Cost{Minutes: 1},
		needs: []need{{"the load balancer serves ports 443 and 3988", func(_ *Problem, s State) bool { return s.balancerServes() && s.Config }}},

		how:       []string{"temporary pods in kube-system connect to each address and port, from one worker of each instance group"},
		terraform: p.proveCommands,
	}
	if p.Endpoints == Addresses {
		t.Title, t.Why = "test the control plane's addresses from workers", "confirms that workers can reach the API at each of these addresses"
		t.needs = []need{{"the control plane answers at its floating IPs", func(_ *Problem, s State) bool { return s.Serves && s.Held }}}
	}
	if p.wholeUpdates() && kops.On(p.Cloud).DirectConfigServer {
		t.Title = "test the control plane's addresses from workers"
		t.Why = "on this cloud, workers use these addresses, which stay the same when control-plane nodes are replaced"
	}
	t.phases = []change{set(proven.text, func(_ *Problem, s *State) { s.Proven = true })}
	return t
}
