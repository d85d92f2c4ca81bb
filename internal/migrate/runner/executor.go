package runner

import (
	"cmp"
	"context"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/check/census"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/manualexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// chooseExecutor sets the executor that the plan and the options ask for, and r.env.
func (r *Runner) chooseExecutor(ctx context.Context) (err error) {
	if err := r.request.CheckIgnorePods(); err != nil {
		return err
	}

	o, file := r.request.Options, r.config.Plan
	isManual := r.traitsOfRun()[PrintedCommands]
	r.config.Shell.Kubeconfig, r.config.Shell.Context = r.api.Kubeconfig, r.api.Context
	r.config.FindKops, r.config.StepGates = r.installedKops(ctx), r.hostsGates
	c := step.Config{
		Problem: file.Problem, Steps: plan.IDs(file.Steps), Shell: r.config.Shell, Store: r.config.Store, Provider: r.provider,
		Controllers: r.backends.Controllers(r.stored.Spec.Name, r.stored.CABundle(), r.api), JoinWithin: o.JoinTimeout, Poll: o.Interval,
		MaxOutage: o.MaxOutage, APIDown: r.config.APIDown || r.request.History.Status.Outage() != nil,
		Run: runstate.RunID(file), Began: r.request.History.Began, AllowedChanges: o.Allow, Route: o.Route, Resolver: r.backends.Resolver,
		Kops: r.kops, NoKops: r.noKops, OldKops: r.oldKops,
	}

	if r.request.ReplaceCredentials {
		c.NewCredentials = r.backends.Getenv
	}
	if r.apiWorks || !isManual {
		c.Kube, err = r.kubeClient()
		if err != nil && !r.request.DryRun { // a dry run does not need the cluster's API
			return err
		}
	}

	r.env = step.NewEnv(c)
	r.config.Census = census.New(r.env)
	if isManual {
		r.config.Executor = r.newManualExecutor(ctx)
		return nil
	}

	r.config.Executor, err = r.newKopsExecutor(ctx, c)
	return err
}

// newManualExecutor returns the executor that prints each step's commands, and waits for the operator. It sets the kops binaries that this
// machine has, for the checks.
func (r *Runner) newManualExecutor(ctx context.Context) *manualexec.Executor {
	o, file, migrating := r.request.Options, r.config.Plan, r.migratingKops()
	r.kops, r.noKops = r.backends.Kops.Find(ctx, migrating, r.request.State, file.Problem.Release())
	oldVersion := file.KopsVersion()
	if k, err := r.findOldKops(ctx); err == nil { // the flag is optional here
		r.oldKops, oldVersion = k, k.Version
	}

	return manualexec.ForCluster(manualexec.Cluster{
		Env: r.env, Plan: file.Plan, Spec: r.stored.Spec, Migrating: r.kops, Previous: r.oldKops, OldKopsVersion: oldVersion,
		Workspace: plan.Workspace{Target: r.config.Shell.WithKops(migrating), KopsBefore: o.KopsBefore, Dir: o.TargetDir, Root: o.Terraform.Root, Module: o.Terraform.Module},
		Confirmed: lists.Map(o.Confirmed, func(id string) plan.StepID { return plan.StepID(id) }),
		Within:    o.ApplyTimeout, Every: o.Interval, Accepts: r.acceptsLoss(ctx),
	})
}

// migratingKops returns the binary with which the operator generates the files of a migration.
func (r *Runner) migratingKops() string {
	if r.request.Kops != "" {
		return r.request.Kops
	}
	version := r.config.Plan.Problem.Release().VersionAfter(r.stored.Version)
	return cmp.Or(r.config.FindKops(version), shell.KopsOfVersion(version))
}

// newKopsExecutor returns the executor that runs the operator's kops.
func (r *Runner) newKopsExecutor(ctx context.Context, steps step.Config) (_ *kopsexec.Executor, err error) {
	o, spec := r.request.Options, r.stored.Spec
	c := kopsexec.Config{
		Config: steps,
		Options: replace.Options{
			Etcd: r.backends.Etcd(r.api), DrainWithin: o.DrainTimeout, MinReady: o.MinReady, PostDrainDelay: o.PostDrainDelay, IgnorePods: o.IgnorePods,
			AcceptsLoss: r.acceptsLoss(ctx),
		},
		FloatingIPs: r.request.FloatingIPs,
	}

	c.FloatingIPs.Mesh = floatingip.Gossip{Spec: spec, Via: r.api}
	c.Terraform, err = r.findTerraform(ctx)
	if err != nil {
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
