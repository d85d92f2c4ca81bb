package runner

import (
	"cmp"
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
	"github.com/muster-dev/muster/internal/migrate/executor/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// newExecutor returns the executor that the plan and the options ask for.
func (r *Runner) newExecutor(ctx context.Context) (reconcile.Executor, error) {
	r.config.FindKops = r.installedKops(ctx)
	if r.request.OperatorApplies(r.config.Plan.Problem.Via) {
		return r.newManualExecutor()
	}
	if err := r.checkCredentials(ctx); err != nil {
		return nil, err
	}
	executor, err := r.newKopsExecutor(ctx)
	if err != nil {
		return nil, err
	}
	migrating, _ := executor.Binaries()
	return executor, r.checkKopsPatch(migrating)
}

// newManualExecutor returns the executor that prints each step's commands, and waits for the operator.
func (r *Runner) newManualExecutor() (_ reconcile.Executor, err error) {
	o, file := r.request.Options, r.config.Plan
	c := manualexec.Cluster{
		Plan: file.Plan, Store: r.config.Store, Spec: r.stored.Spec, Provider: r.provider, Controllers: r.controllerProber(),
		Workspace: plan.Workspace{Target: r.config.Shell.WithKops(r.migratingKops()), KopsBefore: o.KopsBefore, Dir: o.TargetDir, Root: o.Terraform.Root, Module: o.Terraform.Module},
		Confirmed: lists.Map(o.Confirmed, func(id string) plan.StepID { return plan.StepID(id) }),
		Within:    o.ApplyTimeout, Every: o.Interval,
		OldKopsVersion: func(ctx context.Context) string {
			if k, err := r.findOldKops(ctx); err == nil { // the flag is optional here
				return k.Version
			}
			return file.KopsVersion()
		},
	}
	if r.apiWorks {
		c.Kube, err = r.kubeClient()
	}
	return manualexec.ForCluster(c), err
}

// migratingKops returns the binary with which the operator generates the files of a migration.
func (r *Runner) migratingKops() string {
	if r.request.Kops != "" {
		return r.request.Kops
	}
	version := r.config.Plan.Problem.Release().VersionAfter(r.stored.Version)
	return cmp.Or(r.config.FindKops(version), shell.KopsOfVersion(version))
}

// newKopsExecutor returns the executor that runs the operator's kops. A dry run does not need the cluster's API.
func (r *Runner) newKopsExecutor(ctx context.Context) (_ *kopsexec.Executor, err error) {
	o, file, spec := r.request.Options, r.config.Plan, r.stored.Spec
	c := kopsexec.Config{
		Config: step.Config{
			Problem: file.Problem, Steps: plan.IDs(file.Steps), Shell: r.config.Shell, Store: r.config.Store, Provider: r.provider,
			Controllers: r.controllerProber(), JoinWithin: o.JoinTimeout, Poll: o.Interval,
			MaxOutage: o.MaxOutage, APIDown: r.config.APIDown || r.request.History.Status.Outage() != nil,
			Run: runstate.RunID(file), Began: r.request.History.Began, AllowedChanges: o.Allow, Route: o.Route, Resolver: r.backends.Resolver,
		},
		Options: replace.Options{
			Etcd: r.backends.Etcd(r.api), DrainWithin: o.DrainTimeout, MinReady: o.MinReady, PostDrainDelay: o.PostDrainDelay, IgnorePods: o.IgnorePods,
		},
		FloatingIPs: r.request.FloatingIPs,
	}
	c.FloatingIPs.Mesh = floatingip.Gossip{Spec: spec, Via: r.api}
	if c.Terraform, err = r.findTerraform(ctx); err != nil {
		return nil, err
	}
	if err := r.findKops(ctx, &c.Config); err != nil {
		return nil, err
	}
	if client, err := r.kubeClient(); err == nil {
		c.Kube = client
	} else if !r.request.DryRun {
		return nil, err
	}
	if spec.Cloud == cluster.AWS {
		operator, err := r.backends.AWS(ctx, spec)
		if err != nil {
			return nil, &InputError{err}
		}
		c.Machines, c.Infrastructure, c.FloatingIPs.Subnets = operator, operator, operator
		if c.Terraform != nil {
			c.Terraform.TargetGroups = operator
		}
	}
	executor, err := kopsexec.New(c)
	if err != nil {
		return nil, &InputError{err}
	}
	return executor, nil
}

// findKops sets the kops binaries in c. They get a kubeconfig in which the verified context has the cluster's name.
func (r *Runner) findKops(ctx context.Context, c *step.Config) (err error) {
	o := r.request.Options
	c.Kops, c.NoKops = r.backends.Kops.Find(ctx, o.Kops, r.request.State, c.Problem.Release())
	switch {
	case c.NoKops == nil || o.Kops == "":
	case !o.Remembered.Kops:
		return &InputError{c.NoKops}
	default: // the executor reports a missing binary if a step needs it
		r.warnf("the --kops that the run remembers is not used: %v", c.NoKops)
		c.Kops, c.NoKops = r.backends.Kops.Find(ctx, "", r.request.State, c.Problem.Release())
	}
	if o.KopsBefore != "" {
		switch c.OldKops, err = r.findOldKops(ctx); {
		case err == nil:
		case !o.Remembered.KopsBefore:
			return inputErrorf("--kops-before: %w", err)
		default:
			r.warnf("the --kops-before that the run remembers is not used: %v", err)
		}
	}
	if r.request.DryRun {
		return nil
	}
	var kubeconfig string
	if kubeconfig, r.removeAlias, err = r.api.Alias(c.Problem.Cluster); err != nil {
		return err
	}
	for _, k := range []*kopsbin.Kops{c.Kops, c.OldKops} {
		if k != nil {
			k.Kubeconfig = kubeconfig
		}
	}
	return nil
}

func (r *Runner) findOldKops(ctx context.Context) (*kopsbin.Kops, error) {
	file := r.config.Plan
	return r.backends.Kops.FindForRollback(ctx, r.request.KopsBefore, r.request.State, file.Problem, r.stored.Spec, file.KopsVersion())
}

// checkKopsPatch refuses a kops binary whose regressions would harm the cluster, and warns of one that has others. It does not
// hold up a rollback or an abort, which update the cluster with another binary, if at all.
func (r *Runner) checkKopsPatch(k *kopsbin.Kops) error {
	if k == nil || r.config.Direction != journal.Forward || r.config.Plan.Problem.To == cluster.Gossip {
		return nil
	}
	warning, err := k.CheckPatch(r.stored.Features.Spec)
	if err != nil {
		return &InputError{err}
	}
	if warning != "" {
		r.reporter.Warn(warning)
	}
	return nil
}

func (r *Runner) controllerProber() controllerprobe.Prober {
	return r.backends.Controllers(r.stored.Spec.Name, r.stored.CABundle(), r.api)
}

func (r *Runner) kubeClient() (typed.Client, error) {
	api, err := kube.Open(r.api)
	if err != nil {
		return nil, err
	}
	return typed.New(api.Rest)
}

// DescribeKeptNodes names the nodes that kOps would replace after a whole rollback. It returns "" if there are none, or the executor
// cannot tell.
func (r *Runner) DescribeKeptNodes(ctx context.Context) string {
	if executor, ok := r.config.Executor.(*kopsexec.Executor); ok {
		return executor.DescribeKeptNodes(ctx)
	}
	return ""
}

// Leftovers returns what a rollback in this process could not restore.
func (r *Runner) Leftovers() []string {
	if executor, ok := r.config.Executor.(*kopsexec.Executor); ok {
		return executor.Leftovers()
	}
	return nil
}
