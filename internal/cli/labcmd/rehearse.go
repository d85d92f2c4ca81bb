package labcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/fault"
	"github.com/muster-dev/muster/internal/shell"
)

type rehearseOptions struct {
	files     []string
	to        string
	plan      string
	planFlags cmdflags.Plan
	release   cmdflags.Release
	protocol  string
	fault     string
	output    string
	dir       string
	verbose   bool

	api apiServerOptions
}

// NewRehearse returns the command muster rehearse, which simulates a cluster's migration on this machine.
func NewRehearse(s console.Streams) *cobra.Command {
	var o rehearseOptions
	cmd := &cobra.Command{
		Use:   "rehearse -f MANIFEST [MANIFEST...] [--to hybrid|none]",
		Short: "Simulate a cluster's migration off gossip on this machine",
		Long: `Simulate a cluster's migration with processes on this machine. A rehearsal reads
a kOps manifest, creates the same plan as "muster plan -f", and runs each step
while a probe on every simulated worker calls the API. It changes no cluster,
needs no credentials, and runs neither kOps nor your workloads.

With --plan, it rehearses a saved plan. To start from the current state of a real
cluster instead of a manifest, use "muster rehearse cluster NAME".

A cluster of more than 12 workers is scaled down to two or three workers per
instance group, and similar instance groups are left out. The report lists them.

The verdict is PASS (exit code 0) if every rule is met, for example that no worker
loses the API. If this machine is overloaded, the rehearsal is repeated. After
three such attempts, the verdict is INCONCLUSIVE (exit code 3).
` + formatFaultKindsHelp("--fault KIND injects a failure while the first worker is being migrated:") + "\n" + console.ExitCodes,
		Example: `  muster rehearse -f cluster.yaml --to none
  muster rehearse -f cluster.yaml --plan plan.yaml
  muster rehearse -f cluster.yaml --via lab
  muster rehearse -f cluster.yaml --fault control-plane-killed
  muster rehearse -f cluster.yaml -o json > evidence.json
  muster rehearse cluster atlas.k8s.local --state s3://kops-state`,
		RunE: func(cmd *cobra.Command, args []string) error {
			// A shell turns -f *.yaml into one flag and the rest as arguments.
			for _, name := range args {
				if _, err := os.Stat(name); err != nil && !console.LooksLikeFile(name) {
					return console.CommandLinef(cmd, "no file %q", name)
				}
			}
			o.files = append(o.files, args...)
			return rehearseManifests(cmd.Context(), s, o)
		},
	}
	cmd.AddCommand(newRehearseCluster(s))
	o.addTo(cmd)
	o.release.AddTo(cmd)
	cmd.Flags().StringSliceVarP(&o.files, "filename", "f", nil, "kOps `manifest` with Cluster and InstanceGroups, or - for standard input; further files may follow as arguments")
	return cmd
}

// addTo gives a command the flags of both forms of muster rehearse.
func (o *rehearseOptions) addTo(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&o.to, "to", "none", "DNS mode to migrate to: hybrid or none")
	f.StringVar(&o.plan, "plan", "", "rehearse the plan in `file` instead of creating one; the plan sets the DNS mode")
	f.StringVar(&o.protocol, "overlay", "", protocolUsage+" (default: the same as the cluster's nodes)")
	f.StringVar(&o.fault, "fault", "", "`kind` of failure to inject, as listed above")
	o.api.addTo(f)
	console.CompleteFlag(cmd, "to", string(cluster.Hybrid), string(cluster.None))
	o.planFlags.AddTo(cmd)
	console.CompleteFlag(cmd, "overlay", gossipProtocols...)
	console.CompleteFlag(cmd, "fault", fault.Names()...)
	f.StringVarP(&o.output, "output", "o", "", "json prints the report as JSON on standard output")
	f.StringVar(&o.dir, "dir", "", "keep the logs, configurations and probe samples in this `directory` (default: a temporary directory that is removed)")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "print every action and check")
}

const protocolUsage = "gossip `protocol` of the simulated nodes: weave, kops-memberlist, both, or Muster's native"

// gossipProtocols are the values of --overlay.
var gossipProtocols = []string{string(lab.Native), string(lab.Weave), string(lab.KopsMemberlist), string(lab.Both)}

func formatFaultKindsHelp(heading string) string {
	var b strings.Builder
	b.WriteString("\n" + heading + "\n")
	for _, k := range fault.Kinds {
		fmt.Fprintf(&b, "  %-22s %s\n", k.Name, k.What)
	}
	return b.String()
}

// planOptions validates the flags, and returns the options for the planner.
func (o rehearseOptions) planOptions() (plan.Options, error) {
	ask, err := o.planFlags.Options(cluster.DNSMode(o.to))
	switch {
	case ask.To != cluster.Hybrid && ask.To != cluster.None:
		return ask, console.Usagef("--to %q; want hybrid or none", o.to)
	case err != nil:
		return ask, err
	case o.output != "" && o.output != "json":
		return ask, console.Usagef("-o %q; want json", o.output)
	}
	if o.protocol != "" {
		if _, err := lab.ParseMesh(o.protocol); err != nil {
			return ask, console.Usagef("--overlay %w", err)
		}
	}
	if o.fault != "" {
		_, err = fault.Find(o.fault)
	}
	return ask, err
}

