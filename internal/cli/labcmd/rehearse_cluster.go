package labcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/shell"
)

func newRehearseCluster(s console.Streams) *cobra.Command {
	var (
		o     rehearseOptions
		flags statestore.Flags
		more  cmdflags.Audit
	)
	cmd := &cobra.Command{
		Use:   "cluster NAME",
		Short: "Simulate the migration of a cluster, starting from its current state",
		Long: `Simulate the migration of a real cluster with processes on this machine. The
command reads the state store and the cloud, and changes neither. It rehearses the
plan that "muster plan cluster" creates. With --plan, it rehearses a saved plan,
unless the cluster has changed since the plan was created.

The simulation starts in the cluster's current state. Each simulated worker boots
as its launch template specifies. Side effects of kOps updates are simulated too,
such as the removal of dns-controller. Migrated workers reach the API only through
the load balancer, so they lose it with --fault load-balancer-gone.

The simulation does not have your security groups, IAM roles, load balancer targets
or certificates. To cover those, the command also audits the real cluster. The
rehearsal fails if the audit finds that a node might not reach the API.

Each instance group gets minSize nodes. A cluster of more than 12 workers is scaled
down. Instance groups that boot differently or have different audit results are
all kept.
` + formatFaultKindsHelp("--fault KIND injects a failure while the first worker is being migrated:") + "\n" + console.ExitCodes,
		Example: `  muster rehearse cluster atlas.k8s.local --state s3://kops-state
  muster rehearse cluster atlas.k8s.local --plan plan.yaml`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.ParseName(cmd, args); err != nil {
				return err
			}
			return rehearseCluster(cmd.Context(), s, o, flags, more)
		},
	}
	flags.AddTo(cmd)
	o.addTo(cmd)
	more.AddTo(cmd)
	return cmd
}

// rehearseCluster reads and audits a real cluster, and simulates its migration on this machine.
func rehearseCluster(ctx context.Context, s console.Streams, o rehearseOptions, flags statestore.Flags, more cmdflags.Audit) error {
	ask, err := o.planOptions()
	if err != nil {
		return err
	}
	fromNodes, err := more.ReadNodeFiles(ctx, s)
	if err != nil {
		return err
	}
	seen, err := flags.Observe(ctx, s, statestore.CloudTimeout)
	if err != nil {
		return err
	}
	problem, facts, err := statestore.Problem(seen, ask)
	if err != nil {
		return err
	}
	in := seen.Audit()
	observe.CheckVersions(in, &problem)
	chosen, err := o.choosePlan(ctx, s, problem, facts)
	if err != nil {
		return err
	}
	if err := fromNodes.AddTo(&in); err != nil {
		return err
	}
	if err := more.Probe(ctx, s, &in); err != nil {
		return err
	}
	in.Now = time.Now()
	audited := audit.Run(in, nil)
	one := rehearsalTarget{File: flags.State, Cluster: seen.Spec, Plan: &chosen, Audit: &audited, Mesh: lab.KopsMeshOf(seen.Spec)}
	if atRisk := audited.NodesAtRisk(); len(atRisk) > 0 {
		one.onFail = shell.Command("muster explain %s", atRisk[0].ID)
	}
	switch {
	case len(chosen.Steps) == 0, chosen.Problem.Via == plan.Lab:
	case o.plan != "":
		one.onPass = flags.Shell().Muster("reconcile cluster").Flag("--plan", o.plan)
	case ask.CreateBalancer:
		one.onPass = chosen.Problem.ReplanCommand(flags.Shell()).Add("--create-balancer")
	default:
		one.onPass = chosen.Problem.ReplanCommand(flags.Shell())
	}
	return runRehearse(ctx, s, o, []rehearsalTarget{one})
}

// choosePlan returns the plan to rehearse: that of --plan, if the cluster has not changed
// since it was made, or else the one that is found.
func (o *rehearseOptions) choosePlan(ctx context.Context, s console.Streams, problem plan.Problem, facts []plan.Fact) (plan.Plan, error) {
	if o.plan == "" {
		return plan.Find(ctx, problem)
	}
	file, err := o.readPlan(ctx, s, problem.Cluster)
	if err != nil {
		return file.Plan, err
	}
	if changed := plan.Changed(file.Observed, facts); len(changed) > 0 {
		return file.Plan, outdatedPlanError(o.plan, problem.Cluster, changed)
	}
	return file.Plan, nil
}
