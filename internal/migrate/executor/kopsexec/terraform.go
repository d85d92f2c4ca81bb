package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec/tfbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/terraform"
)

// Terraform configures how a plan via Terraform is applied, on AWS. Fields without a default are required.
type Terraform struct {
	// Binary runs in the root module.
	Binary *tfbin.Binary
	// Dir is the directory that kOps generates.
	Dir string
	// Module is the address of the module whose source is Dir. Default "": it is the root module.
	Module string
	// Allow has the addresses whose change the operator accepts although it is not part of a step. Default none.
	Allow []string
	// Plan has the IDs of the plan's steps, in order.
	Plan []plan.StepID
	// TargetGroups changes what Terraform cannot change alone.
	TargetGroups TargetGroups
	// Unusable is the error from [Terraform.Preflight]. If it is set, a run that has to apply something does not start.
	Unusable error
}

// TargetGroups attaches the control plane to the load balancer. kOps makes that an argument of the control plane's Auto Scaling
// groups, which Terraform would apply together with their launch templates.
type TargetGroups interface {
	// AttachTargetGroups attaches the existing target groups for the workers' ports. It is idempotent, and creates
	// nothing.
	AttachTargetGroups(ctx context.Context, balancer string) error
}

// step returns a migration step with the settings by which its Terraform plan is targeted and checked.
func (t *Terraform) step(p plan.Problem, id plan.StepID) terraform.Step {
	return terraform.Step{ID: id, Problem: p, Plan: t.Plan, Module: t.Module, Allow: t.Allow}
}

// missingInputs returns why the steps cannot be applied.
func (t *Terraform) missingInputs(steps []plan.Planned) []string {
	if t.Unusable == nil || !slices.ContainsFunc(plan.IDs(steps), terraform.IsApplyStep) {
		return nil
	}
	return []string{t.Unusable.Error()}
}

// ErrNotInitialized is the error of a dry [Terraform.Preflight] that could not read the Terraform state.
var ErrNotInitialized = errors.New("could not check whether the Terraform state manages the cluster: the root module is not initialized, and a dry run does not run init")

// preflightTimeout allows for an init that downloads the AWS provider.
const preflightTimeout = 10 * time.Minute

// Preflight checks that generating changes nothing but files, and that the files and the Terraform state belong to the
// cluster. Unless dry is set, it initializes the root module if necessary.
func (t *Terraform) Preflight(ctx context.Context, p plan.Problem, dry bool) error {
	if !managesFiles(os.Getenv("KOPS_FEATURE_FLAGS")) {
		return errors.New("KOPS_FEATURE_FLAGS has -TerraformManagedFiles, with which kOps writes to the state store at once instead of step by step; remove that flag, then generate and apply with the kOps version that last updated the cluster")
	}
	groups, err := t.generatedGroups(p)
	if err != nil {
		return fmt.Errorf("--target-dir: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, preflightTimeout)
	defer cancel()
	switch {
	case t.Binary.Initialized():
	case dry:
		return ErrNotInitialized
	default:
		if err := t.Binary.Init(ctx); err != nil {
			return fmt.Errorf("%w; initialize %s yourself, with the flags that its backend needs", err, t.Binary.Root)
		}
	}
	managed, err := t.Binary.Resources(ctx)
	if err != nil {
		return fmt.Errorf("read the Terraform state of %s: %w", t.Binary.Root, err)
	}
	return t.checkManaged(p.Cluster, groups, managed)
}

// managesFiles reports whether kOps leaves the objects of the state store to Terraform. The last mention of a feature flag counts
// (v1.36.2:pkg/featureflag/featureflag.go:160).
func managesFiles(featureFlags string) bool {
	enabled := true
	for flag := range strings.SplitSeq(featureFlags, ",") {
		if flag = strings.TrimSpace(flag); strings.TrimLeft(flag, "+-") == "TerraformManagedFiles" {
			enabled = flag[0] != '-'
		}
	}
	return enabled
}

// generatedGroups returns the addresses, without a module, of the Auto Scaling groups in the cluster's generated files. They have
// the cluster's name.
func (t *Terraform) generatedGroups(p plan.Problem) (groups []string, err error) {
	dir, err := terraform.Open(t.Dir)
	if err != nil {
		return nil, err
	}
	anyRelease := terraform.AnyRelease(p)
	if err := dir.Verify(anyRelease); err != nil {
		return nil, err
	}
	all, err := dir.Assign(anyRelease)
	for _, r := range all {
		if strings.HasPrefix(r.Address, "aws_autoscaling_group.") {
			groups = append(groups, r.Address)
		}
	}
	return groups, err
}

// checkManaged refuses a Terraform state that has none of the cluster's groups, with which a plan would create the cluster again.
func (t *Terraform) checkManaged(name string, groups, managed []string) error {
	var modules []string
	for _, address := range managed {
		for _, g := range groups {
			if module, ok := strings.CutSuffix(address, g); ok {
				modules = append(modules, strings.TrimSuffix(module, "."))
			}
		}
	}
	switch {
	case slices.Contains(modules, t.Module):
		return nil
	case len(modules) == 0:
		return fmt.Errorf("the Terraform state of %s has no Auto Scaling group of %s, so a plan would create the cluster again; check --terraform-root, the backend and the workspace", t.Binary.Root, name)
	case modules[0] == "":
		return fmt.Errorf("the Terraform state of %s has %s in its root module, not in %s; pass --terraform-module=", t.Binary.Root, name, t.Module)
	}
	return fmt.Errorf("the Terraform state of %s has %s in a module; pass --terraform-module %s", t.Binary.Root, name, humanize.Shell(modules[0]))
}
