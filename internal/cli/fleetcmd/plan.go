package fleetcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

type planOptions struct {
	selection selection
	labs      []string
	ask       plan.Options
	waves     wave.Options
	output    string
}

func newPlan(s console.Streams) *cobra.Command {
	o := planOptions{ask: plan.Options{To: cluster.None, Endpoints: plan.Balancer}}
	cmd := &cobra.Command{
		Use:   "plan [PATTERN...] [-o FILE]",
		Short: "Plan the migration of many clusters, in waves",
		Long: `plan plans the migration of each cluster to None, and arranges the clusters in
waves: first a canary, then growing waves from small to large clusters, and
clusters with a higher risk last. It changes nothing in the clusters.

It leaves out clusters that are not ready to migrate, prints the reason, and
exits with code 3. If it leaves out all clusters, it exits with code 4.

Clusters that are migrated at once may share an account's quota. So they keep
the limit of kOps's rollingUpdate, unless you pass --max-away. New workers are
launched together only with --max-clusters 1, and without --max-nodes-away.

  muster fleet plan 'ci-*' --max-clusters 5 --hours 'Mon-Fri 09:00-17:00' -o waves.yaml

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			selects := len(args) > 0 || slices.ContainsFunc([]string{"state", "selector", "cloud", "topology"}, cmd.Flags().Changed)
			if len(o.labs) > 0 && selects {
				return console.Usagef("--lab cannot be combined with --state, name patterns or selectors")
			}
			return o.planAndWriteWaves(cmd.Context(), s, args)
		},
	}
	o.selection.addTo(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&o.labs, "lab", nil, "plan for the lab in this `directory` instead; may be repeated")
	f.StringSliceVar(&o.waves.Canaries, "canary", nil, "`clusters` of the first wave (default: the smallest one)")
	f.StringSliceVar(&o.waves.Last, "last", nil, "`clusters` to migrate last, with the higher-risk ones")
	f.IntVar(&o.waves.Budget.Clusters, "max-clusters", 3, "how many clusters may be in progress at once")
	f.IntVar(&o.waves.Budget.NodesAway, "max-nodes-away", 0, "how many nodes may be replaced at once in all clusters together (default: no limit)")
	f.StringVar((*string)(&o.waves.Budget.Hours), "hours", "", "maintenance `window`, such as 'Mon-Fri 09:00-17:00 Europe/Berlin' (default: always)")
	f.IntVar(&o.waves.Tolerate, "tolerate", 0, "how many clusters of a wave may fail without halting the fleet; none of the first wave may")
	cmdflags.AddMaxAway(cmd, &o.ask.MaxAway)
	cmdflags.AddSoak(cmd, &o.ask.Soak)
	f.BoolVar(&o.ask.NoTemporaryChanges, "no-bridge", false, "plan without temporary changes, as for muster plan cluster")
	f.BoolVar(&o.ask.CreateBalancer, "create-balancer", false, "let a plan create a load balancer for a cluster that has none")
	f.StringVarP(&o.output, "output", "o", "text", "text or yaml on standard output, or a `file` to write: NAME.yaml")
	return cmd
}

func (o *planOptions) validate() error {
	switch b, ext := o.waves.Budget, filepath.Ext(o.output); {
	case b.Clusters < 1:
		return console.Usagef("--max-clusters %d; want 1 or more", b.Clusters)
	case b.NodesAway < 0:
		return console.Usagef("--max-nodes-away %d; want 1 or more", b.NodesAway)
	case b.NodesAway != 0 && !o.ask.MaxAway.Percent && b.NodesAway < o.ask.MaxAway.N:
		return console.Usagef("--max-nodes-away %d; want %d or more, which one cluster needs", b.NodesAway, o.ask.MaxAway.N)
	case o.waves.Tolerate < 0:
		return console.Usagef("--tolerate %d; want 0 or more", o.waves.Tolerate)
	case o.output != "text" && o.output != "yaml" && ext != ".yaml" && ext != ".yml":
		return console.Usagef("-o %q; want text, yaml, or a file that ends in .yaml", o.output)
	}
	if err := o.waves.Budget.Hours.Check(); err != nil {
		return console.Usagef("--%w", err)
	}
	return nil
}

// planAndWriteWaves plans the selected clusters' migrations, batches them into waves, and prints or saves those.
func (o *planOptions) planAndWriteWaves(ctx context.Context, s console.Streams, patterns []string) error {
	if err := o.validate(); err != nil {
		return err
	}
	if o.output != "text" && o.output != "yaml" {
		if err := (waveFile{path: o.output}).checkOverwrite(ctx, s); err != nil {
			return err
		}
	}
	o.ask.KeepsKopsLimit = o.waves.Budget.KeepsKopsLimit()
	found, err := o.planSelectedClusters(ctx, s, patterns)
	if err != nil {
		return err
	}
	for _, line := range found.leftOut {
		fmt.Fprintln(s.Err, "left out: "+console.Cell(line))
	}
	switch {
	case len(found.members) == 0 && len(found.leftOut) > 0:
		return console.Refusef("no cluster is ready to migrate; to see the blockers: %s", o.selection.auditCommand())
	case len(found.members) == 0:
		return console.Usagef("none of the selected clusters needs a migration; to list them: %s", o.selection.auditCommand())
	}
	file, err := wave.Arrange(found.members, o.waves)
	if err != nil {
		return console.UsageError{Err: err}
	}
	if err := o.printOrSaveWaves(s, file); err != nil || len(found.leftOut) == 0 {
		return err
	}
	return console.Findings{Err: fmt.Errorf("%s left out", console.Count(len(found.leftOut), "cluster is", "clusters are"))}
}

// printOrSaveWaves writes the migration batches as -o asks: as YAML, as a table, or to a file and as a table.
func (o *planOptions) printOrSaveWaves(s console.Streams, f wave.File) error {
	data, err := f.YAML()
	if err != nil {
		return err
	}
	if o.output == "yaml" {
		_, err = s.Out.Write(data)
		return err
	}
	next := "Nothing was written. To save the plan, add -o waves.yaml.\n"
	if o.output != "text" {
		if err := atomicfile.Write(o.output, data, 0o644); err != nil {
			return console.Usagef("write the waves to %s: %w", o.output, err)
		}
		next = console.Next(waveFile{path: o.output}.command("reconcile"))
	}
	printWaves(s, f)
	_, err = fmt.Fprint(s.Out, "\n"+next)
	return err
}

// printWaves prints a table of a fleet's migration batches, with each cluster's steps, nodes and time.
func printWaves(s console.Streams, f wave.File) {
	rows, minutes := [][]string{{"WAVE", "CLUSTER", "STEPS", "NODES", "TIME"}}, 0
	for i, w := range f.Waves {
		minutes += w.Minutes(f.Budget)
		for _, m := range w.Clusters {
			takes := humanize.Minutes(m.Plan.Cost.Minutes)
			if m.Hard != "" {
				takes += "; " + m.Hard
			}
			rows = append(rows, []string{fmt.Sprint(i + 1), console.Cell(m.Name), fmt.Sprint(len(m.Plan.Steps)), humanize.Thousands(m.Plan.Replaced.Total), takes})
		}
	}
	fmt.Fprintf(s.Out, "fleet %s   %s in %s   about %s without waits\n%s\n\n", f.Short(),
		console.Count(len(rows)-1, "cluster", "clusters"), console.Count(len(f.Waves), "wave", "waves"), humanize.Minutes(minutes), describeFleetLimits(f.Budget))
	console.FoldRowsTo(s.Out, rows, s.Width())

	if text := describeExtraInstances(f); text != "" {
		fmt.Fprintf(s.Out, "\n%s\n", text)
	}
}

// describeExtraInstances returns the sentence of the cluster that runs the most extra instances; empty if Muster replaces no real workers.
func describeExtraInstances(f wave.File) string {
	most := slices.MaxFunc(f.Clusters(), func(a, b wave.Cluster) int { return a.Plan.Problem.ExtraInstances() - b.Plan.Problem.ExtraInstances() })
	text := most.Plan.Problem.DescribeExtraInstances()
	if text == "" {
		return ""
	}

	return "No cluster runs more extra instances than " + console.Cell(most.Name) + ":\n" + text
}

func describeFleetLimits(b wave.Budget) string {
	line := "limits: " + console.Count(b.Clusters, "cluster", "clusters") + " at once"
	if b.NodesAway > 0 {
		line += ", " + console.Count(b.NodesAway, "node", "nodes") + " replaced at once"
	}
	if b.Hours != "" {
		line += ", only " + string(b.Hours)
	}
	return line
}
