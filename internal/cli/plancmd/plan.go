package plancmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/node/daemon"
)

// planOptions are the flags of both forms of muster plan.
type planOptions struct {
	to           string
	planFlags    cmdflags.Plan
	output       string
	format, file string // of output; plannerOptions sets them
	next         nextCommands
	upgrade      audit.Upgrade
	current      specchange.Current
	manifest     []byte // of -f; nil for muster plan cluster

	explain     string
	verbose     bool
	whyNot      string
	diff        string
	specChanges cmdflags.SpecChanges
}

// NewPlan returns the muster plan command, which finds and prints a safe order of migration steps.
func NewPlan(s console.Streams) *cobra.Command {
	var (
		o       planOptions
		files   []string
		release cmdflags.Release
	)
	cmd := &cobra.Command{
		Use:   "plan -f MANIFEST | plan cluster NAME",
		Short: "Plan a migration in which every node can always reach the API",
		Long: `plan finds an order of steps that migrates a cluster to another DNS mode. It
checks that every node can always reach the API, even if nodes reboot, workers
are added or removed, or a control-plane node fails. It prints the steps, the
duration, any API downtime, and until which step you can roll back. If no order
is safe, it shows what would go wrong and exits with code 4. It changes nothing.

With -f it reads only a manifest, and assumes that the cluster matches it.
"muster plan cluster NAME" reads the state store and the cloud instead.

  muster plan -f cluster.yaml --to none
  muster plan -f cluster.yaml --why-not 'roll control plane first'
  muster plan -f cluster.yaml -o plan.html
  muster plan -f cluster.yaml --spec-changes
` + helpForWhyNotFlag() + "\n" + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(files) == 0 {
				return console.Usagef("no cluster; pass a manifest with -f, or run muster plan cluster NAME")
			}
			o.specChanges.Files = files
			ask, err := o.plannerOptions()
			if err != nil {
				return err
			}
			if err := o.checkOutputFile(cmd.Context(), s, files...); err != nil {
				return err
			}
			m, err := s.ReadManifest(cmd.Context(), files...)
			if err != nil {
				return err
			}
			o.manifest = m.Data
			o.next, o.current = nextCommands{manifest: console.FileArgs(files)}, specchange.Current{Spec: m.Spec, Manifest: m.Data}
			problem, facts, err := release.Problem(m, ask)
			if err != nil {
				return err
			}
			fields, err := audit.ReadManifest(m.Data)
			if err != nil {
				return console.Usagef("%s: %w", m.Name, err)
			}
			in := audit.Input{Spec: m.Spec, Manifest: fields, Version: string(release)}
			in.Reader = verdict.ReaderOfManifest(cmd.Context(), in)
			o.upgrade = observe.CheckUpgrade(in, &problem)
			found, err := plan.Find(cmd.Context(), problem)
			if err != nil {
				return err
			}
			return o.print(cmd.Context(), s, found, facts)
		},
	}
	cmd.AddCommand(newPlanCluster(s))
	o.addTo(cmd)
	cmd.Flags().StringArrayVarP(&files, "filename", "f", nil, "kOps `manifest` with a Cluster and its InstanceGroups, or - for standard input; repeatable")
	release.AddTo(cmd)
	groupFlags(cmd, "filename", "kops-version")
	return cmd
}

func (o *planOptions) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "none", "DNS mode to migrate to: none, hybrid or gossip")
	f.StringVarP(&o.output, "output", "o", "text", "`format` on standard output (text, json, yaml, html, mermaid, dot), or a file to write: NAME.yaml, .json, .html, .mmd, .dot")
	f.StringVar(&o.explain, "explain", "", "show the commands, checks and rollback of one `step`, by number or ID")
	f.StringVar(&o.whyNot, "why-not", "", "check another `order` of steps, and show where a node would lose the API")
	f.StringVar(&o.diff, "diff", "", "show how the plan differs from the one in `file`")
	console.CompleteFlag(cmd, "to", string(cluster.Hybrid), string(cluster.None), string(cluster.Gossip))
	o.specChanges.AddTo(cmd)
	o.planFlags.AddTo(cmd)
}

// groupFlags arranges the help of both forms of muster plan, which differ in the flags that name the cluster.
func groupFlags(cmd *cobra.Command, clusterFlags ...string) {
	console.GroupFlags(cmd, "Cluster", clusterFlags...)
	console.GroupFlags(cmd, "Migration", append([]string{"to"}, cmdflags.PlanFlags...)...)

	output := []string{"output", "explain", "why-not", "diff", "spec-changes"}
	if cmd.Flags().Lookup("verbose") != nil { // a manifest has no workloads
		output = append(output, "verbose")
	}
	console.GroupFlags(cmd, "Output", output...)
}

