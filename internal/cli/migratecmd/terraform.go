package migratecmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// NewTerraform returns the muster terraform command, which prints a step's -target flags and checks saved plans.
func NewTerraform(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "terraform",
		Short: "Select and check what Terraform applies in a step of a migration",
		Long: `terraform helps you, or a pipeline, apply a plan made with --via terraform.

  muster terraform targets    prints the -target flags of a step
  muster terraform check      checks that a saved Terraform plan has only that step's changes

Neither changes anything. Both work with Terraform and with OpenTofu.

` + console.ExitCodes,
	}

	cmd.AddCommand(newTerraformTargets(s), newTerraformCheck(s))
	return cmd
}

// stepFlags name a step of a plan via Terraform, and the files that kOps generated for it.
type stepFlags struct {
	runFlags
	plan, step, targetDir, module, output string
}

func (f *stepFlags) addTo(cmd *cobra.Command) {
	f.Flags.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.targetDir, "target-dir", "", "`directory` that kops update cluster --target=terraform wrote (required)")
	flags.StringVar(&f.plan, "plan", "", "`file` from muster plan --via terraform (default: the plan of the cluster's run, from the state store)")
	flags.StringVar(&f.module, "terraform-module", "", "`address` of the module whose source is --target-dir, such as module.kops (default: it is the root module)")
	flags.StringVarP(&f.output, "output", "o", "text", "text or json")
	console.CompleteFlag(cmd, "output", "text", "json")
}

// stepInput is what [stepFlags] lead to.
type stepInput struct {
	dir  *terraform.Dir
	step terraform.Step
	// run is where the cluster's run stands; nil if the plan was read from a file.
	run *runstate.Status
}

// load opens kOps's Terraform directory and the migration plan. args may have the cluster's name.
func (f *stepFlags) load(cmd *cobra.Command, s console.Streams, args []string) (in stepInput, err error) {
	if err := console.CheckOutput(f.output, "text", "json"); err != nil {
		return in, err
	}
	if err := runner.CheckModuleAddress(f.module); err != nil {
		return in, err
	}
	if f.targetDir == "" {
		return in, console.Usagef("no --target-dir; give the directory that kops update cluster --target=terraform wrote")
	}

	if f.plan == "" || len(args) > 0 {
		if err := f.ParseName(cmd, args); err != nil {
			return in, err
		}
	}

	in.dir, err = terraform.Open(f.targetDir)
	if err != nil {
		return in, console.Usagef("--target-dir: %w", err)
	}

	var file plan.File
	file, in.run, err = f.readPlan(cmd.Context(), s)
	if err != nil {
		return in, err
	}
	if via := file.Problem.Via; via != plan.Terraform {
		return in, console.Usagef("the plan was made with --via %s; make one with --via terraform", via)
	}

	in.step = terraform.Step{ID: plan.StepID(f.step), Problem: file.Problem, Plan: plan.IDs(file.Steps), Module: f.module}
	return in, checkStep(in.step)
}

// readPlan returns the plan of --plan and a nil status, or else the plan and status of the cluster's run.
func (f *stepFlags) readPlan(ctx context.Context, s console.Streams) (plan.File, *runstate.Status, error) {
	if f.plan == "" {
		at, err := f.readRunState(ctx, s)
		return at.record.Plan, &at.status, err
	}

	data, err := s.ReadText(ctx, f.plan)
	if err != nil {
		return plan.File{}, nil, console.Usagef("--plan: %w", err)
	}

	file, err := plan.Read(ctx, f.plan, data, f.Name)
	if err == nil {
		err = file.Recheck(ctx, f.plan)
	}

	return file, nil, err
}

// checkStep refuses a step that is given, and is not one in which the plan or its rollback applies Terraform.
func checkStep(s terraform.Step) error {
	steps := slices.DeleteFunc(slices.Clone(s.Plan), func(id plan.StepID) bool { return !id.Applies() })
	for _, id := range plan.StepIDs() {
		if id.Restores() != "" && !slices.Contains(steps, id) {
			steps = append(steps, id)
		}
	}

	if s.ID != "" && !slices.Contains(steps, s.ID) {
		return console.Usagef("--step %q applies no Terraform in this plan; want one of %s", s.ID, plan.JoinIDs(steps))
	}

	return nil
}
