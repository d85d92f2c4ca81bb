package terraform

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Step is a step of a migration plan, and how the operator uses kOps's files.
type Step struct {
	ID plan.StepID
	// Problem is the plan's. Required.
	Problem plan.Problem
	// Plan has the IDs of the plan's steps in order, also for a step of a rollback.
	Plan []plan.StepID
	// Module is the address of kOps's directory, such as module.kops; empty if it is the root module.
	Module string
	// Allow has the addresses of resources whose change the operator accepts although it is not the step's.
	Allow []string
}

// stepOf names the step that applies each stage.
var stepOf = map[stage]plan.StepID{
	network:      plan.StepExpose,
	workers:      plan.StepUpdateWorkers,
	controlPlane: plan.StepUpdateControlPlane,
	addOns:       plan.StepRemoveDNSController,
	permissions:  plan.StepNarrow,
}

// ControlPlaneStep returns the step of a migration, or of a rollback, that applies the control plane and the cluster's spec.
func ControlPlaneStep(rollback bool) plan.StepID {
	if rollback {
		return plan.StepRestoreControlPlane
	}
	return plan.StepUpdateControlPlane
}

// MayBePartial reports whether a failed apply can go unnoticed. It may have applied a node configuration, and failed at the launch
// template with its hash. The cluster then looks as before, but no new node would boot.
func MayBePartial(id plan.StepID) bool {
	return id.Updates() != "" || id == plan.StepRemoveDNSController
}

// NeedsAttachment reports whether an apply leaves the control plane outside the target groups for workers: they are new, or the
// files of a kOps before 1.36 have detached them while workers still use them.
func NeedsAttachment(id plan.StepID) bool {
	return id == plan.StepExpose || id == plan.StepRestoreControlPlane
}

// CutsOffOldWorkers reports whether an apply removes something that workers need until they are replaced.
func CutsOffOldWorkers(id plan.StepID) bool {
	return id == plan.StepNarrow || id == plan.StepDropClassic
}

// ChangesBoot reports whether a step's apply may change what workers boot with.
func ChangesBoot(id plan.StepID) bool {
	return id.Updates() != "" && !id.SkipsIAM() || id == plan.StepRemoveDNSController || id == plan.StepNarrow
}

// AnyRelease returns the step make-balancer, the only one for which [Dir.Verify] accepts any kOps release's files.
func AnyRelease(p plan.Problem) Step { return Step{ID: plan.StepMakeBalancer, Problem: p} }

func (s Step) restoresPreMigrationTemplates() bool { return s.ID.Restores() != "" }

// exposes reports whether the step adds kops-controller's port to the load balancer, which can happen before the spec is changed.
func (s Step) exposes() bool { return s.ID == plan.StepExpose }

// ownsDeletion reports whether deleting a resource is the purpose of a step.
func (d *Dir) ownsDeletion(s Step, address, resource string) bool {
	if slices.Contains(d.emptiedPolicies(s), address) {
		return s.ID == plan.StepNarrow || s.ID == s.finalStep()
	}
	switch s.ID {
	case plan.StepDropClassic:
		return slices.Contains(d.classicBalancers(s), address)
	case plan.StepNarrow: // on GCE workers are left with no role at all
		return resource == "google_project_iam_binding.serviceaccount-nodes"
	}
	return false
}

// finalStep returns the step that applies all that is left, without -target. Only such a plan deletes what kOps no longer
// generates. There is none if the control plane is not updated, or if applying a group would replace its machines.
func (s Step) finalStep() plan.StepID {
	if kops.On(s.Problem.Cloud).Applied != kops.Kept {
		return ""
	}
	for _, id := range slices.Backward(s.Plan) {
		switch id {
		case plan.StepUpdateControlPlane, plan.StepRemoveDNSController, plan.StepNarrow, plan.StepDropClassic:
			return id
		case plan.StepUpdateWorkers:
			return ""
		}
	}
	return ""
}

// owningStep returns the step that applies a resource. If the plan lacks the step of its stage, that is the next one that it
// has. It is empty if the resource is left for a plain apply after the migration.
func (s Step) owningStep(st stages, r *resource) plan.StepID {
	if st.machines[r] && kops.On(s.Problem.Cloud).Applied == kops.Replaced {
		if st.of[r] == workers {
			return plan.StepRollWorkers
		}
		return plan.StepRollControlPlane
	}
	from := st.of[r]
	if from == addOns && !slices.Contains(s.Plan, stepOf[addOns]) {
		from = controlPlane // dns-controller stays, so the add-ons need no step of their own
	}
	for ; from <= permissions; from++ {
		if slices.Contains(s.Plan, stepOf[from]) {
			return stepOf[from]
		}
	}
	return s.finalStep()
}

