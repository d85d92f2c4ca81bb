package plan

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps whose effect lasts only while the plan runs, and those that end it.

// temporarySteps returns the allowed temporary steps (dns-controller, gossip record, IAM policy) and their undo steps.
func (p *Problem) temporarySteps() (all []Step) {
	if p.CanKeepDNSController() {
		all = append(all, p.protectDNSControllerFromPruningStep(), p.allowDNSControllerPruningStep())
	}
	if !p.NoTemporaryChanges && p.Via == Kops {
		all = append(all, p.publishRecordStep(), p.withdrawTemporaryGossipRecordStep())
	}
	if !p.NoTemporaryChanges {
		all = append(all, p.addTemporaryIAMPolicyStep(), p.removeTemporaryIAMPolicyStep())
	}
	return all
}

// CanKeepDNSController reports whether a plan may protect dns-controller from kOps's pruning. That helps only where
// kOps can update the workers alone; Terraform leaves the add-on in place anyway. --no-bridge forbids it unless workers
// get an address list, which they cannot have in hybrid mode.
func (p Problem) CanKeepDNSController() bool {
	return p.Via == Kops && !p.Upgrade && !p.UpdatesAllRoles() && (!p.NoTemporaryChanges || p.Endpoints == Addresses)
}

// dnsControllerObjects names the objects of kOps's dns-controller add-on.
const dnsControllerObjects = "dns-controller's Deployment, ServiceAccount, ClusterRole and ClusterRoleBinding"

func (p *Problem) protectDNSControllerFromPruningStep() Step {
	return Step{
		ID:        StepKeepDNSController,
		Title:     "keep dns-controller running",
		Why:       "kOps would delete it at the first update to None, while old nodes still need its gossip records",
		Undo:      StepReleaseDNSController,
		Temporary: true,
		Cost:      Cost{Risk: 1},
		preconditions: []condition{{"dns-controller is deployed", func(_ *Problem, s State) bool {
			return s.DNSControllerDeployed && (s.DNSControllerProtected || !s.DNSControllerPruning)
		}}},
		phases: []transition{newPhase("kOps's pruning no longer selects dns-controller", func(_ *Problem, s *State) { s.DNSControllerProtected = true })},

		how: []string{"the label app.kubernetes.io/managed-by is removed from " + dnsControllerObjects + "; its pod is not restarted"},
	}
}

func (p *Problem) allowDNSControllerPruningStep() Step {
	return Step{
		ID:    StepReleaseDNSController,
		Title: "return dns-controller to kOps",
		Why:   "dns-controller no longer has to be protected from kOps's pruning",
		Undo:  StepKeepDNSController,
		Cost:  Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{{"kOps deploys dns-controller, or no new node needs it", func(_ *Problem, s State) bool {
			return !s.DNSControllerPruning || !s.hasGossipWorkers() && s.ControlPlaneTemplateNoGossip
		}}},
		phases: []transition{newPhase("kOps manages dns-controller again", func(_ *Problem, s *State) {
			s.DNSControllerDeployed, s.DNSControllerPruning, s.DNSControllerProtected = s.DNSControllerDeployed && !s.DNSControllerPruning, false, false
		})},

		how: []string{"the label app.kubernetes.io/managed-by=kops is put back on " + dnsControllerObjects},
	}
}

// publishRecordStep returns the step that publishes the load balancer as a temporary gossip record. Only stored
// plans have it; it is modeled so that those are refused with the reason, and can be rolled back.
func (p *Problem) publishRecordStep() Step {
	return Step{
		ID:        StepPublish,
		Title:     "publish the load balancer as a temporary gossip record",
		Why:       "workers that still use gossip can then reach the API while the control plane is replaced",
		Undo:      StepWithdraw,
		Temporary: true,
		Cost:      Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{endpointsVerified, {"some workers use gossip, and the load balancer serves ports 443 and 3988",
			func(_ *Problem, s State) bool {
				return s.hasGossipWorkers() && s.balancerServes() && s.NLBServesKopsController
			}}},
		phases: []transition{newPhase("api.internal and kops-controller.internal resolve to the load balancer", func(_ *Problem, s *State) { s.TemporaryRecord = true })},

		how: []string{"only earlier releases of Muster run this step"},
	}
}

