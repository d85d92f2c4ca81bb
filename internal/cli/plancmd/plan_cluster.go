package plancmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/preflight"
	"github.com/muster-dev/muster/internal/migrate/specchange"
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

If the spec does not tell whether cloud-init rewrites /etc/hosts, or with --kubeconfig
or --context, it also reads cloud-init's log on a node of each instance group.

A migration also upgrades kOps and replaces every node. Anything that this would
break is a blocker, as in muster audit cluster, and there is no plan (exit 4). If the
kubeconfig is for this cluster, PodDisruptionBudgets are checked too.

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
			if via != (kube.Config{}) || isHostsRewriteUnknown(seen.Spec) {
				if err := preflight.InspectNodes(cmd.Context(), seen, via); err != nil {
					return err
				}
			}
			problem, facts, err := statestore.Problem(seen, ask)
			if err != nil {
				return err
			}
			if err := inspectForPlan(cmd.Context(), seen, via); err != nil {
				return err
			}
			o.upgrade = observe.CheckUpgrade(seen.Audit(), &problem)
			if len(problem.Blocked) == 0 {
				warnOfBlockers(s, seen.Audit())
			}
			o.next, o.current = newNextCommands(cmd, flags), specchange.Current{Spec: seen.Spec, Manifest: seen.Manifest}
			return o.findAndPrint(cmd.Context(), s, problem, facts)
		},
	}
	flags.AddTo(cmd)
	o.addTo(cmd)
	cmd.Flags().StringVar(&via.Kubeconfig, "kubeconfig", "", "kubeconfig `file` for the cluster (default: $KUBECONFIG, else ~/.kube/config)")
	cmd.Flags().StringVar(&via.Context, "context", "", "`name` of the kubeconfig's context (default: the current context)")
	groupFlags(cmd, "state", "name", "context", "kubeconfig")
	return cmd
}

// inspectForPlan gathers what the upgrade checks need into seen. It uses the API only if the kubeconfig leads to the
// cluster. Otherwise the checks that need the API say so.
func inspectForPlan(ctx context.Context, seen *observe.Cluster, via kube.Config) error {
	c := preflight.Cluster{Name: seen.Spec.Name, Authorities: kube.ParseCertificates(seen.CABundle()), Cloud: seen.Cloud}
	api, err := c.SelectContext(ctx, via, "")
	return preflight.InspectUpgrade(ctx, seen, api.Config, err == nil && api.Verified && api.Err == nil)
}

// warnOfBlockers names the audit's blockers that leave a plan possible, such as a node that would not join today. A plan's
// proof is about the order of its steps, and knows nothing of hashes, certificates and network rules.
func warnOfBlockers(s console.Streams, in audit.Input) {
	in.Now = time.Now()
	r := audit.Run(in, nil)
	for _, f := range r.Findings {
		if f.IsBlocker() && f.ID != audit.NoLoadBalancer || f.ID == "MU506" && r.DropsHosts(f.Subject) {
			console.Warnf(s.Err, "%s: %s (%s); see muster explain %s", f.Subject, f.Title, f.Observed, f.ID)
		}
	}
}

// isHostsRewriteUnknown reports whether the spec leaves it open for any instance group whether cloud-init rewrites /etc/hosts.
func isHostsRewriteUnknown(c *cluster.Cluster) bool {
	return slices.ContainsFunc(c.Groups, func(g cluster.Group) bool {
		return g.Role != cluster.RoleBastion && !g.PreservesHosts && c.HostsAtBoot(g, cloudinit.Evidence{}).Hosts == cloudinit.Unknown
	})
}
