package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/room"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/recovery"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// rollCluster is the [roll.Cluster] of one step.
type rollCluster struct {
	*Replacer
	step plan.Planned // zero for a validation outside any step
	// first and last are the first and the latest complete observation.
	first, last atomic.Pointer[step.Snapshot]
	// sup and journal are those of the step.
	sup     reconcile.Supervisor
	journal roll.Journal
	// controls returns those that the roll has read before the present observation. It is nil outside a step.
	controls func() roll.Controls
	// notChecked is the set of skipped checks that were already logged.
	notChecked sync.Map
	// watch follows the evicted pods. It is nil outside a step.
	watch *workload.Watch
	// outages measures how long workloads are down. It is set with watch.
	outages *workload.Meter
	// workers keeps workers in the load balancers that need them. It is nil unless the step replaces workers.
	workers *guardedWorkers
	// throttle is shared by the step's drains.
	throttle drain.Throttle
	// causes has the cluster's reasons for failures that last.
	causes causeCache
	// rollouts follows the critical DaemonSets, and rollingIn has the namespaces in which one was advancing at the last observation.
	rollouts  rollout.Tracker
	rollingIn []string
	// notices has what was seen of the workers' cordons, by instance ID.
	notices map[string]notice
	// room has the groups' limits for extra instances. isRoomDue makes the next observation read them.
	room      map[string]room.Limit
	isRoomDue bool
}

// Observe returns a snapshot of the instance groups, their instances and their Nodes for a rolling replacement.
func (c *rollCluster) Observe(ctx context.Context) (roll.Snapshot, error) {
	s, err := c.observe(ctx)
	if err != nil && c.watch != nil {
		c.watch.MissedObservation()
	}
	return s, err
}

func (c *rollCluster) observe(ctx context.Context) (roll.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*step.ObserveTimeout)
	defer cancel()
	api, apiErr := c.env.AskAPI(ctx)
	if api == recovery.Unreachable {
		w, err := c.env.ObserveCloud(ctx)
		if err == nil {
			err = c.reportAPI(ctx, w, roll.Snapshot{}, api)
		}
		return roll.Snapshot{}, cmp.Or(err, errors.New("the API does not answer: "+humanize.Line(apiErr.Error())))
	}
	w, err := c.env.ObserveAndCache(ctx)
	if err != nil {
		return roll.Snapshot{}, err
	}
	loss, lossErr := c.etcdLoss(ctx, w, api)
	s, pods, err := c.buildRollSnapshot(ctx, w)
	if loss != "" { // whatever else is wrong with such a cluster
		s.Fatal = loss
		return s, c.sup.APIUp()
	}
	if err = cmp.Or(c.reportAPI(ctx, w, s, api), err, lossErr); err != nil {
		if c.step.ID.Replaces() == cluster.RoleControlPlane {
			err = step.WhileAPIServerStarts(err)
		}
		return roll.Snapshot{}, err
	}
	if apiErr != nil {
		s.Etcd = humanize.Line(apiErr.Error())
	}
	c.first.CompareAndSwap(nil, &w)
	c.last.Store(&w)
	if c.watch == nil {
		return s, nil
	}

	c.addCauses(ctx, w, &s)
	if s.Absences, err = c.watchPods(ctx, s, pods); err != nil {
		return roll.Snapshot{}, err
	}
	s.Soak = c.watch.Soak()

	return s, nil
}

// etcdLoss is [step.Env.EtcdLoss] while the control plane is replaced, and its API server has etcd.
func (c *rollCluster) etcdLoss(ctx context.Context, w step.Snapshot, api recovery.API) (string, error) {
	if c.step.ID.Replaces() != cluster.RoleControlPlane || api != recovery.Ready {
		return "", nil
	}
	return c.env.EtcdLoss(c.sup.Recording(ctx), func(context.Context) (step.Snapshot, error) { return w, nil })
}