func helpForWhyNotFlag() string {
	var b strings.Builder
	b.WriteString("\n--why-not takes 'without STEP', 'STEP first', 'STEP last', 'STEP before STEP',\nwhere STEP is a step's ID, or one of these orders:\n")
	rows := lists.Map(plan.ProposalNames(), func(p [2]string) []string { return []string{"'" + p[0] + "'", p[1]} })
	console.FoldRowsTo(&b, rows, console.HelpWidth)
	return b.String()
}

// plannerOptions validates the flags, and returns the options for the planner.
func (o *planOptions) plannerOptions() (plan.Options, error) {
	a, err := o.planFlags.Options(cluster.DNSMode(o.to))
	switch {
	case !slices.Contains([]cluster.DNSMode{cluster.Hybrid, cluster.None, cluster.Gossip}, a.To):
		return a, console.Usagef("--to %q; want hybrid, none or gossip", o.to)
	case err != nil:
		return a, err
	case countNonEmpty(o.explain, o.whyNot, o.diff) > 1:
		return a, console.Usagef("--explain, --why-not and --diff cannot be combined; pass only one")
	case o.specChanges.Format != "" && (countNonEmpty(o.explain, o.whyNot, o.diff) > 0 || o.output != "text"):
		return a, console.Usagef("--spec-changes prints only the changes; leave out -o, --explain, --why-not and --diff")
	}
	if err := o.specChanges.ChooseFormat("--spec-changes"); err != nil {
		return a, err
	}
	o.format, o.file, err = o.parseOutput()
	return a, err
}

func countNonEmpty(texts ...string) (n int) {
	for _, t := range texts {
		if t != "" {
			n++
		}
	}
	return n
}

// planFormats are formats by file extension.
var planFormats = map[string]string{".yaml": "yaml", ".yml": "yaml", ".json": "json", ".html": "html", ".mmd": "mermaid", ".dot": "dot"}

// parseOutput reads -o: a format, or a file whose extension is that of one.
func (o *planOptions) parseOutput() (format, file string, err error) {
	if slices.Contains([]string{"text", "json", "yaml", "html", "mermaid", "dot"}, o.output) {
		return o.output, "", nil
	}
	if f, ok := planFormats[filepath.Ext(o.output)]; ok {
		return f, o.output, nil
	}
	return "", "", console.Usagef("-o %q; want text, json, yaml, html, mermaid, dot, or a file that ends in .yaml, .json, .html, .mmd or .dot", o.output)
}

// checkOutputFile refuses a file of -o that the command reads, or that is YAML or JSON and not a plan.
func (o *planOptions) checkOutputFile(ctx context.Context, s console.Streams, inputs ...string) error {
	if o.file == "" {
		return nil
	}

	err := console.CheckNotInput(o.file, append(inputs, o.diff)...)
	if err == nil && (o.format == "yaml" || o.format == "json") {
		_, err = s.CheckOverwrite(ctx, o.file, plan.Format)
	}
	return err
}

// print prints a plan, or the result of --explain, --why-not, --diff or --spec-changes.
func (o *planOptions) print(ctx context.Context, s console.Streams, found plan.Plan, facts []plan.Fact) error {
	p := found.Problem
	if ask, _ := o.plannerOptions(); ask.Via == "" && p.Via == plan.Terraform {
		fmt.Fprintln(s.Err, "muster: Terraform seems to manage the cluster, so this is a plan --via terraform; if it does not, pass --via kops")
	}
	found.BinaryVersion = daemon.Version()
	file := plan.NewFile(found, facts)
	changes, err := specchange.Of(found, o.current)
	if err != nil {
		return err
	}
	if !changes.IsEmpty() && p.Via != plan.Lab {
		o.upgrade.Expect = append(o.upgrade.Expect, specChangesExpectation(changes))
	}
	switch {
	case o.specChanges.Format != "" && found.Refused == nil:
		_, err := o.specChanges.Print(ctx, s, changes)
		return err
	case o.specChanges.Format != "": // standard output may be a patch file
		return console.Refusef("no plan for %s: %s", p.Cluster, found.Refused.Why)
	case o.whyNot != "":
		return o.printWhyNot(ctx, s, file)
	case o.diff != "":
		return o.printDiff(ctx, s, file)
	case o.explain != "" && found.Refused == nil:
		step, err := found.FindStep(o.explain)
		if err != nil {
			return console.Usagef("--explain: %w", err)
		}
		_, err = fmt.Fprint(s.Out, explain.Step(file, step))
		return err
	}
	if err := o.write(s, file, nil); err != nil {
		return err
	}
	switch {
	case len(p.Blocked) > 1:
		return console.Refusef("no plan for %s: %s; and %s", p.Cluster, p.Blocked[0], console.Count(len(p.Blocked)-1, "more blocker", "more blockers"))
	case found.Refused != nil:
		return console.Refusef("no plan for %s: %s", p.Cluster, found.Refused.Why)
	}
	return nil
}