// address returns the address of a resource in the operator's configuration.
func (s Step) address(r *resource) string {
	if s.Module == "" {
		return r.address
	}
	return s.Module + "." + r.address
}

// Assignment is a resource, and the step that applies it.
type Assignment struct {
	Address string `json:"address"`
	// Step is empty if the resource is left for a plain apply after the migration.
	Step plan.StepID `json:"step"`
}

// Assign returns each Terraform resource of the directory with the migration step that applies it. It ignores s.ID.
func (d *Dir) Assign(s Step) ([]Assignment, error) {
	st, err := d.assignStages()
	all := make([]Assignment, 0, len(d.resources))
	for _, r := range d.resources {
		all = append(all, Assignment{s.address(r), s.owningStep(st, r)})
	}
	return all, err
}

// Targets returns the addresses for Terraform's -target. None means a plan without -target.
func (d *Dir) Targets(s Step) ([]string, error) {
	st, err := d.assignStages()
	if err != nil {
		return nil, err
	}
	var targets []string
	switch {
	case !s.ID.Applies():
		return nil, fmt.Errorf("step %s applies no Terraform", s.ID)
	case s.ID == s.finalStep() && s.Module == "":
		return nil, nil
	case s.ID == s.finalStep():
		return []string{s.Module}, nil
	case s.ID == plan.StepDropClassic:
		targets = d.classicBalancers(s)
	case s.ID == plan.StepNarrow:
		targets = d.emptiedPolicies(s)
	}
	for _, r := range d.selectResources(s, st) {
		targets = append(targets, s.address(r))
	}
	if len(targets) == 0 {
		return nil, fmt.Errorf("no resource of %s belongs to step %s", d.FilePath("kubernetes.tf"), s.ID)
	}
	return targets, nil
}

// classicBalancers returns the address that the API's classic load balancer has in Terraform's state. The files no longer
// have it; kOps gives the network load balancer the same name.
func (d *Dir) classicBalancers(s Step) (addresses []string) {
	for _, r := range d.resources {
		if name, ok := strings.CutPrefix(r.address, "aws_lb.api-"); ok {
			addresses = append(addresses, s.address(&resource{address: "aws_elb.api-" + name}))
		}
	}
	return addresses
}

// emptiedPolicies returns the addresses in Terraform's state of the inline policies of workers and bastions that the files no longer
// have. kOps leaves out a policy without statements (v1.37.0:pkg/model/iam/iam_builder.go, AsJSON).
func (d *Dir) emptiedPolicies(s Step) (addresses []string) {
	for _, r := range d.resources {
		name, isRole := strings.CutPrefix(r.address, "aws_iam_role.")
		policy := &resource{address: "aws_iam_role_policy." + name}
		if isRole && (strings.HasPrefix(name, "nodes-") || strings.HasPrefix(name, "bastions-")) &&
			!slices.ContainsFunc(d.resources, func(r *resource) bool { return r.address == policy.address }) {
			addresses = append(addresses, s.address(policy))
		}
	}
	return addresses
}

// selectResources returns the resources that a step has to apply, in the order of the file.
func (d *Dir) selectResources(s Step, st stages) []*resource {
	balancers := slices.DeleteFunc(st.resourcesInStage(d.resources, network), func(r *resource) bool { return !s.selects(st, r) })
	// On GCE the load balancer depends on the control plane's instance templates, so Terraform applies those with it.
	// They must not come without the objects that their nodes read at boot.
	early := map[stage]bool{}
	for r := range withDependencies(balancers) {
		if st.machines[r] {
			early[st.of[r]] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(d.resources), func(r *resource) bool {
		return !s.selects(st, r) && (!early[st.of[r]] || r.key == "" && !st.machines[r])
	})
}

// selects reports whether a step applies a resource directly, not as a dependency.
func (s Step) selects(st stages, r *resource) bool {
	switch {
	case s.ID == plan.StepMakeBalancer:
		return st.of[r] == network
	case !s.restoresPreMigrationTemplates():
		return s.owningStep(st, r) == s.ID
	case st.machines[r] && kops.On(s.Problem.Cloud).Applied == kops.Replaced:
		return false
	case st.of[r] == addOns, policyType.MatchString(r.typ), firewallType.MatchString(r.typ):
		return true // nodes that gossip need dns-controller, their permissions and open ports before they are launched
	case s.ID == plan.StepRestoreWorkers:
		return st.of[r] == workers
	}
	return st.of[r] == controlPlane
}
