// Package runner is the one way into a run. It makes the [Checks], which are all that can refuse a run before it takes the lock,
// chooses the executor, and then previews or runs the plan with package reconcile.
//
// It asks nothing and prints nothing. A [Request] goes in and is not changed; a [Preview] or a run comes out. Once a run has the lock,
// the runner compares it with the operator's [Consent]. After the last refusal, it stores the [Agreement] and makes the chosen edits.
// Until then, those are in a draft of the state store, through which the cluster is checked and planned.
package runner

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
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

	// kops migrates, and oldKops rolls back. Either may be nil; noKops says why the first is.
	kops, oldKops *kopsbin.Kops
	noKops        error
	removeAlias   func()    // nil unless kops was given a temporary kubeconfig
	env           *step.Env // for the checks

	// These are for the preview of a dry run.
	missing, unknown, refusals []string
	denied                     string

	// These are zero unless the migration is about to begin.
	verdict       *verdict.Verdict
	agreement     Agreement
	upgrade       audit.Upgrade
	probePods     admission
	lacksOptional access.Missing

	// lapse is the last lack of AWS credentials that has made a call of [Runner.Run] fail, or nil.
	lapse *awslogin.Error
}

// Open makes the [Checks], and chooses the executor. It changes nothing. The caller calls [Runner.Close].
func Open(ctx context.Context, request Request, backends Backends, reporter Reporter) (*Runner, error) {
	request.ListsRefusal = request.ListsRefusal && request.DryRun
	r := &Runner{request: request, backends: backends, reporter: reporter, api: request.Kube()}
	r.api.Transport = backends.API
	r.config = reconcile.Config{
		Plan: request.History.Plan, Store: request.Store, Direction: request.Direction, To: request.To,
		Owner: request.Owner, BinaryVersion: request.BinaryVersion, Shell: request.Shell,
		Wait: request.Wait, EndForApproval: request.EndForApproval, Until: request.Until, Gates: request.Gates, MaxOutage: request.MaxOutage,
	}

	if err := r.check(ctx); err != nil {
		r.Close()
		return nil, err
	}

	if lab := request.Lab; lab != nil {
		r.config.Executor, r.config.ProbeSources = lab.Executor, lab.ProbeSources
	} else if !request.DryRun && r.stored.Cloud != nil {
		r.config.ProbeSources, r.config.Unmeasured = r.probeSources(ctx, r.stored.Cloud)
	}
	return r, nil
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
	config := r.config
	config.Flags, config.Progress = flags, progress
	config.Admit = func(ctx context.Context) error { return r.admit(ctx, consent) }
	config.Commit = func(ctx context.Context) (string, error) { return r.commit(ctx, consent) }
	config.Begin = r.beginAccount

	watch := watchLogin(ctx, progress)
	defer func() { r.lapse = watch.Stop() }()

	return reconcile.Run(ctx, config)
}
