package replace

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/traffic"
	"github.com/muster-dev/muster/internal/timing"
)

// This file gives a group that was enlarged for its load balancers its own size again.

const (
	// concurrentRegistrations bounds how many workers are being registered at once.
	concurrentRegistrations = 10
	// deregistrationStart is how long Auto Scaling gets to begin the deregistration of instances that it detaches.
	deregistrationStart = 30 * time.Second
)

// Attach also undoes the surge of workers that have never left their group.
func (w *guardedWorkers) Attach(ctx context.Context, group string, detached, surplus []string, confirm func(context.Context, string) (bool, error)) error {
	g, _ := w.last.Load().Group(group)
	if g.HasBalancers {
		w.resizing.Lock()
		defer w.resizing.Unlock()
	}

	var outside, unreplaced []string
	for _, old := range detached {
		switch {
		case !slices.Contains(g.Replacing, old):
			outside = append(outside, old)
		case len(surplus) == 0:
			unreplaced = append(unreplaced, old)
		default:
			if err := w.terminateReplacement(ctx, g, old, surplus[0], confirm); err != nil {
				return err
			}
			surplus = surplus[1:]
		}
	}

	var together errgroup.Group
	for _, old := range unreplaced {
		together.Go(func() error { return w.env.Machines.TerminateSurplus(ctx, g.ID, old, "") })
	}
	if err := together.Wait(); err != nil || len(outside) == 0 {
		return err
	}

	return w.Cloud.Attach(ctx, group, outside, surplus, confirm)
}

func (w *guardedWorkers) terminateReplacement(
	ctx context.Context, g cloud.Group, old, replacement string, confirm func(context.Context, string) (bool, error),
) error {
	mayTerminate, err := confirm(ctx, replacement)
	if err != nil || !mayTerminate {
		return err
	}

	return w.env.Machines.TerminateSurplus(ctx, g.ID, old, replacement)
}

// removeSurplus gives each group its own size, which an update by kOps would otherwise enforce by terminating a node.
func (c *rollCluster) removeSurplus(ctx context.Context) error {
	if c.workers == nil || !c.env.OnAWS() {
		return nil
	}

	hasBalancers := func(g cloud.Group) bool { return g.HasBalancers || len(g.Replacing) > 0 }
	last := c.last.Load()
	if last != nil && !slices.ContainsFunc(last.GroupsOf(cluster.RoleNode), hasBalancers) {
		return nil
	}

	now, err := c.env.ObserveCloud(ctx)
	if err != nil {
		return err
	}

	var errs []error
	for _, g := range now.GroupsOf(cluster.RoleNode) {
		if len(g.Replacing) > 0 {
			errs = append(errs, c.workers.removeSurplusOf(ctx, g))
		}
	}
	return errors.Join(errs...)
}

// removeSurplusOf detaches the workers that a group's load balancers need least, and registers them again, since they may get pods. A later
// roll takes up old workers and replacements alike.
func (w *guardedWorkers) removeSurplusOf(ctx context.Context, g cloud.Group) error {
	chosen := w.chooseSurplus(ctx, g)
	if err := w.sup.CheckLock(ctx); err != nil {
		return err
	}

	// An old worker leaves in its own name, and a replacement in that of an old worker which stays.
	replacements := slices.DeleteFunc(slices.Clone(chosen), func(id string) bool { return slices.Contains(g.Replacing, id) })
	var together errgroup.Group
	for _, old := range replacedFirst(g) {
		surplus := ""
		switch {
		case slices.Contains(chosen, old):
			surplus = old
		case len(replacements) > 0:
			surplus, replacements = replacements[0], replacements[1:]
		}
		together.Go(func() error { return w.env.Machines.RemoveSurplus(ctx, g.ID, old, surplus) })
	}
	if err := together.Wait(); err != nil {
		return err
	}

	w.awaitDeregistrations(ctx, g, chosen)

	var registrations errgroup.Group
	registrations.SetLimit(concurrentRegistrations)
	for _, id := range chosen {
		registrations.Go(func() error { return w.Cloud.Register(ctx, roll.Instance{ID: id}) })
	}
	return registrations.Wait()
}

// replacedFirst returns [cloud.Group.Replacing], beginning with the workers for which the group is known to have one instance more.
func replacedFirst(g cloud.Group) []string {
	isReplaced := map[string]bool{}
	for _, i := range g.Living() {
		isReplaced[i.ID] = i.Detached
	}

	return slices.SortedStableFunc(slices.Values(g.Replacing), func(a, b string) int { return lists.TrueFirst(isReplaced[a], isReplaced[b]) })
}

// chooseSurplus returns as many workers as a group has too many. Of two that are needed equally, it takes the old one.
func (w *guardedWorkers) chooseSurplus(ctx context.Context, g cloud.Group) []string {
	members := 0
	var candidates []cloud.Instance
	for _, i := range g.Living() {
		isReplaced := i.Detached && slices.Contains(g.Replacing, i.ID)
		if isReplaced || !i.Detached {
			members++
		}
		if isReplaced || !i.Detached && !w.env.MustReplace(w.step, g, i) {
			candidates = append(candidates, i)
		}
	}

	reliances, _ := w.guard.Reliances(ctx, g.ID, g.Name) // unknown is handled below
	relianceOn := func(i cloud.Instance) traffic.Reliance {
		reliance, isKnown := reliances[i.ID]
		if !isKnown && i.Detached {
			return traffic.Alone
		}
		return reliance
	}
	slices.SortStableFunc(candidates, func(a, b cloud.Instance) int {
		return cmp.Or(cmp.Compare(relianceOn(a), relianceOn(b)), lists.TrueFirst(a.Detached, b.Detached), b.Launched.Compare(a.Launched))
	})

	surplus := min(max(members-g.Desired, 0), len(g.Replacing), len(candidates))
	return lists.Map(candidates[:surplus], func(i cloud.Instance) string { return i.ID })
}

// awaitDeregistrations waits a short time until Auto Scaling has begun to deregister some instances, which would undo an earlier registration.
func (w *guardedWorkers) awaitDeregistrations(ctx context.Context, g cloud.Group, ids []string) {
	ctx, cancel := context.WithTimeout(ctx, deregistrationStart)
	defer cancel()

	isRegistered := func(t cloud.Target) bool { return slices.Contains(ids, t.ID) && t.Health != cloud.TargetDraining }
	hasRegistered := func(b cloud.TargetGroup) bool { return slices.ContainsFunc(b.Targets, isRegistered) }
	for len(ids) > 0 {
		balancers, err := w.env.Machines.TargetsOfGroup(ctx, g.ID)
		haveLeft := err == nil && !slices.ContainsFunc(balancers, hasRegistered)
		if haveLeft || timing.Sleep(ctx, w.env.Poll) != nil {
			return
		}
	}
}
