package plan

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps that remove what only gossip needed, once no node uses it.

// addOnsApplied keeps a control plane without gossip from starting with the add-ons of the old kOps. With Terraform they all change
// in the step that removes dns-controller.
func (p *Problem) addOnsApplied() condition {
	return condition{"the add-ons are those of kOps " + p.Release().String() + ", without dns-controller", func(_ *Problem, s State) bool {
		return !s.ControlPlaneTemplateNoGossip || !s.DNSControllerDeployed
	}}
}

func (p *Problem) removeDNSControllerStep() Step {
	title := "delete dns-controller"
	if p.Via == Terraform {
		title = "update the add-ons, which deletes dns-controller"
	}
	return Step{
		ID:            StepRemoveDNSController,
		Title:         title,
		Why:           "no worker needs its gossip records; without gossip it crashes, and kops validate cluster fails",
		Cost:          Cost{Risk: 1},
		preconditions: []condition{noGossipWorkers, controlPlaneTemplatesWithoutGossip},
		phases: []transition{newPhase("dns-controller is deleted", func(_ *Problem, s *State) {
			s.DNSControllerDeployed, s.DNSControllerPruning, s.DNSControllerProtected = false, false, false
		})},

		how:       []string{dnsControllerObjects + " are deleted, unless kOps has pruned them"},
		terraform: p.applyStep(StepRemoveDNSController),
		byHand: func(w Workspace) shell.Script {
			return shell.Script{Commands: []shell.Line{w.Kubectl("-n kube-system delete --ignore-not-found deployment/dns-controller " +
				"serviceaccount/dns-controller clusterrole/kops:dns-controller clusterrolebinding/kops:dns-controller")}}
		},
	}
}

func (p *Problem) removeGossipIAMPermissionsStep() Step {
	t := Step{
		ID:            StepNarrow,
		Title:         "remove the gossip permissions from the workers' IAM role",
		Why:           "no worker uses gossip any more, so none needs to list instances or read the state store",
		NeedsApproval: true,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{noGossipWorkers, workersCurrent},

		updates:   []Update{{}},
		terraform: p.applyStep(StepNarrow),
	}
	t.phases = []transition{newPhase("workers are no longer allowed to list instances or to read the state store", func(_ *Problem, s *State) { s.WorkersCanListInstances = false })}
	return t
}

// closeGossipPortsStep returns the step with which a lab shows that nothing needs the gossip ports. kOps opens them between nodes in every
// DNS mode (v1.36.2:pkg/model/awsmodel/firewall.go), so its next update would undo the step on a real cluster. There only stored
// plans have it, and it does nothing.
func (p *Problem) closeGossipPortsStep() Step {
	t := Step{
		ID:            StepClosePorts,
		Title:         "close the gossip ports, 3993 and 3998-4000",
		Why:           "no node listens on them any more",
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{gossipGone},

		how: []string{"nothing to do: kOps opens these ports between nodes in every DNS mode, and no node listens on them"},
	}
	if p.Via == Lab {
		t.phases = []transition{newPhase("the gossip ports are closed", func(_ *Problem, s *State) { s.GossipPortsOpen = false })}
	}
	return t
}

// hasPortsToClose reports whether the step close-ports has something to do in s.
func (p *Problem) hasPortsToClose(s State) bool { return p.Via == Lab && s.GossipPortsOpen }

func (p *Problem) deleteOldLaunchTemplateVersionsStep() Step {
	title := "delete old launch template versions"
	if p.ManagesFloatingIPs() {
		title += " and the temporary DaemonSet"
	}
	t := Step{
		ID:            StepScrub,
		Title:         title,
		Why:           "only a rollback needs the old versions, and their user data can contain credentials",
		NeedsApproval: true,
		Irreversible:  true,
		Cost:          Cost{Risk: 2, Minutes: 1},
		preconditions: []condition{workersCurrent, controlPlaneUp, {"every control-plane node matches its current launch template", func(_ *Problem, s State) bool {
			return s.ControlPlaneTemplateNoGossip && s.ControlPlane.WithGossip() == 0 || !s.ControlPlaneTemplateNoGossip && s.ControlPlane.WithoutGossip() == 0
		}}},
		phases: []transition{newPhase("the old launch template versions are deleted", func(_ *Problem, s *State) { s.OldTemplateVersionsExist = false })},

		how: []string{"nothing to do on this cloud"}, // where only stored plans have the step
	}
	if p.Cloud == cluster.AWS {
		t.how = []string{"ec2:ModifyLaunchTemplate: makes the current version of each launch template the default", "ec2:DeleteLaunchTemplateVersions: all older versions"}
		t.terraform = p.scrubScript
	}
	return t
}
