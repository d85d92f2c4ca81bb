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
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

// reconcileOptions are the flags of the commands that run, abort or roll back a plan.
type reconcileOptions struct {
	runFlags
	plan    string
	toKops  cmdflags.ToKops
	until   cmdflags.Until
	yes     bool
	dryRun  bool
	shadow  bool
	wait    bool
	output  string
	verbose bool
	// asks is set if the command shows a rollback, and runs it after an answer.
	asks bool
	// warnings are those that were printed while a run was opened.
	warnings []string
	// hasWarnedOfNotify is set once the operator knows that the command of --notify fails.
	hasWarnedOfNotify bool
	// downloads is nil in a command that uses only the kops binaries that it is given.
	downloads *kopsDownloads

	replaceCredentials bool
	accept             []string
	accepted           []audit.Acceptance

	// flags has the remaining flags, once [reconcileOptions.parseSettings] has read them.
	flags *flagMemory
}

func (o *reconcileOptions) isDryRun() bool {
	mayChange := o.yes || o.asks
	return !mayChange || o.shadow
}

// addExecutorFlags adds the flags for running kops, Terraform and API probes, which a resumed run remembers.
func (o *reconcileOptions) addExecutorFlags(cmd *cobra.Command) {
	new(settings).addExecutorFlags(cmd)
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
	new(settings).gates.AddTo(cmd)
	new(settings).addNotifyFlag(cmd)
}

// addAcceptFlag adds the flag of the commands that replace nodes. A run that has begun needs it only for a loss that is new.
func (o *reconcileOptions) addAcceptFlag(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&o.accept, "accept", nil, "`file` of accepted findings, as for muster audit cluster; repeatable")
}

func (o *reconcileOptions) addPlanFlags(cmd *cobra.Command) {
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&o.plan, "plan", "", "plan `file` that muster plan wrote (default: the plan of the run in progress)")
	cmd.Flags().BoolVar(&o.shadow, "shadow", false, "do a dry run that also evaluates each check once")
}

// parseSettings reads and validates the settings that the command line has.
func (o *reconcileOptions) parseSettings(cmd *cobra.Command) (err error) {
	o.flags, err = newFlagMemory(cmd)
	if err == nil {
		_, err = o.checkFlags()
	}
	if err == nil {
		err = o.flags.checkNotify()
	}
	return err
}

// checkFlags validates the flags, and returns the operator's custom checks.
func (o *reconcileOptions) checkFlags() ([]reconcile.Gate, error) {
	if err := o.flags.validate(); err != nil && o.Dir == "" { // a lab has timeouts of its own
		return nil, err
	}
	return o.flags.gates.For(o.Name)
}

// restoreFlags adds the flags saved with the run to those given now, and returns the operator's custom checks.
func (o *reconcileOptions) restoreFlags(ctx context.Context, s console.Streams, h history, d journal.Direction, dryRun bool) ([]reconcile.Gate, error) {
	announced := o.flags.describeRestored()
	if err := o.flags.restore(s.Err, h, d); err != nil {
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

	if err := o.flags.checkComplete(); err != nil && dryRun {
		console.Warnf(s.Err, "%v", err)
	} else if err != nil {
		return nil, err
	}

	gates, err := o.checkFlags()
	if err != nil {
		return nil, fmt.Errorf("%w; the run remembers that flag, so pass it with another value", err)
	}

	return gates, nil
}

// rememberedFlags returns the flags with which a run would resume on this machine.
func rememberedFlags(h history) *flagMemory {
	cmd := new(cobra.Command)
	new(settings).addTo(cmd)

	m, err := newFlagMemory(cmd)
	if err != nil || m.restore(io.Discard, h, h.Status.Pass.Direction) != nil {
		return new(flagMemory) // the command itself reports it
	}

	// A context that is passed has to exist, whereas one that is remembered need not.
	if contexts, _ := kube.ReadContexts(m.Kubeconfig); contexts.Servers[m.Context] == "" {
		m.named(contextFlag).values = nil
	}

	return m
}

// verifiedShell returns how printed commands reach the cluster. It has the verified context once a run has been opened.
func (o *reconcileOptions) verifiedShell() shell.Target {
	target := o.Shell()
	target.Kubeconfig, target.Context = o.flags.Kubeconfig, o.flags.Context
	return target
}

// reader returns how the fixes of findings reach the cluster.
func (o *reconcileOptions) reader() shell.Target { return o.flags.Reader(o.Shell()) }

// api returns how the command reaches the cluster's API.
func (o *reconcileOptions) api(ctx context.Context) kube.Config {
	config := o.flags.Kube()
	config.Transport = runner.BackendsOf(ctx).API
	return config
}
