package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/gateflags"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/labctl"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/node/daemon"
)

// NewReconcile returns muster reconcile.
func NewReconcile(s console.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reconcile cluster NAME | lab",
		Short: "Carry a plan out, go on after a crash, go back when asked",
		Long: `reconcile carries a plan out that muster plan made, one action at a time. After each
it asks gates, and only those that pass let it go on: what fails and what is unknown
both stop it. Everything is journalled in the state store before and after, so that
the same command goes on where an earlier one was stopped, interrupted or killed.

  muster plan cluster atlas.k8s.local --to none -o plan.yaml
  muster reconcile cluster atlas.k8s.local --plan plan.yaml          shows what it would do
  muster reconcile cluster atlas.k8s.local --plan plan.yaml --yes    does it
  muster reconcile cluster atlas.k8s.local --yes                     goes on
  muster reconcile status atlas.k8s.local

Some steps wait for approval: see muster reconcile approve. With --wait=false, or
without a terminal, the run exits with code 3 there and at a pause, and prints the
command to type. Nothing has failed.

` + console.ExitCodes,
	}
	cmd.AddCommand(newReconcileCluster(s), newReconcileLab(s), newReconcileStatus(s), newReconcilePause(s), newReconcileResume(s),
		newReconcileApprove(s), newReconcileRelease(s), newReconcileLimit(s),
		newReconcileAbort(s), newReconcileRollback(s), newReconcileUnlock(s))
	return cmd
}

// runFlags name the cluster whose plan is carried out: one in a state store, or
// a lab, which has a store of its own.
type runFlags struct {
	statestore.Flags
	dir string
	// resumeArgs are the flags that a printed command needs to resume the run; see [flagMemory.args].
	resumeArgs string
}

func (f *runFlags) AddTo(cmd *cobra.Command) {
	f.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&f.dir, "dir", "", "the lab's `directory`, for a plan that is carried out on a lab")
}

// resolve finds out which cluster in which store is meant.
func (f *runFlags) resolve(cmd *cobra.Command, args []string) error {
	if f.dir == "" {
		return f.ParseName(cmd, args)
	}
	if len(args) > 0 {
		return console.Usagef("%s: --dir names the cluster already, the lab's; leave %q out", cmd.CommandPath(), args[0])
	}
	dir, err := filepath.Abs(f.dir)
	if err != nil {
		return err
	}
	name := labctl.StoredCluster(dir)
	if st, err := (labctl.Client{Dir: dir}).Status(cmd.Context()); err == nil {
		name = st.Cluster
	} else if name == "" {
		return console.Usagef("no lab answers: %w --dir %s", err, f.dir)
	}
	f.dir, f.Name, f.State = dir, name, "file://"+labctl.StoreDir(dir)
	return os.MkdirAll(labctl.StoreDir(dir), 0o755)
}

// Args returns the arguments that name the same cluster in another command.
func (f *runFlags) Args() string {
	if f.dir != "" {
		return "--dir " + console.Quote(f.dir)
	}
	return f.Flags.Args()
}

// reconcileOptions are the flags of commands that carry something out.
type reconcileOptions struct {
	runFlags
	executorFlags
	plan    string
	yes     bool
	shadow  bool
	wait    bool
	output  string
	verbose bool
	gates   gateflags.Flags
	missing error // what --yes would need and a dry run does not

	flags       flagMemory
	past        history
	removeAlias func() // nil unless kops was given a temporary file
}

// isDry reports whether nothing will be changed.
func (o *reconcileOptions) isDry() bool { return !o.yes || o.shadow }

func (o *reconcileOptions) addExecutor(cmd *cobra.Command) {
	o.flags.add(cmd, o.executorFlags.addTo, false)
}

func (o *reconcileOptions) addCommon(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.yes, "yes", false, "do it; without, show what would be done and change nothing")
	f.BoolVar(&o.wait, "wait", false, "keep running while waiting for approval or paused (default: on a terminal)")
	f.StringVarP(&o.output, "output", "o", "text", "text or json")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "every gate gets a line, and what actions say")
	o.flags.add(cmd, o.gates.AddTo, true)
}

