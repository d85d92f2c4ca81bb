package plancmd

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

func newPlanCluster(s console.Streams) *cobra.Command {
	var (
		o     planOptions
		flags statestore.Flags
		via   kube.Config
	)
	cmd := &cobra.Command{
		Use:   "cluster [NAME]",
		Short: "Plan a migration from a cluster's state store and cloud",
		Long: `cluster reads a cluster's spec from the state store and its instances from the
cloud, and finds a plan. If it cannot read a fact, it searches for a plan that is
safe either way. If there is none, it names the missing fact. It changes nothing.

  muster plan cluster atlas.k8s.local --state s3://kops-state --to none -o plan.yaml

A migration also upgrades kOps and replaces every node. Anything that this would
break is a blocker, and there is no plan (exit 4). The other blockers of muster
audit cluster are warnings here. If the kubeconfig leads to the cluster, nodes,
pods and PodDisruptionBudgets are checked too.

The plan file records the facts that it is based on. If they have changed,
muster reconcile refuses to start the plan.
` + helpForWhyNotFlag() + "\n" + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.ParseNameToRead(s, cmd, args, via); err != nil {
				return err
			}
			ask, err := o.plannerOptions()
			if err != nil {
				return err
			}
			if err := o.checkOutputFile(cmd.Context(), s, via.Kubeconfig); err != nil {
				return err
			}
			seen, err := flags.Observe(cmd.Context(), s, statestore.CloudTimeout)
			if err != nil {
				return err
			}
			wait := s.BeginWait("Auditing the cluster, and planning its migration")
			v, err := verdict.Of(cmd.Context(), seen, verdict.Options{
				Ask: ask, API: via, NoProbes: true, Reader: flags.Shell(), FindKops: verdict.InstalledKops(cmd.Context()),
			})
			wait.End()
			if err = cmp.Or(err, v.PlanErr); errors.Is(err, cloud.ErrUsage) {
				return console.UsageError{Err: err}
			}
			if err != nil {
				return err
			}
			findings.Warn(s.Err, v)
			o.upgrade = v.Upgrade
			if v.Problem.Via == plan.Terraform || v.Problem.WhyManual() != "" { // a plan does not know whether its run gets --terraform
				o.upgrade.Impact = o.upgrade.Impact.IfOperatorDrains()
			}
			o.next, o.current = newNextCommands(cmd, flags), specchange.Current{Spec: seen.Spec, Manifest: seen.Manifest}
			return o.print(cmd.Context(), s, v.Plan, v.Facts)
		},
	}
	flags.AddTo(cmd)
	o.addTo(cmd)
	cmd.Flags().StringVar(&via.Kubeconfig, "kubeconfig", "", "kubeconfig `file` for the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	cmd.Flags().StringVar(&via.Context, "context", "", "`name` of the kubeconfig's context (default: the current context)")
	cmd.Flags().BoolVarP(&o.verbose, "verbose", "v", false, "list all workloads that will be down, lose data or run twice")
	groupFlags(cmd, "state", "name", "context", "kubeconfig")
	return cmd
}
