package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

type reconcileOptions struct {
	file   waveFile
	each   clusterFlags
	job    jobFlags
	via    string
	output string
	yes    bool
	retry  bool
	skip   []string
	index  int
	poll   time.Duration
}

const viaKubernetes = "kubernetes"

func newReconcile(s console.Streams) *cobra.Command {
	var o reconcileOptions
	cmd := &cobra.Command{
		Use:   "reconcile --plan FILE [--yes]",
		Short: "Migrate the clusters of a wave file, from here or in a Kubernetes Job",
		Long: `reconcile runs muster reconcile for each cluster of a wave file, wave by wave. It
uses the kubeconfig context that has the cluster's name. After a crash or an
interruption, run the same command to resume. Without --yes it only shows the
state of the fleet, and what is missing for a real run.

A cluster that fails is not rolled back. If more clusters fail than their wave
tolerates, those in progress finish and no others start (exit code 1). Without
--wait or a terminal, the command exits with code 3 when all remaining clusters
wait for approval, for the end of a pause, or for the maintenance window.

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.validate(cmd); err != nil {
				return err
			}
			o.file.reconcileArgs = o.repeatedArgs(cmd.Flags())
			inJob := cmd.Flags().Changed("index")
			o.each.wait = inJob || o.each.wait || !cmd.Flags().Changed("wait") && console.IsTerminal(s.Err)
			if o.output == "yaml" {
				return o.printJobManifest(cmd.Context(), s)
			}
			f, err := o.file.open(cmd.Context(), s, slices.AppendSeq(slices.Clone(o.skip), maps.Keys(o.each.contexts))...)
			switch {
			case err != nil:
				return err
			case inJob:
				return o.runIndex(cmd.Context(), s, f)
			case o.via == viaKubernetes:
				return o.runJob(cmd.Context(), s, f)
			}
			return o.migrateFleetLocally(cmd.Context(), s, f)
		},
	}
	o.file.addTo(cmd)
	o.each.addTo(cmd)
	o.job.addTo(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.yes, "yes", false, "migrate the clusters; without --yes, nothing is changed")
	f.BoolVar(&o.retry, "retry", false, "retry the clusters that have failed")
	f.StringSliceVar(&o.skip, "skip", nil, "leave these `clusters` as they are from now on; they do not count as failed")
	f.StringVar(&o.via, "via", "local", "where it runs: local or kubernetes")
	f.IntVar(&o.index, "index", 0, "migrate only the cluster at this `index` of the wave file, from 0; for the pods of the Job")
	f.DurationVar(&o.poll, "poll", 5*time.Second, "how often to read the journals")
	f.StringVarP(&o.output, "output", "o", "text", "text or json; with --via kubernetes, yaml only prints the manifest")
	console.CompleteFlag(cmd, "via", "local", viaKubernetes)
	return cmd
}

const minPoll = 100 * time.Millisecond

func (o *reconcileOptions) validate(cmd *cobra.Command) error {
	amends := o.retry || len(o.skip) > 0
	switch {
	case o.via != "local" && o.via != viaKubernetes:
		return console.Usagef("--via %q; want local or kubernetes", o.via)
	case o.poll < minPoll:
		return console.Usagef("--poll %v; want %v or more", o.poll, minPoll)
	case o.via != viaKubernetes && (o.output == "yaml" || o.job.anySet()):
		return console.Usagef("-o yaml, --image and the other flags of a Job need --via kubernetes")
	case o.output == "yaml" && (o.yes || amends):
		return console.Usagef("-o yaml only prints the manifest; leave out --yes, --retry and --skip")
	case cmd.Flags().Changed("index") && (!o.yes || amends || o.via == viaKubernetes):
		return console.Usagef("--index needs --yes, and cannot be combined with --retry, --skip or --via")
	}
	return cmp.Or(console.CheckOutput(o.output, "text", "json", "yaml"), o.each.validate())
}

// remainingClusters returns the clusters that a run may still migrate.
func (o *reconcileOptions) remainingClusters(f fleet.Fleet, at fleet.Status) (left []wave.Cluster) {
	for i, m := range f.Clusters() {
		if o.remains(at.Clusters[i]) {
			left = append(left, m)
		}
	}
	return left
}

func (o *reconcileOptions) remains(c fleet.ClusterStatus) bool {
	return (!c.Phase.Ended() || c.Phase == wave.Failed && o.retry) && !slices.Contains(o.skip, c.Name)
}

// checkPlans returns the fleet's status, or an error if this release would refuse the plan of a cluster when its turn comes.
func (o *reconcileOptions) checkPlans(ctx context.Context, f fleet.Fleet) (fleet.Status, error) {
	at, err := f.Status(ctx)
	if err != nil {
		return at, err
	}
	for i, m := range f.Clusters() {
		if !o.remains(at.Clusters[i]) {
			continue
		}
		where, done := "the plan of "+m.Name, at.Clusters[i].Done
		err := m.Plan.Usable(where)
		if err == nil {
			err = m.Plan.Resumable(ctx, where, (&statestore.Flags{Name: m.Name, State: m.State}).Shell(), done)
		}
		if refused, ok := errors.AsType[*plan.FileError](err); ok && done == 0 {
			refused.Next = "write a new wave file with muster fleet plan"
		}
		if err != nil {
			return at, err
		}
	}
	return at, nil
}

func (o *reconcileOptions) migrateFleetLocally(ctx context.Context, s console.Streams, f fleet.Fleet) error {
	at, err := o.checkPlans(ctx, f)
	if err != nil {
		return err
	}
	missing := o.each.missingPrerequisites(ctx, f.Stores, o.remainingClusters(f, at))
	if !o.yes {
		return o.printDryRun(s, f, at, missing)
	}
	if len(missing) > 0 {
		return console.UsageError{Err: missing[0]}
	}
	if err := f.Amend(ctx, at, o.skip, o.retry); err != nil {
		return err
	}

	// Each cluster's process keeps the machine awake too, but none runs while the fleet waits for its next wave.
	warn := func(text string) { console.Warnf(s.Err, "%s", text) }
	runner.BackendsOf(ctx).Awake.During(ctx, warn, func() { err = f.Run(ctx, o.fleetRunConfig(s)) })
	if err != nil && !errors.Is(err, fleet.ErrHalted) {
		return err
	}
	return o.reportEnd(ctx, s, f, nil)
}

// runIndex runs as one pod of the Job. It succeeds once the fleet can continue without its cluster.
func (o *reconcileOptions) runIndex(ctx context.Context, s console.Streams, f fleet.Fleet) error {
	members := f.Clusters()
	if o.index < 0 || o.index >= len(members) {
		return console.Usagef("--index %d; want 0 to %d", o.index, len(members)-1)
	}
	if o.index == 0 { // all pods have the same image and secrets, so the first checks for all
		at, err := o.checkPlans(ctx, f)
		if err != nil {
			return err
		}
		if missing := o.each.missingPrerequisites(ctx, f.Stores, o.remainingClusters(f, at)); len(missing) > 0 {
			return console.UsageError{Err: missing[0]}
		}
	}
	cfg := o.fleetRunConfig(s)
	cfg.Only = members[o.index].Name
	err := f.Run(ctx, cfg)
	if errors.Is(err, fleet.ErrHalted) {
		return console.Refusal{Err: err}
	}
	return err
}

func (o *reconcileOptions) fleetRunConfig(s console.Streams) fleet.Config {
	progress := newProgressLogger(s, o.file)
	return fleet.Config{
		Wait: o.each.wait, Poll: o.poll, Progress: progress,
		Migrate: func(ctx context.Context, m wave.Cluster) error { return o.each.migrateCluster(ctx, m, progress) },
	}
}

func (o *reconcileOptions) printDryRun(s console.Streams, f fleet.Fleet, at fleet.Status, missingPrerequisites []error) error {
	if err := printStatus(s, o.output, f, at); err != nil {
		return err
	}
	out := s.Out
	if o.output == "json" {
		out = s.Err
	}
	fmt.Fprintln(out)
	for _, what := range missingPrerequisites {
		fmt.Fprintf(out, "missing   %v\n", what)
	}
	_, err := fmt.Fprintln(out, "Nothing was changed. To start, add --yes.")
	return err
}

// reportEnd prints the fleet's status, and returns the error that determines the exit code. cutShort, which may be nil,
// is that error if the fleet could have continued.
func (o *reconcileOptions) reportEnd(ctx context.Context, s console.Streams, f fleet.Fleet, cutShort error) error {
	at, err := f.Status(ctx)
	if err != nil {
		return err
	}
	if err := printStatus(s, o.output, f, at); err != nil {
		return err
	}
	advice := errors.New(o.file.advice(at))
	switch at.State {
	case fleet.Done:
		return nil
	case fleet.Halted, fleet.Incomplete, fleet.Unknown:
		return advice
	case fleet.Migrating:
		return cmp.Or(cutShort, at.In(wave.Migrating)[0].LockedError())
	}
	return cmp.Or[error](cutShort, console.Findings{Err: advice})
}

// progressLogger prints progress messages, one timestamped line each. It is safe for concurrent use.
type progressLogger struct {
	log  *log.Logger
	file waveFile
}

func newProgressLogger(s console.Streams, file waveFile) progressLogger {
	return progressLogger{log.New(s.Err, "", log.Ltime), file}
}

// Note logs a progress message as one sanitized, timestamped line.
func (t progressLogger) Note(text string) { t.log.Print(console.Cell(text)) }

// Changed logs a cluster's new migration status, with the command to approve it if it waits for approval.
func (t progressLogger) Changed(c fleet.ClusterStatus) {
	line := c.Name + " " + c.String()
	if c.Phase == wave.AwaitingApproval {
		line += "; approve with: " + t.file.command("approve").String()
	}
	t.Note(line)
}
