// Package runner is the one way into a run. It verifies that the state store, the cloud and the kubeconfig belong to the cluster,
// chooses the executor and its checks, and then previews or runs the plan with package reconcile.
//
// It asks nothing and prints nothing. A [Request] goes in and is not changed; a [Preview] or a run comes out.
package runner

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// The deadlines of one read before the run, which has its own.
const (
	storeTimeout = 2 * time.Minute
	cloudTimeout = 2 * time.Minute
)

// A Runner previews or runs one plan in one direction.
type Runner struct {
	request  Request
	backends Backends
	reporter Reporter
	config   reconcile.Config

	api      kube.Config // has the context that was verified
	apiWorks bool
	provider cloud.Provider
	stored   *observe.Cluster

	missing     []string         // what a run would need, and a dry run does not
	verdict     *verdict.Verdict // nil unless the run is about to begin
	agreement   Agreement        // zero unless the run is about to begin
	upgrade     audit.Upgrade    // zero unless the run is about to begin
	unpreviewed error            // why kOps could not preview a run that is about to begin
	removeAlias func()           // nil unless kops was given a temporary kubeconfig
}

// Open verifies the cluster, and chooses the executor and its checks. It changes nothing. The caller calls [Runner.Close].
func Open(ctx context.Context, request Request, backends Backends, reporter Reporter) (*Runner, error) {
	r := &Runner{request: request, backends: backends, reporter: reporter, api: request.Kube(), config: reconcile.Config{
		Plan: request.History.Plan, Store: request.Store, Direction: request.Direction, To: request.To,
		Owner: request.Owner, BinaryVersion: request.BinaryVersion, Shell: request.Shell,
		Wait: request.Wait, EndForApproval: request.EndForApproval, Gates: request.Gates, MaxOutage: request.MaxOutage,
	}}
	r.api.Transport = backends.API
	p := r.config.Plan.Problem
	// An abort replaces nothing, and a run that was begun has to end somehow.
	if why := p.WhyManual(); why != "" && request.Direction != journal.Abort {
		return nil, &reconcile.RefusedError{Why: why}
	}
	if err := cmp.Or(request.checkTerraform(p), request.checkHandover()); err != nil {
		return nil, err
	}
	if lab := request.Lab; lab != nil {
		r.config.Executor, r.config.ProbeSources = lab.Executor, lab.ProbeSources
		return r, nil
	}
	if err := r.openCluster(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// openCluster is [Open] for a cluster in a cloud.
func (r *Runner) openCluster(ctx context.Context) (err error) {
	if r.stored, err = ReadCluster(ctx, r.request.Store, r.request.Shell.Name); err != nil {
		return err
	}
	if err := r.request.CheckOverrides(r.stored.Features.Spec); err != nil {
		return err
	}
	if err := r.verifyCluster(ctx); err != nil {
		return err
	}
	r.config.Shell = r.verifiedShell()
	r.config.Shell.Region = r.stored.Spec.AWSRegion()
	r.config.Shell.LifecycleOverrides = r.config.Plan.Problem.Via.LifecycleOverrides(r.stored.Features.Spec, r.reader().LifecycleOverrides)
	r.config.StepGates = r.hostsGates
	if r.config.Executor, err = r.newExecutor(ctx); err != nil || r.stored.Cloud == nil {
		return err
	}
	if r.request.beginsMigration() {
		r.stored.SetObservation(r.provider, r.stored.Cloud)
		if err := r.checkUpgrade(ctx); err != nil {
			return err
		}
	}
	if !r.request.DryRun {
		r.config.ProbeSources, r.config.Unmeasured = r.probeSources(ctx, r.stored.Cloud)
	}
	return nil
}

// ReadCluster reads what the state store has of a cluster.
func ReadCluster(ctx context.Context, st store.Store, name string) (*observe.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return observe.ReadStore(ctx, st, name)
}

// Close removes what [Open] has left on this machine.
func (r *Runner) Close() {
	if r.removeAlias != nil {
		r.removeAlias()
		r.removeAlias = nil
	}
}

// Config returns the configuration of the run, for display. Its Shell has the context that was verified.
func (r *Runner) Config() reconcile.Config { return r.config }

// Run runs the plan, as [reconcile.Run] does, if it is still as the operator has agreed to it. Otherwise the error is a [*ChangedError].
// The journal records flags for the next start.
func (r *Runner) Run(ctx context.Context, consent Consent, flags []journal.Flag, progress reconcile.Progress) (reconcile.Result, error) {
	if r.request.DryRun {
		return reconcile.Result{}, errors.New("runner: a dry run has not made the checks that a run needs")
	}
	if err := r.Obstacle(); err != nil {
		return reconcile.Result{}, err
	}
	config := r.config
	config.Flags, config.Progress = flags, progress
	config.Admit = func(ctx context.Context) error { return r.admit(ctx, consent) }
	return reconcile.Run(ctx, config)
}
