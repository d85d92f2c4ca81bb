package migratecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// reconcileOptions are the flags of the commands that run, abort or roll back a plan.
type reconcileOptions struct {
	runFlags
	executorFlags
	plan    string
	toKops  cmdflags.ToKops
	yes     bool
	shadow  bool
	wait    bool
	output  string
	verbose bool
	gates   cmdflags.Gates
	// downloads is nil in a command that uses only the kops binaries that it is given.
	downloads *kopsDownloads
	missing   []string // what --yes would need and a dry run does not

	replaceCredentials bool
	accept             string
	accepted           []audit.Acceptance

	region   string           // on AWS
	apiWorks bool             // the kubeconfig leads to the cluster, and its API answers
	verdict  *verdict.Verdict // nil unless the run is about to begin
	upgrade  audit.Upgrade    // zero unless the run is about to begin
	// unpreviewed is why kOps could not preview a run that is about to begin.
	unpreviewed error

	flags       flagMemory
	history     history
	removeAlias func() // nil unless kops was given a temporary file
}

func (o *reconcileOptions) isDryRun() bool { return !o.yes || o.shadow }

// addExecutorFlags adds the flags for running kops, Terraform and API probes, which a resumed run remembers.
func (o *reconcileOptions) addExecutorFlags(cmd *cobra.Command) {
	o.flags.add(cmd, o.executorFlags.addTo, false)
	cmd.Flags().BoolVar(&o.replaceCredentials, replaceCredentialsFlag, false, "let kOps copy this shell's cloud credentials into the cluster although it has others")
}

func (o *reconcileOptions) addCommonFlags(cmd *cobra.Command) {
	o.addRunFlags(cmd)
	cmd.Flags().StringVarP(&o.output, "output", "o", "text", "text or json")
}

func (o *reconcileOptions) addRunFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.yes, "yes", false, "make the changes; without it, the command is a dry run")
	f.BoolVar(&o.wait, "wait", false, "keep running while waiting for approval or paused (default: on a terminal)")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "print every check and the output of actions; in a dry run, list all instances and resources")
	o.flags.add(cmd, o.gates.AddTo, true)
}

// addAcceptFlag adds the flag of the commands that can begin a migration. A run that has begun does not need it.
func (o *reconcileOptions) addAcceptFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.accept, "accept", "", "`file` of accepted findings, as for muster audit cluster")
}

func (o *reconcileOptions) addPlanFlags(cmd *cobra.Command) {
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&o.plan, "plan", "", "plan `file` that muster plan wrote (default: the plan of the run in progress)")
	cmd.Flags().BoolVar(&o.shadow, "shadow", false, "do a dry run that also evaluates each check once")
}

// checkFlags validates the flags, and returns the operator's custom checks.
func (o *reconcileOptions) checkFlags() ([]reconcile.Gate, error) {
	if err := o.validate(); err != nil && o.Dir == "" { // a lab has timeouts of its own
		return nil, err
	}
	return o.gates.For(o.Name)
}

// restoreFlags adds the flags saved with the run to those given now, and returns the operator's custom checks.
func (o *reconcileOptions) restoreFlags(ctx context.Context, s console.Streams, d journal.Direction) ([]reconcile.Gate, error) {
	announced := o.flags.describeRestored()
	if err := o.flags.restore(s.Err, o.history, d); err != nil {
		return nil, err
	}
	if restored := o.flags.describeRestored(); restored != announced {
		fmt.Fprintf(s.Err, "Remembered: %s\n", restored)
	}
	if o.short && question.CanAsk(s) { // muster reconcile never asks
		if err := o.flags.confirmForeign(ctx, s); err != nil {
			return nil, err
		}
	}
	if err := o.flags.checkComplete(); err != nil && o.isDryRun() {
		console.Warnf(s.Err, "%v", err)
	} else if err != nil {
		return nil, err
	}
	o.gates.Dir = o.flags.named(commandFlag).dir
	gates, err := o.checkFlags()
	if err != nil {
		return nil, fmt.Errorf("%w; the run remembers that flag, so pass it with another value", err)
	}
	return gates, nil
}

// rememberedFlags returns the flags with which a run would resume on this machine.
func rememberedFlags(h history) *flagMemory {
	var o reconcileOptions
	cmd := new(cobra.Command)
	o.addCommonFlags(cmd)
	o.addExecutorFlags(cmd)
	if o.flags.restore(io.Discard, h, h.status.Pass.Direction) != nil {
		return new(flagMemory) // the command itself reports it
	}
	// A context that is passed has to exist, whereas one that is remembered need not.
	if contexts, _ := kube.ReadContexts(o.kubeconfig); contexts.Servers[o.context] == "" {
		o.context = ""
	}
	return &o.flags
}
