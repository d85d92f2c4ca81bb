package migratecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
)

// NewPatch returns the command muster patch, which writes the load balancer's addresses into kOps's Terraform files.
func NewPatch(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "patch terraform DIR",
		Short: "Write the load balancer's addresses into kOps's Terraform",
		Long: `patch adds the load balancer's addresses to the Terraform files that kOps generated.

  muster patch terraform out/terraform          shows what is missing
  muster patch terraform out/terraform --yes    writes it

` + console.ExitCodes,
	}

	cmd.AddCommand(newPatchTerraform(s))
	return cmd
}

func newPatchTerraform(s console.Streams) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "terraform DIR",
		Short: "Write the load balancer's addresses into the directory of kops update cluster --target=terraform",
		Long: `terraform fixes a directory that kOps 1.36 generated for a cluster on AWS in DNS
mode hybrid or None. The workers of such a cluster need the addresses of the API's
load balancer to boot. If Terraform manages the VPC that kOps defined, kOps up to
1.36.2 leaves these addresses out, and new workers never join. Files that already
have the addresses, as those of kOps 1.37 do, are not changed.

It reads the addresses from AWS, and adds them to the workers' user data and to the
names in the API server's certificate. It updates the hashes of those files, and
changes nothing else. It refuses files that an older kOps generated. It shows a
diff first, and writes only with --yes or after you confirm on the terminal.

kOps leaves the addresses out again each time: run this after every
kops update cluster --target=terraform, before terraform apply.

` + console.ExitCodes,
		Example: "  muster patch terraform out/terraform --yes",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return console.CommandLinef(cmd, "%s takes one argument, the directory that kOps generated; got %d", cmd.CommandPath(), len(args))
			}
			return nil
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveFilterDirs
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return addLoadBalancerAddressesToTerraform(cmd.Context(), s, args[0], yes)
		},
	}

	cmd.Flags().BoolVar(&yes, "yes", false, "write the changes without asking")
	return cmd
}

func addLoadBalancerAddressesToTerraform(ctx context.Context, s console.Streams, path string, yes bool) error {
	dir, err := terraform.Open(path)
	if err != nil {
		return console.UsageError{Err: err}
	}

	spec, err := dir.Cluster()
	if err != nil {
		return console.UsageError{Err: console.FirstError(err)}
	}

	seen := &observe.Cluster{Spec: spec}
	if err := statestore.ObserveCloud(ctx, s, seen, statestore.CloudTimeout); err != nil {
		return err
	}
	if seen.Cloud == nil {
		return fmt.Errorf("read the load balancer of %s: %s", spec.Name, seen.CloudError)
	}

	lb, err := terraform.BalancerOf(seen.Cloud)
	if err != nil {
		return err
	}

	changes, err := dir.Complete(lb)
	if err != nil {
		return console.UsageError{Err: err}
	}

	if len(changes) == 0 {
		fmt.Fprintf(s.Err, "nothing to change: %s has the load balancer's addresses\n", path)
		return nil
	}

	for _, c := range changes {
		if _, err := fmt.Fprint(s.Out, dir.Diff(c)); err != nil {
			return err // never write a change that could not be shown
		}
	}

	if agreed, err := statestore.Confirm(ctx, s, yes); !agreed || err != nil {
		return err
	}
	if err := dir.Write(changes); err != nil {
		return err
	}

	for _, c := range changes {
		fmt.Fprintf(s.Err, "wrote %s\n", dir.FilePath(c.Name))
	}

	fmt.Fprintln(s.Err, "next: terraform apply, with the -target flags of the plan's step; run this command again after each kops update cluster")
	return nil
}