// write renders the plan to standard output; or to a file, and as text to standard
// output. A refusal makes no plan file.
func (o *planOptions) write(s console.Streams, f plan.File, trace []string) error {
	format, path := o.format, o.file
	data, err := o.render(s, f, format, trace)
	if err != nil {
		return err
	}
	if path == "" {
		if _, err = s.Out.Write(data); err == nil && format == "text" && len(f.Steps) > 0 && console.IsTerminal(s.Err) {
			fmt.Fprintln(s.Err, "muster: next: "+o.next.afterText(f.Problem))
		}
		return err
	}
	if _, err := fmt.Fprint(s.Out, o.renderText(s, f)); err != nil {
		return err
	}
	if f.Refused != nil && (format == "yaml" || format == "json") {
		return nil
	}
	if err := atomicfile.Write(path, data, 0o644); err != nil {
		return console.Usagef("write the plan to %s: %w", path, err)
	}
	fmt.Fprintf(s.Err, "muster: wrote %s\n", path)
	if next := o.next.afterFile(f.Problem, path); (format == "yaml" || format == "json") && len(f.Steps) > 0 && next != "" {
		fmt.Fprintln(s.Err, "muster: next: "+next)
	}
	return nil
}

// render returns a plan in format. HTML, Mermaid and DOT also show trace, a counterexample of --why-not, if any.
func (o *planOptions) render(s console.Streams, f plan.File, format string, trace []string) ([]byte, error) {
	if o.upgrade.Impact != nil && f.Refused == nil {
		f.Impact = o.upgrade.Impact
	}

	switch format {
	case "json":
		return f.JSON()
	case "yaml":
		return f.YAML()
	case "html":
		return []byte(explain.HTML(f, trace)), nil
	case "mermaid":
		return []byte(explain.Mermaid(f, trace)), nil
	case "dot":
		return []byte(explain.Dot(f, trace)), nil
	default:
		return []byte(o.renderText(s, f)), nil
	}
}

// renderText returns a plan as text, wrapped for the terminal or else to the page width.
func (o *planOptions) renderText(s console.Streams, f plan.File) string {
	var b strings.Builder
	if len(f.Problem.Blocked) > 0 {
		b.WriteString(explain.NoPlanHeading(f.Problem) + "BLOCKERS\n")
		for _, why := range f.Problem.Blocked {
			console.PrintAdvice(&b, s.Width(), "-", why)
		}
		return b.String()
	}
	b.WriteString(console.FoldText(s.Fit(explain.Plan(f))))
	if f.Refused == nil {
		statestore.PrintUpgrade(&b, s.Width(), o.upgrade)
		findings.PrintImpact(&b, s.Width(), o.upgrade.Impact, o.verbose)
	}
	return b.String()
}

// printWhyNot answers --why-not: as text, or as a drawing with the counterexample in it.
func (o *planOptions) printWhyNot(ctx context.Context, s console.Streams, f plan.File) error {
	idea, err := plan.WhyNot(ctx, f.Plan, o.whyNot)
	if err != nil {
		return console.Usagef("--why-not: %w", err)
	}
	switch {
	case o.format == "json":
		err = console.WriteJSON(s.Out, idea)
	case o.format == "text" || o.format == "yaml" || idea.Safe():
		_, err = fmt.Fprint(s.Out, explain.Proposal(idea))
	default:
		err = o.write(s, f, idea.Violations[0].Trace)
	}
	if err != nil {
		return err
	}
	if !idea.Safe() {
		return console.Findings{Err: fmt.Errorf("the order %q is unsafe: it violates the invariant %q", o.whyNot, idea.Violations[0].Invariant)}
	}
	return nil
}

// specChangesExpectation returns a plan's note to repeat its spec edits in git or Terraform, if the spec is there.
func specChangesExpectation(changes specchange.Changes) audit.Expectation {
	return audit.Expectation{Topic: "Spec changes", Text: "the plan edits " + changes.Summary() + ". If you keep the spec in git or in " +
		"terraform-provider-kops, change it there too, or the next kops replace or terraform apply undoes that. --spec-changes prints the change"}
}
