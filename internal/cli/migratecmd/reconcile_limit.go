package migratecmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func newReconcileLimit(s console.Streams) *cobra.Command {
	var o limitOptions
	cmd := newControlCommand(s, "limit NAME --max-away AMOUNT", "Change how many workers a run replaces at once", o.changeWorkerReplacementLimit)
	cmd.Long = `limit changes --max-away of a run, whether it is running or not. A lower limit
interrupts nothing: no further worker is replaced until the run is below it.
Control-plane nodes are always replaced one at a time.

  muster reconcile limit atlas.k8s.local --max-away 10%

In a fleet with --max-nodes-away, more workers than the fleet counts for this
cluster are refused (exit 4) without --force.`

	cmd.PreRunE = func(*cobra.Command, []string) error { return o.parseMaxAway() }
	cmd.Flags().StringVar(&o.value, "max-away", "", "`amount` of workers in all instance groups together: a number, a percentage, or spec for the spec's rollingUpdate")
	cmd.Flags().BoolVar(&o.force, "force", false, "allow more workers than the cluster's fleet counts for it")

	return cmd
}

type limitOptions struct {
	value  string
	amount limit.Amount // zero for the spec's
	force  bool
}

func (o *limitOptions) parseMaxAway() (err error) {
	if o.value == runstate.MaxAwayFromSpec {
		return nil
	}

	o.amount, err = limit.ParseMaxAway(o.value)
	if err != nil {
		return console.Usagef("--max-away %q: %w, or spec", o.value, err)
	}

	return nil
}

func (o *limitOptions) changeWorkerReplacementLimit(ctx context.Context, at runState, w runstate.Request) (message string, err error) {
	starts, err := at.record.Starts()
	if err != nil {
		return "", err
	}
	if via := at.record.Plan.Problem.Via; via != plan.Kops && !(runner.History{Starts: starts}).DrivesTerraform() {
		return "", console.Usagef("run %s of %s was planned with --via %s, where --max-away does not apply", at.status.Run, at.status.Cluster, via)
	}

	value := o.value
	if !o.amount.IsZero() {
		value = o.amount.String()
	}

	groups, err := at.workerGroups(ctx)
	if err != nil {
		return "", err
	}

	workers, away := 0, limit.Resolve(o.amount, groups).MostAway()
	for _, g := range groups {
		workers += g.Size
	}

	away = min(away, workers)
	var warning string
	if share := at.status.Control.Fleet; share != nil && away > share.Workers {
		counted := fmt.Sprintf("fleet %s counts %s of %s against its --max-nodes-away", console.Cell(share.ID), console.Count(share.Workers, "worker", "workers"), at.status.Cluster)
		if !o.force {
			return "", console.Refusef("%s, and --max-away %s is %d; add --force to exceed the fleet's limit", counted, value, away)
		}
		warning = "; warning: " + counted + ", and may now exceed it"
	}

	err = at.updateControl(ctx, func(c *runstate.Control) { c.MaxAway = &runstate.MaxAwayRequest{Value: value, Request: w} })
	return fmt.Sprintf("--max-away is now %s: up to %d of %d workers at a time, by the group sizes in the plan%s", value, away, workers, warning), err
}

// workerGroups returns the instance groups of workers with the sizes that the plan saw, and the current spec's limits.
func (at runState) workerGroups(ctx context.Context) ([]limit.Group, error) {
	p := at.record.Plan.Problem
	stored, err := store.Read(ctx, at.store, p.Cluster)
	if err != nil {
		return nil, err
	}

	spec, err := stored.Parse()
	if err != nil {
		return nil, err
	}

	policies, err := limit.Policies(spec)
	if err != nil {
		return nil, console.Usagef("%s: %w", p.Cluster, err)
	}

	var groups []limit.Group
	for _, g := range p.Groups {
		if g.Role == cluster.RoleNode {
			groups = append(groups, limit.Group{Name: g.Name, Size: g.Size(), Spec: policies[g.Name].Budget(g.Size(), p.Cloud == cluster.AWS)})
		}
	}

	return groups, nil
}