// rehearsalTarget is one cluster to rehearse.
type rehearsalTarget struct {
	rehearse.Config            // only the fields about the cluster
	onPass, onFail  shell.Line // what to type next; empty for nothing
}

// runRehearse rehearses one cluster after the other.
func runRehearse(ctx context.Context, s console.Streams, o rehearseOptions, subjects []rehearsalTarget) error {
	if err := o.api.prepare(); err != nil {
		return err
	}
	binaries, err := lab.FindBinaries()
	if err != nil {
		return err
	}
	base, keep, err := workDir(o.dir)
	if err != nil {
		return err
	}
	if keep {
		defer os.Remove(base) // fails, as it should, unless it is empty
	} else {
		defer os.RemoveAll(base)
	}
	results := s
	if o.output == "json" {
		results.Out = s.Err
	}
	var all []evidence.Rehearsal
	refused := 0
	for i, subject := range subjects {
		printer := newProgressPrinter(s.Err, o.verbose)
		r, err := rehearseOne(ctx, o, subject.Config, binaries, filepath.Join(base, fmt.Sprint(i+1)), printer)
		printer.clearLiveLines()
		if errors.As(err, new(console.Refusal)) {
			refused++
			r.Refused = err.Error()
		} else if err != nil {
			return err
		}
		if !keep {
			r.Dir = ""
		}
		printRehearsal(results, r, subject)
		all = append(all, r)
	}
	result := evidence.Combine(all)
	if o.output == "json" {
		if err := console.WriteJSON(s.Out, result); err != nil {
			return err
		}
	}
	switch {
	case slices.ContainsFunc(all, evidence.Rehearsal.Failed):
		return errors.New("the rehearsal failed: " + brokenRules(all))
	case result.Inconclusive:
		return console.Findings{Err: errors.New("the rehearsal was inconclusive because this machine is overloaded; run it again when the machine is less busy, or on one with more CPUs")}
	case refused > 0:
		return console.Refusef("%d of %s could not be rehearsed", refused, humanize.Count(len(all), "cluster"))
	}
	return nil
}

// readPlan reads the plan to rehearse, which must be one of the named cluster.
func (o *rehearseOptions) readPlan(ctx context.Context, s console.Streams, name string) (plan.File, error) {
	data, err := s.ReadText(ctx, o.plan)
	if err != nil {
		return plan.File{}, console.Usagef("--plan: %w", err)
	}
	file, err := plan.Read(ctx, o.plan, data, name)
	if err != nil {
		return file, err
	}
	if file.Refused != nil || file.Problem.To == cluster.Gossip {
		return file, console.Usagef("--plan %s has %s and the target %s; a rehearsal needs a plan with steps to hybrid or None",
			o.plan, humanize.Count(len(file.Steps), "step"), file.Problem.To.Display())
	}
	return file, nil
}

// outdatedPlanError returns the error for a plan whose cluster has changed since it was made.
func outdatedPlanError(file, name string, changed []string) error {
	return &plan.FileError{
		Where: file,
		What:  "the cluster has changed since the plan was created: " + strings.Join(changed, "; "),
		Next:  "create a new plan for " + name + " with muster plan",
	}
}

// rehearseOne rehearses one cluster, or refuses it.
func rehearseOne(ctx context.Context, o rehearseOptions, cfg rehearse.Config, binaries lab.Binaries, dir string, p *progressPrinter) (evidence.Rehearsal, error) {
	cfg.Mesh, cfg.Fault = cmp.Or(lab.Mesh(o.protocol), cfg.Mesh), o.fault
	cfg.Binaries, cfg.Kubernetes, cfg.Netns = binaries, o.api.kubernetes, o.api.netns
	cfg.Dir, cfg.Progress = filepath.Join(dir, "lab"), p
	none, why := cfg.InitialEvidence(), cfg.RefusalReason()
	if why != "" {
		return none, console.Refusef("%s", why)
	}
	if len(cfg.Plan.Steps) == 0 && !cfg.Cluster.UsesNoneDNS() {
		return none, console.Usagef("%s already uses the DNS mode %s; there is nothing to rehearse", none.Cluster, cfg.Plan.Problem.To.Display())
	}
	p.printIntro(cfg)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return none, err
	}
	level := slog.LevelWarn
	if o.verbose {
		level = slog.LevelInfo
	}
	log, err := os.OpenFile(filepath.Join(dir, "lab.log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return none, err
	}
	defer log.Close()
	cfg.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: level}))
	return rehearse.Run(ctx, cfg)
}

// workDir returns the directory of the lab, and whether it stays.
func workDir(dir string) (base string, keep bool, err error) {
	if dir == "" {
		base, err = os.MkdirTemp("", "muster-")
		return base, false, err
	}
	base, err = absoluteLabDir(dir)
	if err != nil {
		return "", true, err
	}
	if entries, err := os.ReadDir(base); err == nil && len(entries) > 0 {
		return "", true, console.Usagef("--dir %s is not empty; use an empty or new directory", base)
	}
	return base, true, os.MkdirAll(base, 0o755)
}

// brokenRules lists the pass criteria that the rehearsals violated, each with its cluster, separated by commas.
func brokenRules(all []evidence.Rehearsal) string {
	var names []string
	for _, r := range all {
		for _, rule := range r.Rules {
			if rule.Broken() {
				names = append(names, "rule "+rule.ShortName()+" of "+r.Cluster)
			}
		}
	}
	return strings.Join(names, ", ")
}
