package plan

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The steps that change launch templates and replace nodes.

func (p *Problem) updateWorkerTemplatesStep() Step {
	why := "new workers will reach the API without gossip; no node is replaced"
	if p.Via == Kops {
		why += "; kOps also updates the add-ons and IAM roles"
	}
	risk := 3
	if p.Via == Kops && !p.UpdatesAllRoles() {
		risk++ // so that a plan limits an update only where it has to
	}
	return Step{
		ID:            StepUpdateWorkers,
		Title:         "update the workers' launch templates",
		Why:           why,
		Cost:          Cost{Risk: risk, Minutes: 2},
		preconditions: []condition{specUnchanged, endpointsVerified, hasAPIAddress, controlPlaneLaunches},
		phases:        append(p.sideEffects(), renderWorkerTemplates((*Problem).RenderedClass)),

		updates:   []Update{p.limitedUpdate(cluster.RoleNode)},
		terraform: p.applyStep(StepUpdateWorkers),
	}
}

// updateWorkersSkipIAMStep is update-workers with kOps told not to change IAM role policies. It is riskier than the
// temporary IAM policy: the next plain update removes the permissions.
func (p *Problem) updateWorkersSkipIAMStep() Step {
	t := p.updateWorkerTemplatesStep()
	t.ID = StepUpdateWorkersHeld
	t.Title = "update the workers' launch templates, but no IAM policy"
	t.Why = "old workers keep the IAM permissions that gossip needs, unless someone runs a plain kops update cluster"
	t.Cost.Risk += 3
	t.updates = []Update{p.limitedUpdate(cluster.RoleNode, kops.IAMRolePolicyTask)}
	t.phases = append(p.addOnEffects(), renderWorkerTemplates((*Problem).RenderedClass))
	return t
}

func (p *Problem) replaceCanaryWorkersStep() Step {
	minutes, _ := p.rollMinutes(allClasses)
	waits, _ := p.splitTrafficWaits(p.countBatches(allClasses))
	title, why := p.describeCanaries()
	return Step{
		ID:    StepCanary,
		Title: title,
		Why:   why + p.describeAddonRollout(Kops) + describeTrafficWaits(waits),
		Cost:  Cost{Minutes: minutes},
		phases: []transition{{
			text: replaceWorkers().text,
			next: func(p *Problem, s State, out []State) []State {
				if s.WorkerTemplates&^s.RunningWorkers == 0 {
					return out
				}
				return replaceWorkers().next(p, s, out)
			},
		}},

		how:       p.launchCanariesOnAWS(),
		terraform: func(w Workspace) shell.Script { return p.nodeReplacementScript(w, StepCanary) },
	}
}

// describeAddonRollout announces what Muster does for add-ons that cannot finish their own rollout, in the first replacement after the
// add-ons change. Which step that is depends on the executor.
func (p *Problem) describeAddonRollout(via Executor) string {
	var all []string
	if p.controlPlaneNodeCount() == 1 {
		all = append(all, "stops each old add-on pod that keeps its successor from being scheduled")
	}
	if p.Cloud == cluster.Hetzner && via == Kops {
		all = append(all, "has the cloud controller manager and the CSI driver created anew if kOps cannot update them")
	}
	if p.Via != via || all == nil {
		return ""
	}
	return "; first, Muster " + strings.Join(all, ", and ")
}

func (p *Problem) rollWorkersStep() Step {
	_, minutes := p.rollMinutes(allClasses)
	_, waits := p.splitTrafficWaits(p.countBatches(allClasses))
	title, why := p.describeWorkerRoll()
	return Step{
		ID:            StepRollWorkers,
		Title:         title,
		Why:           why + describeTrafficWaits(waits),
		Cost:          Cost{Replaced: p.workerCount(), Risk: 1, Minutes: minutes},
		preconditions: []condition{controlPlaneUp, canariesJoined},
		phases:        []transition{replaceWorkers()},

		how:       p.launchWorkersOnAWS(),
		terraform: func(w Workspace) shell.Script { return p.nodeReplacementScript(w, StepRollWorkers) },
	}
}

// replaceWorkersOnAWS describes how Muster replaces a worker on AWS. It returns nil on other clouds.
func (p *Problem) replaceWorkersOnAWS() []string {
	return p.linesIfOnAWS(
		"autoscaling:DetachInstances: detaches an old worker from its Auto Scaling group, which launches a new one",
		"once the new worker is Ready, and a temporary pod on it has been reached from the control plane, the old node is drained and its instance terminated")
}

// updateControlPlaneTemplatesStep is, via kOps, an update of everything: only the workers ever have to go first.
func (p *Problem) updateControlPlaneTemplatesStep() Step {
	t := Step{
		ID:            StepUpdateControlPlane,
		Title:         "update the control plane's launch templates",
		Why:           "new control-plane nodes will not use gossip; no node is replaced",
		Cost:          Cost{Risk: 3, Minutes: 2},
		preconditions: []condition{specUnchanged, verifiedUnlessNone},
		phases:        p.controlPlaneUpdatePhases(),

		updates:   []Update{{}},
		terraform: p.applyStep(StepUpdateControlPlane),
	}
	if p.To == cluster.Hybrid {
		t.Why = "the old launch templates need IAM permissions that kOps 1.36 removes; no node is replaced"
	}
	if p.Via == Kops {
		t.Title, t.Why = "update all launch templates", "new nodes of every role get the configuration of kOps "+p.Release().String()+"; no node is replaced"
		t.preconditions = []condition{specUnchanged, endpointsVerified, hasAPIAddress}
		t.phases = append(t.phases, renderWorkerTemplates((*Problem).RenderedClass))
	}
	return t
}

