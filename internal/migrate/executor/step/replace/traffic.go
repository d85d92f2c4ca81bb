package replace

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/traffic"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

const (
	// trafficTimeout is the least time that a load balancer gets to use a new target.
	trafficTimeout = 15 * time.Minute
	// exclusionDelay is the least time from a node's exclusion to its termination, in which the controller of a Service deregisters it.
	// A node that is excluded before its drain has the time of that drain.
	exclusionDelay = 30 * time.Second
)

// guardedWorkers is the [roll.Cloud] and [roll.Cluster] of a roll of workers. It takes a worker out of a load balancer of an
// application only when its guard allows that, which may be as late as the end of the drain.
type guardedWorkers struct {
	roll.Cloud
	*rollCluster
	guard *traffic.Guard

	// late has the instances whose deregistration is left to their drain, by Node.
	late sync.Map
	// registered has the IDs of the up-to-date workers outside their groups that this roll has registered.
	registered sync.Map
	// resizing is held exclusively while instances are attached to a group, whose sizes are saved and restored for that.
	resizing sync.RWMutex
}

// guardWorkers makes a roll of workers keep the healthy targets of each load balancer.
func (c *rollCluster) guardWorkers(config *roll.Config) {
	settings := traffic.Config{
		API: kube.Reader{Client: c.env.Kube}, Timeout: max(config.JoinTimeout, trafficTimeout),
		Resumed: config.Rollback || len(config.Journal.Unfinished) > 0, Awaiting: c.sup.Awaiting, Log: c.sup.Log,
	}
	if c.env.OnAWS() {
		settings.Cloud = c.env.Machines
	}

	c.workers = &guardedWorkers{Cloud: config.Cloud, rollCluster: c, guard: traffic.NewGuard(settings)}
	config.Cloud, config.Cluster = c.workers, c.workers
}

// observeTraffic gives the guard, if there is one, an observation.
func (c *rollCluster) observeTraffic(inv *inventory) {
	if c.workers == nil {
		return
	}

	seen := traffic.Observation{Pods: inv.served}
	for _, g := range inv.GroupsOf(cluster.RoleNode) {
		for _, i := range g.Living() {
			w := traffic.Worker{
				ID: i.ID, Group: g.Name, Outdated: c.env.MustReplace(c.step, g, i),
				Surged: i.Detached, Detached: i.Detached && !slices.Contains(g.Replacing, i.ID),
			}
			if g.HasBalancers {
				w.BalancedGroup = g.ID
			}

			if n := inv.nodes[i.ID]; n != nil {
				w.Node, w.Joined, w.Ready, w.Draining = n.Name, n.CreationTimestamp.Time, health.NodeProblem(n) == "", drain.IsDraining(n)
				w.Interrupted = inv.interrupted[i.ID]
				_, w.Excluded = n.Labels[corev1.LabelNodeExcludeBalancers]
			}
			seen.Workers = append(seen.Workers, w)
		}
	}

	c.workers.guard.Observe(seen)
}

// groupOf returns the group of an instance in the latest observation.
func (w *guardedWorkers) groupOf(id string) cloud.Group {
	for _, g := range w.last.Load().Cloud.Groups {
		if slices.ContainsFunc(g.Instances, func(i cloud.Instance) bool { return i.ID == id }) {
			return g
		}
	}

	return cloud.Group{}
}

// Detach has a replacement launched. A worker stays in a group that has load balancers, which would otherwise deregister it at once.
func (w *guardedWorkers) Detach(ctx context.Context, i roll.Instance) error {
	if !i.Balanced {
		return w.Cloud.Detach(ctx, i)
	}

	w.resizing.RLock()
	defer w.resizing.RUnlock()

	return w.env.Machines.AddReplacement(ctx, w.groupOf(i.ID).ID, i.ID)
}

