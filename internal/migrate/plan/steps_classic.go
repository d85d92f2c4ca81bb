package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps that replace a Classic Load Balancer with an NLB, and that undo that.
//
// kOps empties the Classic Load Balancer when the class becomes Network, unless the instance groups name it in
// spec.externalLoadBalancers. With its DNS name in spec.additionalSans, new control-plane nodes have a certificate for it too. So
// the old address serves until the last step. The name stays in spec.additionalSans, since removing it would make the control plane
// outdated again.

// ClassicBalancer is what a plan knows of the API's Classic Load Balancer.
type ClassicBalancer struct {
	Name    string `json:"name"`
	DNSName string `json:"dnsName"`
	// InSANs means that spec.additionalSans has DNSName already, so a rollback leaves it there.
	InSANs bool `json:"inSans,omitempty"`
	// AccessLog is spec.api.loadBalancer.accessLog, which the migration removes and a rollback restores.
	AccessLog *cluster.AccessLog `json:"accessLog,omitempty"`
}

// hasClassic reports whether there may be a Classic Load Balancer when the plan begins.
func (p *Problem) hasClassic() bool {
	return slices.ContainsFunc(p.Starts, func(s Start) bool { return s.State.ClassicLBExists })
}

// HasServingClassic reports whether clients may be using a Classic Load Balancer when the plan begins.
func (p Problem) HasServingClassic() bool {
	return slices.ContainsFunc(p.Starts, func(s Start) bool { return s.State.ClassicLBExists && !s.State.ClassicLBEmptied })
}

// ReplacesClassic reports whether the step make-balancer changes the class of the load balancer from Classic to Network.
func (p Problem) ReplacesClassic() bool {
	return slices.ContainsFunc(p.Starts, func(s Start) bool { return p.withAppliedClass(s.State).SpecHasClassic })
}

// withAppliedClass returns a start state with the class that kOps has applied, which is the one that a rollback restores.
func (p *Problem) withAppliedClass(s State) State {
	s.SpecHasClassic = p.Via != Lab && s.ClassicLBExists && (s.SpecHasClassic || !s.NLBExists)
	return s
}

// keepsClassic reports whether a plan may end with the Classic Load Balancer. Workers with an address list need no NLB. A plan to
// hybrid keeps the control plane, whose certificate lacks the NLB's name; only Terraform has to delete what its files no longer have.
func (p *Problem) keepsClassic(s State) bool {
	return p.Endpoints == Addresses && !s.balancerServes() || p.To == cluster.Hybrid && p.Via == Kops
}

// needsClassicForGossip reports whether the previous kOps configures gossip only as long as the class is Classic.
func (p *Problem) needsClassicForGossip() bool {
	previous, err := kops.ParseRelease(p.PreviousKops)
	return p.ReplacesClassic() && err == nil && previous.Has(kops.Hybrid)
}

// BalancerUpdate returns the update with which the previous kOps creates the NLB. A kOps that has hybrid mode would also give workers
// the NLB's addresses before anything has tested those, and remove the permissions that gossip needs.
func (p *Problem) BalancerUpdate() Update {
	if p.needsClassicForGossip() {
		return p.limitedUpdate(cluster.RoleControlPlane, kops.IAMRolePolicyTask)
	}
	return Update{}
}

// classic returns the Classic Load Balancer, with placeholders if it was not observed.
func (p *Problem) classic() ClassicBalancer {
	return *cmp.Or(p.Classic, &ClassicBalancer{Name: "CLASSIC_NAME", DNSName: "CLASSIC_DNS_NAME"})
}

// describeAttachment names the entry that keeps the Classic Load Balancer in service.
func (p *Problem) describeAttachment() string {
	return fmt.Sprintf("the entry loadBalancerName: %s in spec.externalLoadBalancers of each instance group with an API server", p.classic().Name)
}

// besideClassic adapts the step make-balancer to a cluster whose clients go on using the Classic Load Balancer.
func (p *Problem) besideClassic(t Step) Step {
	edits := append(slices.Clone(p.Caveats),
		"Add "+p.describeAttachment()+".",
		fmt.Sprintf("Add %s to spec.additionalSans, and set %s.", p.classic().DNSName, p.BalancerField()))
	t.Title = "create an NLB beside the Classic Load Balancer"
	t.Why += "; the old address keeps working until the last step"
	t.Undo, t.NeedsApproval = StepRestoreClassic, p.Via == Kops
	t.preconditions = append(t.preconditions, specUnchanged)
	t.phases = slices.Insert(t.phases, 0, newPhase("the spec has the class Network, and keeps the Classic Load Balancer in service", func(_ *Problem, s *State) {
		s.SpecHasClassic = false
	}))
	t.how = shell.Script{Notes: edits}.Lines()
	t.how = append(t.how, "with the kOps that last updated the cluster (--kops-before): "+p.kopsUpdateLine(p.BalancerUpdate()))
	t.terraform = func(w Workspace) shell.Script {
		return editByHand(edits...).Then(p.applyScript(w, StepMakeBalancer, false)).Then(p.attachScript(w))
	}
	return t
}