// reportAPI tells the supervisor of a control plane's replacement whether the API works. The answers of an instance that is being
// terminated do not count, also while the cloud still lists it as running.
func (c *rollCluster) reportAPI(ctx context.Context, w step.Snapshot, s roll.Snapshot, api recovery.API) error {
	hasNode := func(g roll.Group) bool {
		return g.ControlPlane && slices.ContainsFunc(g.Instances, func(i roll.Instance) bool { return i.Node != nil && !c.sup.IsTerminating(i.ID) })
	}
	switch {
	case c.step.ID.Replaces() != cluster.RoleControlPlane || ctx.Err() != nil:
	case api != recovery.Ready:
		if err := c.sup.FollowVolumes(func(id string) bool { return hasReleasedVolumes(ctx, w, id) }); err != nil {
			return err
		}
		return c.sup.APIDown(func() []journal.Successor { return c.describeSuccessors(ctx, w, c.journal) })
	case slices.ContainsFunc(s.Groups, hasNode):
		return c.sup.APIUp()
	}
	return nil
}

// Drain cordons a node and evicts its pods, retrying errors within DrainWithin. Blocked pods and a denial are definite results.
func (c *rollCluster) Drain(ctx context.Context, node string, log func(string)) error {
	paced := c.watch.BeginDrain(node)
	if c.replacesOnlyControlPlaneNode() {
		if err := c.DrainExceptAddons(ctx, node, log); err != nil {
			return err
		}
		paced.SkipSurges()
	}

	return c.drainNode(ctx, node, paced, log, drain.Config{})
}

// drainNode ends paced. It completes config, of which the caller sets only Leaves and Traffic.
func (c *rollCluster) drainNode(ctx context.Context, node string, paced *workload.Drain, log func(string), config drain.Config) error {
	defer paced.End()

	began, subject := time.Now(), "drain of "+node
	deadline := func() time.Time {
		since := slices.MaxFunc([]time.Time{began, paced.HeldUp(), c.heldUpByTraffic(node)}, time.Time.Compare)
		return since.Add(c.DrainWithin)
	}
	config.Client, config.RetryInterval, config.Pacer = c.env.Kube, min(c.env.Poll, drain.DefaultRetryInterval), paced
	config.Began, config.Throttle = began, c.throttle
	config.OnWait = func(line string, first drain.BlockedPod) {
		c.sup.Awaiting(roll.Wait{Subject: subject, What: line, Budget: first.Budget, Since: began, Until: deadline()})
	}
	defer c.sup.Awaiting(roll.Wait{Subject: subject})

	var notice retry.Notice
	for {
		until := deadline()
		left := time.Until(until)
		config.Timeout = max(left, time.Second)
		err := drain.Node(ctx, config, node, log)
		if err == nil || ctx.Err() != nil || retry.IsPermanent(err) {
			return retry.Permanent(err)
		}
		if hasTimedOut := !time.Now().Before(until); hasTimedOut && deadline().After(until) {
			continue
		}

		blocked, _ := errors.AsType[*drain.BlockedError](err)
		isBlocked := blocked != nil && len(blocked.Pods) > 0 && !retry.IsUnanswered(err)
		if isBlocked && blocked.Advice() != "" {
			err = fmt.Errorf("%w\n%s", err, blocked.Advice())
		}
		if left <= 0 || isBlocked {
			return retry.Permanent(err)
		}
		notice.Report(ctx, err)
		select {
		case <-time.After(c.env.Poll):
		case <-ctx.Done():
		}
	}
}

// Uncordon makes a node schedulable again if Muster's drain has cordoned it.
func (c *rollCluster) Uncordon(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()
	return drain.Uncordon(ctx, c.env.Kube, node)
}

// Taint adds or removes the taint that marks a node as scheduled for replacement.
func (c *rollCluster) Taint(ctx context.Context, node string, tainted bool) error {
	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()
	return drain.MarkScheduled(ctx, c.env.Kube, node, tainted)
}
