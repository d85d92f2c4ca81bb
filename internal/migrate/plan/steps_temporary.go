package plan

// The steps whose effect lasts only while the plan runs, and those that end it.

// temporarySteps returns the temporary steps that the problem allows, with those that undo them.
func (p *Problem) temporarySteps() (all []Step) {
	if p.CanKeepDNSController() {
		all = append(all, p.keepController(), p.releaseController())
	}
	if !p.NoBridge && p.Via == Kops {
		all = append(all, p.publish(), p.withdraw())
	}
	if !p.NoBridge {
		all = append(all, p.addPolicy(), p.removePolicy())
	}
	return all
}

// CanKeepDNSController reports whether a plan may protect dns-controller from kOps's pruning. That helps only where
// kOps can update the workers alone; Terraform leaves the add-on in place anyway. --no-bridge forbids it unless workers
// get an address list, which they cannot have in hybrid mode.
func (p Problem) CanKeepDNSController() bool {
	return p.Via == Kops && !p.wholeUpdates() && (!p.NoBridge || p.Endpoints == Addresses)
}

// dnsControllerObjects names the objects of kOps's dns-controller add-on.
const dnsControllerObjects = "dns-controller's Deployment, ServiceAccount, ClusterRole and ClusterRoleBinding"

func (p *Problem) keepController() Step {
	return Step{
		ID:     StepKeepDNSController,
		Title:  "keep dns-controller running",
		Why:    "kOps would delete it at the first update to None, while old nodes still need its gossip records",
		Undo:   StepReleaseDNSController,
		Bridge: true,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{{"dns-controller is deployed", func(_ *Problem, s State) bool { return s.Controller && (s.Kept || !s.Pruning) }}},
		phases: []change{set("kOps's pruning no longer selects dns-controller", func(_ *Problem, s *State) { s.Kept = true })},

		how: []string{"the label app.kubernetes.io/managed-by is removed from " + dnsControllerObjects + "; its pod is not restarted"},
	}
}

func (p *Problem) releaseController() Step {
	return Step{
		ID:    StepReleaseDNSController,
		Title: "return dns-controller to kOps",
		Why:   "dns-controller no longer has to be protected from kOps's pruning",
		Undo:  StepKeepDNSController,
		Cost:  Cost{Risk: 1, Minutes: 1},
		needs: []need{{"kOps deploys dns-controller, or no new node needs it", func(_ *Problem, s State) bool {
			return !s.Pruning || !s.hasReaders() && s.Quiet
		}}},
		phases: []change{set("kOps manages dns-controller again", func(_ *Problem, s *State) {
			s.Controller, s.Pruning, s.Kept = s.Controller && !s.Pruning, false, false
		})},

		how: []string{"the label app.kubernetes.io/managed-by=kops is put back on " + dnsControllerObjects},
	}
}

// publishRecordStep occurs only in plans of earlier releases. It is modeled so that those are refused with the reason,
// and can be rolled back.
func (p *Problem) publish() Step {
	return Step{
		ID:     StepPublish,
		Title:  "publish the load balancer as a temporary gossip record",
		Why:    "workers that still use gossip can then reach the API while the control plane is replaced",
		Undo:   StepWithdraw,
		Bridge: true,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs: []need{proven, {"some workers use gossip, and the load balancer serves ports 443 and 3988",
			func(_ *Problem, s State) bool { return s.hasReaders() && s.balancerServes() && s.Config }}},
		phases: []change{set("api.internal and kops-controller.internal resolve to the load balancer", func(_ *Problem, s *State) { s.Bridge = true })},

		how: []string{"only earlier releases of Muster run this step"},
	}
}

func (p *Problem) withdraw() Step {
	return Step{
		ID:     StepWithdraw,
		Title:  "withdraw the temporary gossip record",
		Why:    "no worker depends on it any more",
		Undo:   StepPublish,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs:  []need{{"no worker needs the temporary gossip record", func(_ *Problem, s State) bool { return !s.hasReaders() || s.publishing() }}},
		phases: []change{set("the temporary gossip record is removed", func(_ *Problem, s *State) { s.Bridge = false })},

		how: []string{"dns-controller, if it is still deployed, is restarted and publishes its own records"},
	}
}

// workersNeedPolicy reports whether an update by kOps 1.36 removes IAM permissions that workers in s need to boot.
func (p *Problem) workersNeedPolicy(s State) bool { return s.hasReaders() && p.narrowsAtOnce() }

func (p *Problem) addPolicy() Step {
	return Step{
		ID:     StepAddPolicy,
		Title:  "add a temporary IAM policy to the nodes' roles",
		Why:    "the first update by kOps 1.36 removes IAM permissions that old nodes need to boot",
		Undo:   StepRemovePolicy,
		Bridge: true,
		Cost:   Cost{Risk: 1, Minutes: 1},
		needs: []need{{"nodes need IAM permissions that kOps removes",
			func(p *Problem, s State) bool { return p.workersNeedPolicy(s) || s.ControlPlaneOldNodeup }}},
		phases: []change{
			set("the workers' policy allows listing instances, reading the state store and kms:GenerateRandom", func(p *Problem, s *State) {
				s.PolicyBridge = s.PolicyBridge || p.workersNeedPolicy(*s)
			}),
			set("the control plane's policy allows kms:GenerateRandom", func(_ *Problem, s *State) {
				s.ControlPlanePolicy = s.ControlPlanePolicy || s.ControlPlaneOldNodeup
			}),
		},

		how: p.onAWS("iam:PutRolePolicy: " + p.temporaryPolicyName() + inEachRole),
		terraform: func(w Workspace) []string {
			return []string{
				"muster iam render --topology gossip --kops-version 1.36 " + w.cluster + " > temporary-policy.json",
				w.aws() + " iam put-role-policy " + p.temporaryPolicyFlags() + " --policy-document file://temporary-policy.json",
			}
		},
	}
}

func (p *Problem) removePolicy() Step {
	return Step{
		ID:    StepRemovePolicy,
		Title: "remove the temporary IAM policy",
		Why:   "no worker and no launch template needs it any more",
		Undo:  StepAddPolicy,
		Cost:  Cost{Risk: 1, Minutes: 1},
		needs: []need{
			{"no worker needs the policy", func(_ *Problem, s State) bool { return !s.hasReaders() || s.Lookup }},
			{"no launch template of the control plane needs the policy", func(_ *Problem, s State) bool { return !s.ControlPlanePolicy || !s.ControlPlaneDenied }},
		},
		phases: []change{set("the temporary IAM policy is deleted", func(_ *Problem, s *State) { s.PolicyBridge, s.ControlPlanePolicy = false, false })},

		how: p.onAWS("iam:DeleteRolePolicy: " + p.temporaryPolicyName() + inEachRole),
		terraform: func(w Workspace) []string {
			return []string{w.aws() + " iam delete-role-policy " + p.temporaryPolicyFlags()}
		},
	}
}

const inEachRole = " in each role that needs it (workers, control plane, API servers)"

func (p *Problem) temporaryPolicyName() string { return "muster-bridge." + p.Cluster }

// temporaryPolicyFlags returns the AWS CLI's flags that name the workers' temporary IAM policy.
func (p *Problem) temporaryPolicyFlags() string {
	return "--role-name " + p.role() + " --policy-name " + p.temporaryPolicyName()
}
