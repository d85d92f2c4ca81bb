package fleetcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2/maybe"
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/planflags"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/fleet/wave"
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
	o := planOptions{ask: plan.Options{To: cluster.None, Via: plan.Kops, Endpoints: plan.Balancer}}
	cmd := &cobra.Command{
		Use:   "plan [PATTERN...] [-o FILE]",
		Short: "Put the clusters that can leave gossip into waves",
		Long: `plan makes each cluster's plan to none, and puts the clusters into waves: a canary,
then growing waves from cheap to costly, the hard cases last. It only reads. Clusters
that cannot go are left out, each with the reason (exit 3; 4 if none can go).

  muster fleet plan 'ci-*' --max-clusters 5 --hours 'Mon-Fri 09:00-17:00' -o waves.yaml

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			selects := len(args) > 0 || slices.ContainsFunc([]string{"state", "selector", "cloud", "topology"}, cmd.Flags().Changed)
			if len(o.labs) > 0 && selects {
				return console.Usagef("--lab names the clusters already; leave state stores and selectors out")
			}
			return o.run(cmd.Context(), s, args)
		},
	}
	o.selection.addTo(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&o.labs, "lab", nil, "plan for the lab in this `directory` instead; once for each")
	f.StringSliceVar(&o.waves.Canaries, "canary", nil, "`clusters` of the first wave (default: the cheapest one)")
	f.StringSliceVar(&o.waves.Last, "last", nil, "`clusters` that go with the hard cases")
	f.IntVar(&o.waves.Budget.Clusters, "max-clusters", 3, "clusters that are under way at once")
	f.IntVar(&o.waves.Budget.NodesAway, "max-nodes-away", 0, "nodes that may be away at once in all clusters together (default: no limit)")
	f.StringVar((*string)(&o.waves.Budget.Hours), "hours", "", "`times` in which to work, such as 'Mon-Fri 09:00-17:00 Europe/Berlin' (default: always)")
	f.IntVar(&o.waves.Tolerate, "tolerate", 0, "clusters of a wave that may fail without halting the fleet; never a canary")
	planflags.AddMaxAway(cmd, &o.ask.MaxAway)
	f.BoolVar(&o.ask.NoBridge, "no-bridge", false, "as for muster plan")
	f.BoolVar(&o.ask.CreateBalancer, "create-balancer", false, "a load balancer may be made where a spec asks for none")
	f.StringVarP(&o.output, "output", "o", "text", "text or yaml on standard output, or a `file` to write: NAME.yaml")
	return cmd
}

func (o *planOptions) check() error {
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

func (o *planOptions) run(ctx context.Context, s console.Streams, patterns []string) error {
	if err := o.check(); err != nil {
		return err
	}
	if o.output != "text" && o.output != "yaml" {
		if err := (waveFile{path: o.output}).checkOverwrite(ctx, s); err != nil {
			return err
		}
	}
	found, err := o.candidates(ctx, s, patterns)
	if err != nil {
		return err
	}
	for _, line := range found.leftOut {
		fmt.Fprintln(s.Err, "left out: "+console.Cell(line))
	}
	switch {
	case len(found.members) == 0 && len(found.leftOut) > 0:
		return console.Refusef("no cluster can go; muster fleet audit says what is in the way")
	case len(found.members) == 0:
		return console.Usagef("none of the selected clusters has to leave gossip; muster fleet audit lists them")
	}
	file, err := wave.Arrange(found.members, o.waves)
	if err != nil {
		return console.UsageError{Err: err}
	}
	if err := o.write(s, file); err != nil || len(found.leftOut) == 0 {
		return err
	}
	return console.Findings{Err: fmt.Errorf("%s left out", console.Count(len(found.leftOut), "cluster is", "clusters are"))}
}

func (o *planOptions) write(s console.Streams, f wave.File) error {
	data, err := f.YAML()
	if err != nil {
		return err
	}
	if o.output == "yaml" {
		_, err = s.Out.Write(data)
		return err
	}
	next := "nothing was written; add -o waves.yaml\n"
	if o.output != "text" {
		if err := maybe.WriteFile(o.output, data, 0o644); err != nil {
			return console.Usagef("write the waves to %s: %w", o.output, err)
		}
		next = console.Next(waveFile{path: o.output}.command("reconcile"))
	}
	printWaves(s, f)
	_, err = fmt.Fprint(s.Out, "\n"+next)
	return err
}

func printWaves(s console.Streams, f wave.File) {
	about := func(minutes int) string { return console.Duration(time.Duration(minutes) * time.Minute) }
	rows, minutes := [][]string{{"WAVE", "CLUSTER", "STEPS", "REPLACED", "TAKES"}}, 0
	for i, w := range f.Waves {
		minutes += w.Minutes(f.Budget)
		for _, m := range w.Members {
			takes := about(m.Plan.Cost.Minutes)
			if m.Hard != "" {
				takes += "; " + m.Hard
			}
			rows = append(rows, []string{fmt.Sprint(i + 1), console.Cell(m.Name), fmt.Sprint(len(m.Plan.Steps)), fmt.Sprint(m.Plan.Replaced.Total), takes})
		}
	}
	fmt.Fprintf(s.Out, "fleet %s   %s in %s   about %s of work\n%s\n\n", f.Short(),
		console.Count(len(rows)-1, "cluster", "clusters"), console.Count(len(f.Waves), "wave", "waves"), about(minutes), budgetLine(f.Budget))
	console.FoldRowsTo(s.Out, rows, s.Width())
}

func budgetLine(b wave.Budget) string {
	line := "budget: " + console.Count(b.Clusters, "cluster", "clusters") + " at once"
	if b.NodesAway > 0 {
		line += ", " + console.Count(b.NodesAway, "node", "nodes") + " away"
	}
	if b.Hours != "" {
		line += ", " + string(b.Hours)
	}
	return line
}