func newReconcileCluster(s console.Streams) *cobra.Command {
	var o reconcileOptions
	cmd := &cobra.Command{
		Use:   "cluster NAME [--plan FILE] [--yes]",
		Short: "Carry a plan out on a cluster, or go on with the one under way",
		Long: `cluster carries a plan out on a cluster of the state store. Without --plan it goes on
with the plan that is under way. Without --yes it shows the steps that are left, what
they need and what would be done, and changes nothing: read-only credentials are
enough. --shadow asks every gate besides.

Every start verifies that the kubeconfig, the cloud account and the state store belong
to the cluster (exit 2 if not). A run remembers its flags; those that you pass win.

Refused (exit 4) are a plan that was made from another state of the cluster, and
one that only a person can go through on its cloud; the refusal says how. A
cluster that changes in the middle stops the run. While one process carries a
plan out, others are kept away by a lock in the state store (exit 5). A run that
does not wait exits where it needs approval or is paused (exit 3).

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.resolve(cmd, args); err != nil {
				return err
			}
			return o.carryOut(cmd, s, report.Forward, "")
		},
	}
	o.Flags.AddTo(cmd)
	o.addPlan(cmd)
	o.addExecutor(cmd)
	return cmd
}

func newReconcileLab(s console.Streams) *cobra.Command {
	var o reconcileOptions
	cmd := &cobra.Command{
		Use:   "lab --dir DIR [--plan FILE] [--yes]",
		Short: "Carry a plan out on a lab that muster lab up keeps running",
		Long: `lab carries a plan out that was made with --via lab, on a lab that is up. The lab
keeps lock and journal in its own directory.

  muster lab up -f cluster.yaml
  muster plan -f cluster.yaml --via lab -o plan.yaml
  muster reconcile lab --plan plan.yaml --yes

` + console.ExitCodes,
		Args: console.NoArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.resolve(cmd, args); err != nil {
				return err
			}
			return o.carryOut(cmd, s, report.Forward, "")
		},
	}
	cmd.Flags().StringVar(&o.dir, "dir", labctl.DefaultDir(), "the lab's `directory`")
	o.addPlan(cmd)
	return cmd
}

func (o *reconcileOptions) addPlan(cmd *cobra.Command) {
	o.addCommon(cmd)
	cmd.Flags().StringVar(&o.plan, "plan", "", "plan `file` that muster plan wrote (default: the plan under way)")
	cmd.Flags().BoolVar(&o.shadow, "shadow", false, "ask all gates once, and change nothing")
}

func newReconcileAbort(s console.Streams) *cobra.Command {
	var o reconcileOptions
	var why string
	cmd := &cobra.Command{
		Use:   "abort NAME [--yes]",
		Short: "End a run where it is, and take its bridges down",
		Long: `abort ends a run: it goes no further, and what the plan put up only for a while is
taken down. It does not go back; see muster reconcile rollback. Where a node still
needs a bridge it is refused (exit 4), and nothing is taken down.

A run that is under way in another process is asked to do this after the action that
it is at.

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.resolve(cmd, args); err != nil {
				return err
			}
			asked, err := o.askToAbort(cmd.Context(), s, why)
			if asked || err != nil {
				return err
			}
			return o.carryOut(cmd, s, report.Abort, "")
		},
	}
	o.runFlags.AddTo(cmd)
	o.addCommon(cmd)
	o.addExecutor(cmd)
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journal")
	return cmd
}