// Deregister leaves it to [guardedWorkers.Drain] to take a worker out of its group's load balancers, unless it has no Node.
func (w *guardedWorkers) Deregister(ctx context.Context, i roll.Instance, log func(string)) error {
	if !i.Balanced {
		return w.Cloud.Deregister(ctx, i, log)
	}
	if i.Node == nil {
		return w.leaveGroup(ctx, i, log)
	}
	w.late.Store(i.Node.Name, i)

	// A stop may have left replacements outside the group, where nothing else registers them.
	g := w.groupOf(i.ID)
	for _, other := range g.Living() {
		if !other.Detached || w.env.MustReplace(w.step, g, other) {
			continue
		}
		if _, isRegistered := w.registered.LoadOrStore(other.ID, true); isRegistered {
			continue
		}

		if err := w.Cloud.Register(ctx, roll.Instance{ID: other.ID}); err != nil {
			w.registered.Delete(other.ID)
			return err
		}
	}

	return nil
}

func (w *guardedWorkers) leaveGroup(ctx context.Context, i roll.Instance, log func(string)) error {
	log("deregistering " + i.ID + " from its load balancers")
	if err := w.detachReplaced(ctx, i.ID); err != nil {
		return err
	}

	return w.Cloud.Deregister(ctx, i, log)
}

// detachReplaced detaches a worker if its group was enlarged for it.
func (w *guardedWorkers) detachReplaced(ctx context.Context, id string) error {
	w.resizing.RLock()
	defer w.resizing.RUnlock()

	return w.env.Machines.RemoveSurplus(ctx, w.groupOf(id).ID, id, id)
}

// Terminate first restores the group's size for a worker that has lost its Node before its drain.
func (w *guardedWorkers) Terminate(ctx context.Context, i roll.Instance, log func(string)) error {
	if slices.Contains(w.groupOf(i.ID).Replacing, i.ID) {
		if err := w.detachReplaced(ctx, i.ID); err != nil {
			return err
		}
	}

	return w.Cloud.Terminate(ctx, i, log)
}

// Drain drains a node, and meanwhile takes it out of the load balancers that needed it at first.
func (w *guardedWorkers) Drain(ctx context.Context, node string, log func(string)) error {
	mayExclude, _ := w.guard.TryLeaveServices(ctx, node) // the wait below reports an error that lasts

	drained := make(chan struct{})
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() error {
		err := w.drainNode(ctx, node, w.watch.BeginDrain(node), log, drain.Config{Traffic: drain.Traffic{KeepsNode: !mayExclude, AwaitEviction: w.guard.AwaitEviction}})
		if err == nil {
			close(drained)
		}
		return err
	})

	if !mayExclude {
		tasks.Go(func() error { return w.excludeLater(ctx, node, drained) })
	}

	stored, _ := w.late.Load(node)
	if i, isLate := stored.(roll.Instance); isLate {
		tasks.Go(func() error {
			if err := w.guard.AwaitLeaveGroup(ctx, i.ID, drained); err != nil {
				return err
			}
			if err := w.sup.CheckLock(ctx); err != nil {
				return err
			}
			return w.leaveGroup(ctx, i, log)
		})
	}

	return tasks.Wait()
}

// excludeLater takes a node out of the load balancers of Services as soon as they can do without it.
func (w *guardedWorkers) excludeLater(ctx context.Context, node string, drained <-chan struct{}) error {
	if err := w.guard.AwaitLeaveServices(ctx, node, drained); err != nil {
		return err
	}
	if err := w.sup.CheckLock(ctx); err != nil {
		return err
	}

	err := retry.Call(ctx, func() error {
		ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
		defer cancel()
		return drain.Exclude(ctx, w.env.Kube, node)
	})
	if err != nil {
		return err
	}

	select {
	case <-time.After(exclusionDelay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// heldUpByTraffic returns the last time at which an eviction from a node had to wait for a load balancer; zero if none had to.
func (c *rollCluster) heldUpByTraffic(node string) time.Time {
	if c.workers == nil {
		return time.Time{}
	}
	return c.workers.guard.HeldUp(node)
}
