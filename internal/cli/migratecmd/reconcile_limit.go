package migratecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func newReconcileLimit(s console.Streams) *cobra.Command {
	var o limitOptions
	cmd := newControlCommand(s, "limit NAME [--max-away AMOUNT] [--soak DURATION]", "Change how many workers a run replaces at once, or its soak", o.changeLimits)
	cmd.Long = `limit changes --max-away or --soak of a run, whether it is running or not. A lower
limit interrupts nothing: no further worker is replaced until the run is below it.
Control-plane nodes are always replaced one at a time.

  muster reconcile limit atlas.k8s.local --max-away 10%
  muster reconcile limit atlas.k8s.local --soak 0

With --max-away spec, the run goes on as if it was planned without --max-away: on
AWS, a group whose spec sets no limit gets all its new workers together. --soak 0
ends the soak of all workloads, and of those that have yet to move.

In a fleet with --max-nodes-away, more workers than the fleet counts for this
cluster are refused (exit 4) without --force.`

	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return o.parse(cmd.Flags().Changed("max-away")) }
	cmd.Flags().StringVar(&o.value, "max-away", "", "`amount` of workers in all instance groups together: a number, a percentage, or spec for the spec's rollingUpdate")
	cmd.Flags().Var(cmdflags.SoakValue{Soak: &o.soak}, cmdflags.SoakFlag, "`duration` of each workload's soak, counted from its beginning: up to 24h, or 0 to end it")
	cmd.Flags().BoolVar(&o.force, "force", false, "allow more workers than the cluster's fleet counts for it")

	return cmd
}

type limitOptions struct {
	value  string       // of --max-away; empty if there is none
	amount limit.Amount // zero for the spec's
	soak   *time.Duration
	force  bool
}

func (o *limitOptions) parse(hasMaxAway bool) (err error) {
	switch {
	case !hasMaxAway && o.soak == nil:
		return console.Usagef("nothing to change; pass --max-away, --soak or both")
	case !hasMaxAway, o.value == runstate.MaxAwayFromSpec:
		return nil
	}

	o.amount, err = limit.ParseMaxAway(o.value)
	if err != nil {
		return console.Usagef("--max-away %q: %w, or spec", o.value, err)
	}

	return nil
}

// maxAway returns the value of --max-away as a run stores it.
func (o *limitOptions) maxAway() string {
	if o.amount.IsZero() {
		return o.value
	}
	return o.amount.String()
}

func (o *limitOptions) changeLimits(ctx context.Context, at runState, w runstate.Request) (string, error) {
	starts, err := at.record.Starts()
	if err != nil {
		return "", err
	}
	if via := at.record.Plan.Problem.Via; via != plan.Kops && !(runner.History{Starts: starts}).DrivesTerraform() {
		flag := "--max-away"
		if o.value == "" {
			flag = "--soak"
		}
		return "", console.Usagef("run %s of %s was planned with --via %s, where %s does not apply", at.status.Run, at.status.Cluster, via, flag)
	}

	var messages []string
	if o.value != "" {
		message, err := o.checkMaxAway(ctx, at)
		if err != nil {
			return "", err
		}
		messages = append(messages, message)
	}
	if o.soak != nil {
		messages = append(messages, describeNewSoak(*o.soak))
	}

	err = at.updateControl(ctx, func(c *runstate.Control) {
		if o.value != "" {
			c.MaxAway = &runstate.MaxAwayRequest{Value: o.maxAway(), Request: w}
		}
		if o.soak != nil {
			c.Soak = &runstate.SoakRequest{Seconds: int(o.soak.Seconds()), Request: w}
		}
	})

	return strings.Join(messages, "; "), err
}

func describeNewSoak(soak time.Duration) string {
	if soak == 0 {
		return "--soak is now 0: no workload waits for a soak any more"
	}
	return fmt.Sprintf("--soak is now %s: half of each workload stays until its first pod has run on a new worker for %s", plan.FormatSoak(soak), humanize.Duration(soak))
}

// checkMaxAway returns what the new limit means, or refuses it.
func (o *limitOptions) checkMaxAway(ctx context.Context, at runState) (message string, err error) {
	p, err := at.problemWithCurrentLimits(ctx)
	if err != nil {
		return "", err
	}

	workers := p.SizeOf(cluster.RoleNode)
	away := min(p.WithMaxAway(o.amount).MaxWorkersAway(), workers)
	message = fmt.Sprintf("--max-away is now %s: up to %d of %d workers at a time, by the group sizes in the plan", o.maxAway(), away, workers)

	share := at.status.Control.Fleet
	if share == nil || away <= share.Workers {
		return message, nil
	}

	counted := fmt.Sprintf("fleet %s counts %s of %s against its --max-nodes-away", console.Cell(share.ID), console.Count(share.Workers, "worker", "workers"), at.status.Cluster)
	if !o.force {
		return "", console.Refusef("%s, and --max-away %s is %d; add --force to exceed the fleet's limit", counted, o.maxAway(), away)
	}

	return message + "; warning: " + counted + ", and may now exceed it", nil
}

// problemWithCurrentLimits returns the plan's problem with the limits of the current spec. As in a run, a group's successors are launched
// together only if the plan has said so.
func (at runState) problemWithCurrentLimits(ctx context.Context) (plan.Problem, error) {
	p := at.record.Plan.Problem.ReplacedByMuster()
	stored, err := store.Read(ctx, at.store, p.Cluster)
	if err != nil {
		return p, err
	}

	spec, err := stored.Parse()
	if err != nil {
		return p, err
	}

	policies, err := limit.Policies(spec)
	if err != nil {
		return p, console.Usagef("%s: %w", p.Cluster, err)
	}

	p.Groups = slices.Clone(p.Groups)
	for i, g := range p.Groups {
		budget := policies[g.Name].Budget(g.Size(), p.Cloud == cluster.AWS)
		budget.Together = budget.Together && g.RollingUpdate.Together
		p.Groups[i].RollingUpdate = budget
	}

	return p, nil
}
