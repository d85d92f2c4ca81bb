// Package terraformexec has Terraform apply a plan's updates, on AWS: kOps generates the files, and each step applies its part of them
// from a saved plan that has passed the checks of package terraform.
package terraformexec

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/tool/tfbin"
)

// Config configures how a plan via Terraform is applied, on AWS. Fields without a default are required.
type Config struct {
	// Binary runs in the root module.
	Binary *tfbin.Binary
	// Dir is the directory that kOps generates.
	Dir string
	// Module is the address of the module whose source is Dir. Default "": it is the root module.
	Module string
	// Allow has the addresses whose change the operator accepts although it is not part of a step. Default none.
	Allow []string
	// Accepts reports whether the operator has accepted a finding. Default: none is accepted.
	Accepts func(findingID, subject string) bool
	// Plan has the IDs of the plan's steps, in order.
	Plan []plan.StepID
	// TargetGroups changes what Terraform cannot change alone.
	TargetGroups TargetGroups
	// Unusable is the error from [Config.Preflight]. If it is set, a run that has to apply something does not start.
	Unusable error
}

// TargetGroups attaches the control plane to the load balancer. kOps makes that an argument of the control plane's Auto Scaling
// groups, which Terraform would apply together with their launch templates.
type TargetGroups interface {
	// AttachTargetGroups attaches the existing target groups for the workers' ports. It is idempotent, and creates
	// nothing.
	AttachTargetGroups(ctx context.Context, balancer string) error
	// AttachNewBalancer attaches all target groups of the API's NLB, which no observation has until then. It is idempotent.
	AttachNewBalancer(ctx context.Context) error
}

// stepOf returns a migration step with the settings by which its Terraform plan is targeted and checked.
func (c *Config) stepOf(p plan.Problem, id plan.StepID) terraform.Step {
	return terraform.Step{ID: id, Problem: p, Plan: c.Plan, Module: c.Module, Allow: c.Allow}
}

// Applier applies steps with Terraform.
type Applier struct {
	env    *step.Env
	config *Config
}

// New returns an applier. It runs nothing.
func New(env *step.Env, c *Config) *Applier { return &Applier{env, c} }