// withdrawTemporaryGossipRecordStep returns the step that stops resolving api.internal to the load balancer by gossip.
func (p *Problem) withdrawTemporaryGossipRecordStep() Step {
	return Step{
		ID:            StepWithdraw,
		Title:         "withdraw the temporary gossip record",
		Why:           "no worker depends on it any more",
		Undo:          StepPublish,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{{"no worker needs the temporary gossip record", func(_ *Problem, s State) bool { return !s.hasGossipWorkers() || s.isPublishing() }}},
		phases:        []transition{newPhase("the temporary gossip record is removed", func(_ *Problem, s *State) { s.TemporaryRecord = false })},

		how: []string{"dns-controller, if it is still deployed, is restarted and publishes its own records"},
	}
}

// workersNeedPolicy reports whether an update by kOps 1.36 removes IAM permissions that workers in s need to boot.
func (p *Problem) workersNeedPolicy(s State) bool {
	return s.hasGossipWorkers() && p.permissionRemovalIsImmediate()
}

func (p *Problem) addTemporaryIAMPolicyStep() Step {
	return Step{
		ID:        StepAddPolicy,
		Title:     "add a temporary IAM policy to the nodes' roles",
		Why:       "the first update by kOps " + p.Release().String() + " removes IAM permissions that old nodes need to boot",
		Undo:      StepRemovePolicy,
		Temporary: true,
		Cost:      Cost{Risk: 1},
		preconditions: []condition{{"nodes need IAM permissions that kOps removes",
			func(p *Problem, s State) bool { return p.workersNeedPolicy(s) || s.ControlPlaneOldNodeup }}},
		phases: []transition{
			newPhase("the workers' policy allows listing instances, reading the state store and kms:GenerateRandom", func(p *Problem, s *State) {
				s.WorkersTemporaryPolicy = s.WorkersTemporaryPolicy || p.workersNeedPolicy(*s)
			}),
			newPhase("the control plane's policy allows kms:GenerateRandom", func(_ *Problem, s *State) {
				s.ControlPlaneTemporaryPolicy = s.ControlPlaneTemporaryPolicy || s.ControlPlaneOldNodeup
			}),
		},

		how: p.linesIfOnAWS("iam:PutRolePolicy: " + p.temporaryIAMPolicyName() + inEachRole),
		terraform: func(w Workspace) shell.Script {
			return shell.Script{Commands: []shell.Line{
				shell.Capture("policy", shell.Command("muster iam render --topology gossip --kops-version %s %s", kops.MigrationRelease, w.Flags())),
				w.AWS(`iam put-role-policy %s --policy-document "$policy"`, p.temporaryPolicyFlags()),
			}}
		},
	}
}

func (p *Problem) removeTemporaryIAMPolicyStep() Step {
	return Step{
		ID:    StepRemovePolicy,
		Title: "remove the temporary IAM policy",
		Why:   "no worker and no launch template needs it any more",
		Undo:  StepAddPolicy,
		Cost:  Cost{Risk: 1},
		preconditions: []condition{
			{"no worker needs the policy", func(_ *Problem, s State) bool { return !s.hasGossipWorkers() || s.WorkersCanListInstances }},
			{"no launch template of the control plane needs the policy", func(_ *Problem, s State) bool {
				return !s.ControlPlaneTemporaryPolicy || !s.ControlPlaneRoleLacksRandom
			}},
		},
		phases: []transition{newPhase("the temporary IAM policy is deleted", func(_ *Problem, s *State) { s.WorkersTemporaryPolicy, s.ControlPlaneTemporaryPolicy = false, false })},

		how: p.linesIfOnAWS("iam:DeleteRolePolicy: " + p.temporaryIAMPolicyName() + inEachRole),
		terraform: func(w Workspace) shell.Script {
			return shell.Script{Commands: []shell.Line{w.AWS("iam delete-role-policy %s", p.temporaryPolicyFlags())}}
		},
	}
}

const inEachRole = " in each role that needs it (workers, control plane, API servers)"

func (p *Problem) temporaryIAMPolicyName() string { return cluster.TemporaryPolicyName(p.Cluster) }

// temporaryPolicyFlags returns the AWS CLI's flags that name the workers' temporary IAM policy.
func (p *Problem) temporaryPolicyFlags() shell.Line {
	return shell.Command("--role-name %s --policy-name %s", p.workerIAMRoleName(), p.temporaryIAMPolicyName())
}
