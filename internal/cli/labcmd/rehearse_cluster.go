package labcmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/auditflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/lab"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/rehearse"
)

func newRehearseCluster(s console.Streams) *cobra.Command {
	var (
		o     rehearseOptions
		flags statestore.Flags
		more  auditflags.Flags
	)
	cmd := &cobra.Command{
		Use:   "cluster NAME",
		Short: "Rehearse the plan for a cluster as its state store and its cloud show it",
		Long: `cluster reads a cluster's spec from the state store, looks at its machines in the
cloud, finds the plan that "muster plan cluster" finds, and carries it out in a
simulation on this machine. With --plan it rehearses that plan, unless the cluster
has changed since it was made. It changes neither store nor cloud.

The lab starts in the topology that was seen. Workers boot as kOps's do, from their
group's template: they gossip, as protokube does, or get the load
balancer's addresses once, or ask in vain for a name that nothing resolves. A new
worker boots from the template of now. kOps's side effects happen here too: the
workers' role is narrowed at once, and dns-controller goes a moment after the switch
to None unless the plan keeps it. Such workers have nothing but the load balancer, so
--fault load-balancer-gone costs them the API. With --endpoints list workers run
muster-agent.

What a lab does not have, such as network rules, targets and certificates, is judged
as "muster audit cluster" judges it: where that finds a node that would not join, or
cannot tell, the rehearsal fails. A dead address, a closed port or a wrong certificate
is put in the way of one of the lab's workers, too.

Nodes gossip over the overlays that kOps's do, unless --overlay says otherwise. Each
group has minSize nodes. A cluster of more than 12 workers is scaled down, and keeps a
group of every kind that differs in how it launches or in what the audit finds.

  muster rehearse cluster atlas.k8s.local --state s3://kops-state --to none
  muster rehearse cluster atlas.k8s.local --state s3://kops-state --plan plan.yaml
` + faultHelp("--fault KIND disturbs the cluster while the first worker is on its way:") + "\n" + console.ExitCodes,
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

func rehearseCluster(ctx context.Context, s console.Streams, o rehearseOptions, flags statestore.Flags, more auditflags.Flags) error {
	ask, err := o.ask()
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
	chosen, err := o.choose(ctx, s, problem, facts)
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
	one := subject{Config: rehearse.Config{File: flags.State, Cluster: seen.Spec, Plan: &chosen, Audit: &audited, Overlay: lab.KopsOverlayOf(seen.Spec)}}
	if atRisk := audited.NodesAtRisk(); len(atRisk) > 0 {
		one.onFail = "muster explain " + atRisk[0].ID
	}
	switch {
	case len(chosen.Steps) == 0, chosen.Problem.Via == plan.Lab:
	case o.plan != "":
		one.onPass = "muster reconcile cluster " + flags.Args() + " --plan " + console.Quote(o.plan)
	case ask.CreateBalancer:
		one.onPass = chosen.Problem.Again(flags.Args() + " --create-balancer")
	default:
		one.onPass = chosen.Problem.Again(flags.Args())
	}
	return runRehearse(ctx, s, o, []subject{one})
}

// choose returns the plan to rehearse: that of --plan, if the cluster has not changed
// since it was made, or else the one that is found.
func (o *rehearseOptions) choose(ctx context.Context, s console.Streams, problem plan.Problem, facts []plan.Fact) (plan.Plan, error) {
	if o.plan == "" {
		return plan.Find(ctx, problem)
	}
	file, err := o.readPlan(ctx, s, problem.Cluster)
	if err != nil {
		return file.Plan, err
	}
	if changed := plan.Changed(file.Observed, facts); len(changed) > 0 {
		return file.Plan, outdated(o.plan, problem.Cluster, changed)
	}
	return file.Plan, nil
}