// editByHand returns the notes for edits of lists, which the flags of kops edit cannot make.
func editByHand(edits ...string) shell.Script {
	return shell.Script{Notes: append([]string{"Make these changes with kops edit or kops replace:"}, edits...)}
}

func (p *Problem) restoreClassicStep() Step {
	edits := []string{"Set spec.api.loadBalancer.class: Classic.", "Remove " + p.describeAttachment() + "."}
	if !p.classic().InSANs {
		edits = append(edits, "Remove "+p.classic().DNSName+" from spec.additionalSans.")
	}
	if p.classic().AccessLog != nil {
		edits = append(edits, "Set spec.api.loadBalancer.accessLog as it was.")
	}
	return Step{
		ID:            StepRestoreClassic,
		Title:         "set the class of the load balancer back to Classic",
		Why:           "changes only the spec; the NLB keeps serving the migrated workers",
		Undo:          StepMakeBalancer,
		Cost:          Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{specUnchanged, {"the spec does not have DNS mode None", func(_ *Problem, s State) bool { return !s.SpecDNSNone }}},
		phases: []transition{newPhase("the spec has the class Classic", func(p *Problem, s *State) {
			s.SpecHasClassic, s.ClassUnapplied = true, s.ClassUnapplied || !s.SpecHasClassic && p.Via == Kops
		})},

		how:       shell.Script{Notes: edits}.Lines(),
		terraform: func(Workspace) shell.Script { return editByHand(edits...) },
	}
}

// refillClassic returns the phase in which an update with the class Classic attaches the Classic Load Balancer, if the plan has one. If
// someone has deleted it, kOps creates another.
func (p *Problem) refillClassic() []transition {
	if !p.ReplacesClassic() {
		return nil
	}
	return []transition{newPhase("the Classic Load Balancer has its targets", func(_ *Problem, s *State) {
		if s.SpecHasClassic {
			s.ClassicLBExists, s.ClassicLBEmptied, s.ClassUnapplied = true, false, false
		}
	})}
}

// detachBalancerStep returns the end of a rollback to the Classic Load Balancer. kOps would detach the NLB only with --prune, which also
// deletes other things, and Terraform would delete its target groups while the Auto Scaling groups name them.
func (p *Problem) detachBalancerStep() Step {
	t := Step{
		ID:    StepDetachBalancer,
		Title: "detach the NLB from the control plane",
		Why:   "no node uses it any more; clients that have moved to it need the Classic Load Balancer's address again",
		Cost:  Cost{Risk: 1, Minutes: 1},
		preconditions: []condition{{"the Classic Load Balancer serves the API, and no worker uses the NLB", func(_ *Problem, s State) bool {
			return s.SpecHasClassic && !s.ClassUnapplied && !s.ClassicLBEmptied && !(s.RunningWorkers|s.WorkerTemplates).hasAny(Hybrid, None)
		}}},
		phases: []transition{newPhase("the NLB has no targets", func(_ *Problem, s *State) {
			s.NLBExists, s.NLBServesAPI, s.NLBServesKopsController, s.NLBAddressChanged, s.EndpointsVerified = false, false, false, false, false
		})},

		how:       []string{"autoscaling:DetachLoadBalancerTargetGroups: the NLB's target groups, from each Auto Scaling group"},
		terraform: func(w Workspace) shell.Script { return p.targetGroupScript(w, "detach") },
	}
	if StepMakeBalancer.IsRemovedByRollback(*p) {
		t.Title += ", and delete it"
		t.how = append(t.how, "elasticloadbalancing:DeleteLoadBalancer: the NLB, after its listeners, target groups and security group rules")
	}
	return t
}

// isClassicRestored reports whether s has the class of origin and, if that is Classic, the same load balancers in service.
func isClassicRestored(origin, s State) bool {
	return s.SpecHasClassic == origin.SpecHasClassic && !s.ClassUnapplied &&
		(!origin.SpecHasClassic || (origin.NLBExists || !s.NLBExists) && (origin.ClassicLBEmptied || !s.ClassicLBEmptied))
}

func (p *Problem) deleteClassicLoadBalancerStep() Step {
	t := Step{
		ID:            StepDropClassic,
		Title:         "delete the Classic Load Balancer",
		Why:           "kOps no longer manages it; clients that still use its address lose the API",
		NeedsApproval: true,
		Irreversible:  true,
		Cost:          Cost{Risk: 2, Minutes: 1},
		preconditions: []condition{endpointsVerified, workersCurrent, noGossipWorkers, nlbServesAPI},
		phases:        []transition{newPhase("the Classic Load Balancer is deleted", func(_ *Problem, s *State) { s.ClassicLBExists = false })},

		how: p.linesIfOnAWS(
			"autoscaling:DetachLoadBalancers: from each Auto Scaling group that has it",
			"elasticloadbalancing:DeleteLoadBalancer: the Classic Load Balancer"),
		terraform: func(w Workspace) shell.Script { return p.detachClassicScript(w).Then(p.applyStep(StepDropClassic)(w)) },
	}
	if !p.HasServingClassic() && !p.ReplacesClassic() {
		t.Why = "it has no targets, and kOps never deletes it"
		t.terraform = p.applyStep(StepDropClassic)
	}
	return t
}