func newReconcileRollback(s console.Streams) *cobra.Command {
	var o reconcileOptions
	var to string
	cmd := &cobra.Command{
		Use:   "rollback NAME [--to STEP] [--yes]",
		Short: "Go back to where the cluster was before the plan, or after one of its steps",
		Long: `rollback finds the cheapest way back from where the cluster is now, proves it as a
plan is proven, and carries it out. It goes on by itself when it is started again.
Where no order of steps back keeps every node's way, it is refused (exit 4).

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.resolve(cmd, args); err != nil {
				return err
			}
			if !cmd.Flags().Changed("to") {
				at, err := o.runState(cmd.Context(), s)
				if err != nil {
					return err
				}
				if leg := at.status.Leg; leg.Direction == report.Back && leg.Done < len(leg.Steps) {
					to = fmt.Sprint(leg.After)
				}
			}
			return o.carryOut(cmd, s, report.Back, to)
		},
	}
	o.runFlags.AddTo(cmd)
	o.addCommon(cmd)
	o.addExecutor(cmd)
	cmd.Flags().StringVar(&to, "to", "0", "the `step` of the plan behind which to end, by number or name; 0 is where it began (default: that of the rollback under way, else 0)")
	return cmd
}

// carryOut carries a plan out in one direction, or shows what that would do.
func (o *reconcileOptions) carryOut(cmd *cobra.Command, s console.Streams, d report.Direction, to string) error {
	ctx := cmd.Context()
	if err := console.CheckOutput(o.output, "text", "json"); err != nil {
		return err
	}
	if _, err := o.checkFlags(); err != nil {
		return err
	}
	st, err := o.Open(ctx, s)
	if err != nil {
		return err
	}
	file, err := o.planFile(ctx, s, st)
	if err != nil {
		return err
	}
	if o.past, err = readHistory(ctx, st, file); err != nil {
		return err
	}
	if d == report.Forward && o.past.status.Over == reconcile.EndedDone {
		return o.reportNothing(s)
	}
	gates, err := o.restoreFlags(s.Err, d)
	if err != nil {
		return err
	}
	// An abort replaces nothing, and a run that was begun has to end somehow.
	if why := file.Problem.ByHand(); why != "" && d != report.Abort {
		return console.Refusef("%s", why)
	}
	cfg := reconcile.Config{
		Plan: file, Store: st, Owner: lock.Self(), Program: daemon.Version(), Called: o.Args(), Direction: d, Gates: gates,
		Wait: o.wait || !cmd.Flags().Changed("wait") && console.IsTerminal(s.Err),
	}
	if d == report.Back && to != "0" {
		step, err := file.Find(to)
		if err != nil {
			return console.Usagef("--to: %w", err)
		}
		cfg.To = step.Number
	}
	err = o.configure(ctx, s.Err, &cfg)
	if o.removeAlias != nil {
		defer o.removeAlias()
	}
	if err != nil {
		return err
	}
	if o.isDry() {
		return o.preview(ctx, s, cfg)
	}
	cfg.Flags = o.flags.save()
	o.resumeArgs = o.flags.args()
	result, err := o.runLive(ctx, s, cfg)
	left := o.findLeftovers(ctx, result, file.Problem)
	if o.output == "json" && result.Ended != "" {
		err = errors.Join(err, console.WriteJSON(s.Out, struct {
			reconcile.Result
			leftovers
		}{result, left}))
	}
	if err != nil {
		return o.withAdvice(err)
	}
	err = o.reportEnd(s, result, cfg)
	if o.output != "json" {
		o.printLeftovers(s.Out, left)
	}
	return err
}

// checkFlags refuses values that make no sense, and returns the operator's own gates.
func (o *reconcileOptions) checkFlags() ([]reconcile.Gate, error) {
	if err := o.check(); err != nil && o.dir == "" { // a lab has timeouts of its own
		return nil, err
	}
	return o.gates.For(o.Name)
}

// restoreFlags adds the flags that the run remembers to those that were given, and returns the operator's own gates.
func (o *reconcileOptions) restoreFlags(w io.Writer, d report.Direction) ([]reconcile.Gate, error) {
	if err := o.flags.restore(w, o.past, d); err != nil {
		return nil, err
	}
	if err := o.flags.checkComplete(); err != nil && o.isDry() {
		warnf(w, "%v", err)
	} else if err != nil {
		return nil, err
	}
	gates, err := o.checkFlags()
	if err != nil {
		return nil, fmt.Errorf("%w; the run remembers that flag, so pass it with another value", err)
	}
	return gates, nil
}

// rememberedArgs returns the flags with which a run would be resumed on this machine; see [flagMemory.args].
func rememberedArgs(h history) string {
	var o reconcileOptions
	cmd := new(cobra.Command)
	o.addCommon(cmd)
	o.addExecutor(cmd)
	if o.flags.restore(io.Discard, h, h.status.Leg.Direction) != nil {
		return "" // the command itself reports it
	}
	// A context that is passed has to exist, whereas one that is remembered need not.
	if contexts, _ := kube.ReadContexts(o.kubeconfig); contexts.Servers[o.context] == "" {
		o.context = ""
	}
	return o.flags.args()
}

// planFile returns the plan of --plan, or else the one under way.
func (o *reconcileOptions) planFile(ctx context.Context, s console.Streams, st store.Store) (plan.File, error) {
	if o.plan != "" {
		data, err := s.ReadText(ctx, o.plan)
		if err != nil {
			return plan.File{}, console.Usagef("--plan: %w", err)
		}
		f, err := plan.Read(ctx, o.plan, data, o.Name)
		if err != nil {
			return f, err
		}
		if r, err := o.current(ctx, st); err == nil && r.Plan.ID == f.ID {
			return f, nil // it has begun, and can at least be rolled back
		}
		return f, f.Reprove(ctx, o.plan)
	}
	r, err := o.current(ctx, st)
	return r.Plan, err
}

// current reads the run under way, or else the last one.
func (f *runFlags) current(ctx context.Context, st store.Store) (reconcile.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	r, err := reconcile.Current(ctx, st, f.Name)
	if errors.Is(err, reconcile.ErrNoRun) {
		return r, console.Usagef("no plan of %s has been begun; make one with muster plan, then muster reconcile with --plan FILE", f.Name)
	}
	return r, err
}
