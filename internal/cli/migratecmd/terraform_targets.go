package migratecmd

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
)

func newTerraformTargets(s console.Streams) *cobra.Command {
	var f stepFlags
	cmd := &cobra.Command{
		Use:   "targets [NAME] --target-dir DIR [--step STEP]",
		Short: "Print the -target flags of a step, or the step of every resource",
		Long: `targets derives from the files that kOps generated which resources each step applies.
Every resource belongs to one step. The files that a node reads at boot belong to the
same step as its launch template.

With --step it prints that step's -target flags, one per line. It prints none for the
last step that applies Terraform: that step applies everything, so that nothing is left over.
Without --step it lists every resource with its step.

` + console.ExitCodes,
		Example: `  muster terraform targets --plan plan.yaml --target-dir out/terraform
  terraform -chdir=out/terraform plan -out=muster.tfplan \
    $(muster terraform targets atlas.k8s.local --target-dir out/terraform --step update-workers)`,
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := f.load(cmd, s, args)
			if err != nil {
				return err
			}
			if f.step == "" {
				return printResourcesByStep(s, in, f.output)
			}
			return printTerraformTargetFlags(s, in, f.output)
		},
	}

	f.addTo(cmd)
	cmd.Flags().StringVar(&f.step, "step", "", "`name` of the step, such as update-workers (default: list all resources)")
	return cmd
}

func printTerraformTargetFlags(s console.Streams, in stepInput, output string) error {
	targets, err := in.dir.Targets(in.step)
	if err != nil {
		return console.UsageError{Err: err}
	}

	if output == "json" {
		return console.WriteJSON(s.Out, struct {
			Step    plan.StepID `json:"step"`
			Targets []string    `json:"targets"`
		}{in.step.ID, append([]string{}, targets...)})
	}

	if len(targets) == 0 {
		fmt.Fprintf(s.Err, "Step %s is the last that applies Terraform, so it has no -target.\n", in.step.ID)
	}

	for _, address := range targets {
		fmt.Fprintln(s.Out, "-target="+address)
	}

	return nil
}

func printResourcesByStep(s console.Streams, in stepInput, output string) error {
	all, err := in.dir.Assign(in.step)
	if err != nil {
		return console.UsageError{Err: err}
	}

	order := append(slices.Clone(in.step.Plan), "")
	slices.SortStableFunc(all, func(a, b terraform.Assignment) int { return slices.Index(order, a.Step) - slices.Index(order, b.Step) })

	if output == "json" {
		return console.WriteJSON(s.Out, struct {
			Resources []terraform.Assignment `json:"resources"`
		}{all})
	}

	rows := make([][]string, len(all))
	for i, a := range all {
		rows[i] = []string{cmp.Or(string(a.Step), "(afterwards)"), console.Cell(a.Address)}
	}

	s.Table([]string{"STEP", "RESOURCE"}, rows)
	return nil
}