// controlPlaneUpdatePhases has the launch templates first: kOps changes them and the role within seconds, and prunes add-ons only later.
func (p *Problem) controlPlaneUpdatePhases() []transition {
	return append([]transition{renderControlPlaneTemplates()}, p.sideEffects()...)
}

func (p *Problem) rollControlPlaneStep() Step {
	n, dnsController := p.controlPlaneNodeCount(), dnsControllerNotKept
	if p.Via == Terraform {
		dnsController = p.addOnsApplied()
	}
	why := "a control-plane node keeps using gossip until it is replaced"
	if p.To != cluster.None || p.Upgrade {
		why = "a control-plane node keeps its old configuration until it is replaced"
	}
	return Step{
		ID:            StepRollControlPlane,
		Title:         p.replaceControlPlaneNodesStepTitle(n),
		Why:           why + p.describeAddonRollout(Terraform),
		NeedsApproval: true,
		Cost:          Cost{Replaced: n, Risk: 2, Minutes: p.minutesPerControlPlaneNode() * n},
		preconditions: []condition{controlPlaneUp, dnsController},
		phases:        []transition{replaceControlPlaneNodes(1)},

		how:       p.replaceControlPlaneOnAWS(),
		terraform: func(w Workspace) shell.Script { return p.nodeReplacementScript(w, StepRollControlPlane) },
	}
}

// replaceControlPlaneOnAWS describes how Muster replaces the control plane on AWS. It returns nil on other clouds.
func (p *Problem) replaceControlPlaneOnAWS() []string {
	if p.LaunchesSuccessorFirst() {
		return []string{"its Auto Scaling group launches the successor first; once that has booted, the old node is drained and terminated"}
	}
	if p.LaunchesSuccessorsEarly() {
		return []string{
			"elasticloadbalancing:ModifyTargetGroup: checks the API servers over HTTPS until the step ends, so that one which boots gets no requests",
			"for each node in turn, its Auto Scaling group launches the successor; meanwhile the old node is deregistered from the load balancer, drained and terminated",
			"if the API servers fail that check, or two nodes share a zone, each successor is launched only after the termination, which takes longer",
		}
	}
	return p.linesIfOnAWS("each node in turn is deregistered from the load balancer, drained and terminated; its Auto Scaling group launches the replacement")
}

func (p *Problem) replaceControlPlaneNodesStepTitle(nodes int) string {
	switch {
	case p.controlPlaneNodeCount() == 1:
		return "replace the only control-plane node"
	case nodes == 1:
		return "replace 1 control-plane node"
	}
	return "replace " + humanize.Count(nodes, "control-plane node") + ", one at a time"
}

// restoreStep returns what both steps that restore launch templates have in common.
func (p *Problem) restoreStep(id StepID, whose string, templates ...transition) Step {
	return Step{
		ID:    id,
		Title: "restore " + whose + " launch templates with your previous kOps",
		Why:   "new nodes will get their previous configuration; no node is replaced",
		Cost:  Cost{Risk: 4, Minutes: 3},
		preconditions: []condition{specUnchanged, canRestore,
			{"the spec has its previous DNS mode and hooks", func(p *Problem, s State) bool {
				return s.SpecDNSNone == p.restoreTarget().SpecDNSNone && s.SpecHasAgent == p.restoreTarget().SpecHasAgent &&
					(s.SpecHasClassic || !p.needsClassicForGossip())
			}}},
		phases: slices.Concat(p.refillClassic(), []transition{
			newPhase("the IAM roles have their previous permissions", func(p *Problem, s *State) {
				s.WorkersCanListInstances, s.ControlPlaneRoleLacksRandom = p.restoreTarget().WorkersCanListInstances, s.ControlPlaneOldNodeup && p.restoreTarget().ControlPlaneRoleLacksRandom
			}),
			newPhase("dns-controller is deployed", func(p *Problem, s *State) {
				s.DNSControllerDeployed, s.DNSControllerPruning = p.restoreTarget().DNSControllerDeployed, false
			}),
		}, templates),

		terraform: p.applyStep(id),
	}
}

var (
	restoreWorkerTemplates       = newPhase("the workers' launch templates are restored", func(p *Problem, s *State) { s.WorkerTemplates = p.restoreTarget().WorkerTemplates })
	restoreControlPlaneTemplates = newPhase("the control plane's launch templates are restored", func(p *Problem, s *State) {
		s.ControlPlaneTemplateNoGossip, s.ControlPlaneOldNodeup, s.ControlPlaneRoleLacksRandom = p.restoreTarget().ControlPlaneTemplateNoGossip, p.restoreTarget().restoresOldNodeup(), false
	})
)

func (p *Problem) restoreWorkerTemplatesStep() Step {
	t := p.restoreStep(StepRestoreWorkers, "the workers'", restoreWorkerTemplates)
	if p.Via == Kops {
		t = p.restoreStep(StepRestoreWorkers, "all", restoreControlPlaneTemplates, restoreWorkerTemplates)
	}
	t.updates = []Update{{Downgrade: true}}
	return t
}

func (p *Problem) restoreControlPlaneTemplatesStep() Step {
	t := p.restoreStep(StepRestoreControlPlane, "the control plane's", restoreControlPlaneTemplates)
	// The control plane needs its previous IAM role. An update without the workers would restore that, but would take the
	// permissions for a warm pool's lifecycle hook from the workers' role (v1.35.1:pkg/model/awsmodel/iam.go:115).
	templates := p.limitedUpdate(cluster.RoleControlPlane, kops.IAMRolePolicyTask)
	templates.Downgrade = true
	t.updates = []Update{{SecurityOnly: true, Downgrade: true}, templates}
	return t
}
