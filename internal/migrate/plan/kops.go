package plan

// sideEffects returns what every update by kOps 1.36 does, whichever groups it is limited to: its filter applies only
// to launch templates.
func (p *Problem) sideEffects() []transition {
	if p.Via != Kops {
		return nil
	}
	return append([]transition{{
		text: func(p *Problem, _, _ State) string {
			return "kOps removes the gossip permissions from IAM role " + p.workerIAMRoleName()
		},
		next: func(p *Problem, s State, out []State) []State {
			if !s.WorkersCanListInstances || !p.permissionRemovalIsImmediate() || p.RenderedClass(s) == Gossip {
				return out
			}
			s.WorkersCanListInstances = false
			return append(out, s)
		},
	}, removeControlPlanePermissions}, p.addOnEffects()...)
}

// addOnEffects returns the side effects that no flag of kOps suppresses.
func (p *Problem) addOnEffects() []transition {
	if p.Via != Kops {
		return nil
	}
	return []transition{
		newPhase("kOps adds port 3988 to the load balancer", func(p *Problem, s *State) { s.NLBServesKopsController = s.NLBServesKopsController || s.NLBExists }),
		newPhase("kOps removes dns-controller from its add-ons", func(_ *Problem, s *State) { s.DNSControllerPruning = s.SpecDNSNone && s.DNSControllerDeployed }),
		newPhase("kOps applies dns-controller again, with its labels", func(_ *Problem, s *State) { s.DNSControllerProtected = s.DNSControllerProtected && s.SpecDNSNone }),
	}
}

// permissionRemovalIsImmediate reports whether removing permissions from the workers' role affects running workers.
func (p *Problem) permissionRemovalIsImmediate() bool {
	return p.Cloud.RemovesPermissionsAtOnce() && !p.OwnRoles
}

// kopsUpdate is `kops update cluster`, for the control plane's groups or for all;
// kOps itself has no gates.
func (p *Problem) kopsUpdate(all bool) Step {
	t := Step{
		ID: "kops-update-control-plane", Title: "kops update cluster --instance-group-roles=control-plane,apiserver --yes",
		phases: p.controlPlaneUpdatePhases(), Cost: p.updateControlPlaneTemplatesStep().Cost,
	}
	if all {
		t.ID, t.Title = "kops-update", "kops update cluster --yes"
		t.phases = append(t.phases[:len(t.phases):len(t.phases)], renderWorkerTemplates((*Problem).RenderedClass))
	}
	return t
}

// kopsRoll is `kops rolling-update cluster`.
func (p *Problem) kopsRoll(all bool) Step {
	t := Step{
		ID: "kops-roll-control-plane", Title: "kops rolling-update cluster --instance-group-roles=control-plane,apiserver --yes",
		phases: []transition{replaceControlPlaneNodes(1)}, Cost: p.rollControlPlaneStep().Cost,
	}
	if all {
		t.ID, t.Title = "kops-roll", "kops rolling-update cluster --yes"
		t.phases = append(t.phases, replaceWorkers())
		t.Cost = t.Cost.plus(p.rollWorkersStep().Cost)
	}
	return t
}

// kopsReconcile is what `kops reconcile cluster --yes` runs.
func (p *Problem) kopsReconcile() []Step {
	return []Step{p.kopsUpdate(false), p.kopsRoll(false), p.kopsUpdate(true), p.kopsRoll(true), p.kopsPrune()}
}

// kopsPrune is `kops update cluster --prune`, which also deletes a Classic Load Balancer without targets
// (v1.36.2:upup/pkg/fi/cloudup/awstasks/network_load_balancer.go, FindDeletions).
func (p *Problem) kopsPrune() Step {
	t := p.kopsUpdate(true)
	t.ID, t.Title = "kops-prune", "kops update cluster --prune --yes"
	t.phases = append(t.phases, newPhase("kOps deletes the Classic Load Balancer", func(_ *Problem, s *State) {
		s.ClassicLBExists = s.ClassicLBExists && !(s.ClassicLBEmptied && s.NLBExists)
	}))
	return t
}

// terraformFirstPass is `terraform apply` of what kOps rendered before there was a
// load balancer to take addresses from.
func (p *Problem) terraformFirstPass() Step {
	return Step{
		ID:    "terraform-apply",
		Title: "terraform apply of everything that kOps generated",
		phases: []transition{
			renderWorkerTemplates(func(_ *Problem, s State) Class {
				if s.NLBExists && s.NLBServesKopsController {
					return None
				}
				return Unresolved
			}),
			newPhase("the load balancer is created", func(_ *Problem, s *State) { s.NLBExists, s.NLBServesAPI, s.NLBServesKopsController = true, true, true }),
			newPhase("the workers' IAM role loses the gossip permissions", func(_ *Problem, s *State) { s.WorkersCanListInstances = false }),
		},
		Cost: Cost{Risk: 8, Minutes: 6},
	}
}
