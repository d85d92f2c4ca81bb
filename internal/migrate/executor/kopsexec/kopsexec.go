// Package kopsexec runs a plan on a cluster managed with kOps, using the operator's own kops binary, the cloud's API
// and the cluster's API.
//
// It has the steps that edit the spec and run kops update cluster, with the flags that the plan shows. All others come from the packages
// below step, with checks from those below check; steps.go puts them together. The plan decides the order of steps, and package reconcile follows it.
package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/backupcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/check/endpointcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/step/temporarypolicy"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Config configures an executor.
type Config struct {
	step.Config
	replace.Options
	// Terraform applies what kOps generates. Required for a plan via Terraform, and nil for others.
	Terraform *terraformexec.Config
	// FloatingIPs configures plans that use an address list instead of a load balancer.
	FloatingIPs floatingip.Config
}

func (c Config) validate() error {
	errs := append(lists.Map(c.IgnorePods, replace.CheckPodPattern), c.Validate())

	hasFloatingIPs := c.Problem.ManagesFloatingIPs() && c.FloatingIPs.Subnets != nil
	if c.Problem.Endpoints == plan.Addresses && !hasFloatingIPs {
		errs = append(errs, errors.New("floating IPs are managed only on AWS, in a cluster without a load balancer; "+
			"make a new plan with --endpoints load-balancer, or with --via terraform and apply its steps yourself"))
	}
	if (c.Terraform != nil) != (c.Problem.Via == plan.Terraform) {
		errs = append(errs, errors.New("a plan via Terraform, and no other, needs Config.Terraform"))
	}
	return errors.Join(errs...)
}

// Executor runs a plan's steps.
type Executor struct {
	env           *step.Env
	steps         step.Table
	replacer      *replace.Replacer
	endpoints     endpointcheck.Checker
	dnsController dnscontroller.Keeper
	backups       backupcheck.Checker
	terraform     *terraformexec.Applier // nil in a plan via kOps
	shown         *shown.Record          // until it is stored
}

// The engine finds all but the first by type assertion.
var _ interface {
	reconcile.Executor
	reconcile.APIChecker
	reconcile.ApprovalAdviser
	reconcile.ChangeLister
	reconcile.CommandLister
	reconcile.PartialApplier
	reconcile.PreflightChecker
	reconcile.NodeMarker
	reconcile.Recoverer
	reconcile.StepPreparer
	reconcile.Validator
	reconcile.Verifier
} = (*Executor)(nil)

// New returns an executor that runs a migration plan's steps on a cluster that kOps manages. It makes no API calls.
func New(c Config) (*Executor, error) {
	if err := c.validate(); err != nil {
		return nil, fmt.Errorf("cannot run this plan: %w", err)
	}

	env := step.NewEnv(c.Config)
	e := &Executor{
		env: env, replacer: replace.New(env, c.Options), dnsController: dnscontroller.NewKeeper(env),
		backups:   backupcheck.Checker{Env: env, Accepts: c.AcceptsLoss},
		endpoints: endpointcheck.New(env, func(ctx context.Context) ([]netip.Addr, error) { return floatingip.Addresses(ctx, env) }),
	}
	if c.Terraform != nil {
		c.Terraform.Accepts = c.AcceptsLoss
		e.terraform = terraformexec.New(env, c.Terraform)
	}

	e.steps = e.assembleSteps(c.FloatingIPs)
	return e, nil
}

// ObserveCluster returns the facts that plans rest on, the running machines, and the states that the cluster may be in.
func (e *Executor) ObserveCluster(ctx context.Context) (reconcile.Snapshot, error) {
	seen, err := e.env.ObserveOrReuse(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}

	p, facts, err := e.env.ProblemOf(seen)
	if err != nil {
		return reconcile.Snapshot{}, err
	}

	proven, err := e.endpoints.IsVerified(ctx, seen)
	if err != nil {
		return reconcile.Snapshot{}, err
	}

	hasRecord, err := e.dnsController.HasTemporaryRecord(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}

	w := reconcile.Snapshot{Facts: facts, ControlPlane: problem.ControlPlaneHealth(seen.Spec, seen.Cloud), Nodes: reconcile.RunningMachines(seen.Cloud.Groups)}
	for _, s := range p.Starts {
		s.State.WorkersTemporaryPolicy, s.State.ControlPlaneTemporaryPolicy = temporarypolicy.Find(e.env, seen)
		nlbServesNodes := s.State.NLBServesAPI && s.State.NLBServesKopsController
		s.State.EndpointsVerified = proven && (nlbServesNodes || e.env.Problem.ManagesFloatingIPs())
		s.State.TemporaryRecord = hasRecord && !e.env.Problem.ManagesFloatingIPs() // see floatingip.Wrap
		w.States = append(w.States, s.State)
	}

	w.States = e.dnsController.AddProtection(ctx, w.States)
	return w, nil
}

// Actions returns what is left to do of a plan step, given the cluster as it is now; none if the step is done.
func (e *Executor) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if _, ok := e.steps[s.ID]; !ok {
		return nil, fmt.Errorf("this version of Muster cannot run the step %s", s.ID)
	}

	w, err := e.env.ObserveOrReuse(ctx)
	if err != nil {
		return nil, err
	}

	actions, err := e.stepOf(s).ListActions(ctx, w, s)
	if len(actions) > 0 {
		e.env.InvalidateSnapshot() // they are about to change the cluster
	}

	if err != nil {
		return actions, fmt.Errorf("step %s: %w", s.ID, err)
	}

	return actions, nil
}

// Changes returns, for a dry run, the cloud and Kubernetes resources that a step will create, update or delete.
func (e *Executor) Changes(ctx context.Context, s plan.Planned) ([]reconcile.Change, error) {
	w, err := e.env.ObserveOrReuse(ctx)
	if err != nil {
		return nil, err
	}
	return e.stepOf(s).ListChanges(ctx, w, s)
}

// Commands returns the kOps command that a step runs for each instance that it replaces.
func (e *Executor) Commands(s plan.Planned) []string { return e.replacer.Commands(s) }

// MissingInputs describes the binaries and settings that the steps need and that the operator has not provided.
func (e *Executor) MissingInputs(steps []plan.Planned) (all []string) {
	for _, s := range steps {
		all = lists.Union(all, e.stepOf(s).Needs)
	}
	return all
}

// MayBePartial reports whether a step may be half applied unnoticed.
func (e *Executor) MayBePartial(id plan.StepID) bool { return e.steps[id].MayBePartial }

// Validate returns the cluster's current validation failures.
func (e *Executor) Validate(ctx context.Context) ([]journal.Failure, error) {
	return e.replacer.Validate(ctx)
}

// CheckAPI asks the API server whether it has etcd.
func (e *Executor) CheckAPI(ctx context.Context) runstate.ClusterState { return e.env.CheckAPI(ctx) }

// UnmarkNodes implements [reconcile.NodeMarker].
func (e *Executor) UnmarkNodes(ctx context.Context, checkLock func(context.Context) error) error {
	return e.replacer.UnmarkNodes(ctx, checkLock)
}

// Recover brings the API back in a rollback.
func (e *Executor) Recover(ctx context.Context, sup reconcile.Supervisor, j roll.Journal) error {
	return e.replacer.Recover(ctx, sup, j)
}
