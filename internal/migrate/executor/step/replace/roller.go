package replace

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/check/bootprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// ControlPlaneTimeout is the least time that a new control-plane node gets until its etcd members, its API server and its
// load balancer targets are healthy. Unlike a worker it has to attach volumes.
const ControlPlaneTimeout = 15 * time.Minute

// roller wraps a roll with the recovery and diagnosis that this package adds.
type roller struct {
	*roll.Roll
	replacer *Replacer
	env      *step.Env
	sup      reconcile.Supervisor
	run      Run
	cluster  *rollCluster
}

// newRoller sets up a step's rolling replacement of nodes, by Auto Scaling and Karpenter or by kops delete instance.
func (r *Replacer) newRoller(s plan.Planned, sup reconcile.Supervisor, j roll.Journal) *roller {
	observer := &rollCluster{Replacer: r, step: s, sup: sup, journal: j, throttle: drain.NewThrottle()}
	c := roll.Config{
		Options: roll.Options{
			ControlPlane: s.ID.Replaces() == cluster.RoleControlPlane, Canary: s.ID.IsCanary(), Rollback: s.Reverts,
			JoinTimeout: r.env.JoinWithin, MinReady: r.MinReady, TerminateSerially: !r.env.OnAWS(), Journal: j,
		},
		Cluster: observer, Cloud: autoScaling{r.env.Machines, observer}, Supervisor: sup, Watcher: sup, Interval: r.env.Poll, PostDrainDelay: r.PostDrainDelay,
	}
	if !r.env.OnAWS() {
		c.Cloud = kopsDelete{observer}
	}
	if c.ControlPlane {
		c.JoinTimeout = max(c.JoinTimeout, ControlPlaneTimeout)
		c.Handover, c.EarlyHandover = r.newHandover(sup), r.newEarlyHandover(sup)
		c.BeforeTermination = func(ctx context.Context) error { return r.env.MarkEtcd(ctx, *observer.last.Load()) }
	}
	c.RecordJoining = func(ctx context.Context, can bool) error {
		return reconcile.RecordState(sup.Recording(ctx), runstate.WorkersCannotJoin, !can)
	}
	run := Run{Step: s, Journal: j, Log: sup.Log, Last: func() step.Snapshot { return *observer.last.Load() }}
	for _, x := range r.extensions {
		if x.WrapCloud != nil {
			c.Cloud = x.WrapCloud(c.Cloud, run)
		}
	}
	if !c.ControlPlane {
		observer.guardWorkers(&c)
	}
	c.JoinTimeout += kops.On(r.env.Problem.Cloud).HealthCheckDelay

	rolling := roll.New(c)
	observer.controls = func() roll.Controls { return rolling.Controls }
	observer.watch = observer.newWatch(c.Options)
	if gates := sup.NodeGates(); gates != nil {
		rolling.BeforeDrain, observer.watch.Checks = gates.Await, gates
	}

	return &roller{Roll: rolling, replacer: r, env: r.env, sup: sup, run: run, cluster: observer}
}

// Run replaces the outdated nodes, unless a key has changed.
func (r *roller) Run(ctx context.Context) error {
	if r.env.Kube == nil {
		return step.ErrNoKube
	}
	if err := retry.Call(ctx, func() error { return r.env.CheckKeys(r.sup.Recording(ctx)) }); err != nil {
		return err
	}

	err := r.prepareAndRoll(ctx)
	if !needsCleanup(err) {
		r.unmarkIdleSuccessors(ctx)
	}
	if err == nil || r.env.OnAWS() {
		return err
	}

	// kops delete instance runs in a goroutine of its own, which cannot record that it has changed a key.
	if changed := r.env.CheckKeys(r.sup.Recording(context.WithoutCancel(ctx))); errors.Is(changed, step.ErrKeysChanged) {
		return changed
	}
	return err
}

// prepareAndRoll repairs what an interrupted process left (group sizes), checks what new nodes need, and replaces the outdated ones.
func (r *roller) prepareAndRoll(ctx context.Context) error {
	if err := r.restoreGroupSizes(ctx); err != nil {
		return err
	}
	for _, x := range r.replacer.extensions {
		if x.Finish != nil {
			defer x.Finish(ctx)
		}
		if x.Prepare == nil {
			continue
		}
		if err := retry.Call(ctx, func() error { return x.Prepare(r.sup.Recording(ctx), r.run) }); err != nil {
			return err
		}
	}
	if r.ControlPlane && len(r.Journal.Terminating) > 0 && len(r.Journal.Unfinished) > 0 {
		return r.Roll.Run(ctx) // what follows came before the termination, and the API may be down
	}
	if err := keptedits.MakeAgain(r.sup.Recording(ctx), r.env, r.run.Step, r.run.Log); err != nil {
		return err
	}
	if err := r.awaitAddons(ctx); err != nil {
		return err
	}
	if r.ControlPlane {
		if err := retry.Call(ctx, func() error { return r.pullBootImages(ctx) }); err != nil {
			return err
		}
	}

	r.cluster.isRoomDue = r.env.OnAWS() && !r.ControlPlane && !r.Canary // a canary goes alone
	err := r.Roll.Run(ctx)
	if needsCleanup(err) {
		return withRoomAdvice(err)
	}

	// A canary leaves its old worker in the group, and an old worker may have ended without Muster.
	if err := cmp.Or(r.cluster.removeSurplus(ctx), err); err != nil {
		return err
	}

	return r.attachStrandedWorkers(ctx)
}

// needsCleanup reports whether [roller.CleanUp] follows a roll that has ended with some result.
func needsCleanup(err error) bool {
	return err != nil && !errors.Is(err, roll.ErrPaused) || errors.Is(err, roll.ErrPausedMidway)
}

// awaitAddons waits until the add-ons are applied, and their rollouts are as far as the step needs them.
func (r *roller) awaitAddons(ctx context.Context) error {
	addons := r.env.Addons(r.run.Step)
	addons.FirstNodesSuffice = r.run.Step.RollsBesideCNI()

	return addons.Await(ctx, r.run.Log)
}

// CleanUp implements [reconcile.Roller]. It first gathers why new instances have not joined, since it may terminate them. It ends by
// undoing the moves of pods.
func (r *roller) CleanUp(ctx context.Context) (evidence string, err error) {
	if r.env.Kube == nil {
		return "", step.ErrNoKube
	}
	defer r.env.InvalidateSnapshot()

	failed := r.cluster.watch.Stop()
	evidence = bootprobe.Diagnose(ctx, r.env, r.run.Step.ID.Replaces())
	note, err := r.Roll.CleanUp(ctx)
	resizeErr := r.cluster.removeSurplus(ctx)

	_, unobserved := errors.AsType[*roll.UnobservedError](err)
	if unobserved {
		// A rollback may be waiting to bring the API back. It cleans up again afterwards.
		brief, cancel := context.WithTimeout(ctx, step.RequestTimeout)
		defer cancel()
		_ = r.cleanUpPods(brief, failed, nil)

		return evidence + note, cmp.Or(resizeErr, err)
	}

	observe := func(ctx context.Context) error {
		_, err := r.cluster.Observe(ctx)
		return err
	}
	defer r.unmarkIdleSuccessors(ctx)

	return evidence + note, errors.Join(err, resizeErr, r.cleanUpPods(ctx, failed, observe))
}
