package aws

import (
	"context"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/lists"
)

// This file launches the replacement of a worker that has to stay in its group's load balancers. Detaching it would deregister it at
// once (Auto Scaling User Guide, "Detach or attach instances from your Auto Scaling group"), so the group is made larger instead.

// maxDetach is how many instances one call can detach (Auto Scaling API Reference, DetachInstances).
const maxDetach = 20

// counted returns the instances for which a group really has one more, its members first. A process may have ended between the change of
// the tags and that of the size.
func (e enlargement) counted(g types.AutoScalingGroup) []string {
	active := lists.Map(activeInstanceIDs(g), shortID)
	old := slices.Clone(e.old)
	slices.SortStableFunc(old, func(a, b string) int { return lists.TrueFirst(slices.Contains(active, a), slices.Contains(active, b)) })
	extra := max(int(sizesOf(g).desired-e.desired), 0)

	return old[:min(len(old), extra)]
}

// enlarged returns the sizes with the additional instances. The minimum keeps an autoscaler from removing one that has no pods yet.
func (e enlargement) enlarged() sizes {
	if len(e.old) == 0 {
		return e.sizes
	}

	desired := e.desired + int32(len(e.old))
	return sizes{desired, desired, max(e.max, desired)}
}

// withRoomFor returns an enlargement that keeps as many of the ended entries as a group needs for its members, and the group's sizes.
// Without an entry, a member too many would become a part of the group's own size.
func (e enlargement) withRoomFor(members int, ended []string) (enlargement, sizes) {
	tooMany := max(members-int(e.enlarged().desired), 0)
	e.old = slices.Concat(e.old, ended[:min(tooMany, len(ended))])

	// Below the number of its instances, the group would choose which to terminate.
	to := e.enlarged()
	to.desired = max(to.desired, int32(members))
	to.max = max(to.max, to.desired)

	return e, to
}

// AddReplacement makes a group launch one instance more, in place of an old one that stays in the group until
// [Operator.RemoveSurplus]. Concurrent calls for a group share their requests, as do those of RemoveSurplus.
func (o *Operator) AddReplacement(ctx context.Context, group, old string) error {
	err := o.resizings.do(ctx, &resizing{group: group, old: old, adds: true}, o.addReplacements)
	return wrap(err, "add a replacement for %s to %s", old, group)
}

// RemoveSurplus ends what [Operator.AddReplacement] has begun for an old instance, and otherwise changes nothing. It detaches
// surplus, which is the old instance, its replacement, or empty if none was launched. It terminates nothing: a group that still has
// too many instances stays enlarged in the old one's name, until a later call names a surplus.
func (o *Operator) RemoveSurplus(ctx context.Context, group, old, surplus string) error {
	err := o.resizings.do(ctx, &resizing{group: group, old: old, surplus: surplus}, o.removeSurpluses)
	return wrap(err, "restore the size of %s", group)
}

// TerminateSurplus is [Operator.RemoveSurplus] for a replacement that has never become a node, or for an old instance that has ended, and
// has the group terminate it.
func (o *Operator) TerminateSurplus(ctx context.Context, group, old, surplus string) error {
	err := o.resizings.do(ctx, &resizing{group: group, old: old, surplus: surplus, terminates: true}, o.removeSurpluses)
	return wrap(err, "restore the size of %s", group)
}

// A resizing is one call of those three methods.
type resizing struct {
	group, old, surplus string
	adds, terminates    bool

	isDone bool
	err    error
}

// A resizingQueue performs one batch of resizings at a time. Those that arrive meanwhile form the next.
type resizingQueue struct {
	working sync.Mutex // is held during a batch, and guards the results of all resizings

	mu      sync.Mutex // guards waiting
	waiting []*resizing
}

// do returns when a resizing has been performed, together with others of its group that also add, or also remove.
func (q *resizingQueue) do(ctx context.Context, own *resizing, perform func(context.Context, string, []*resizing) error) error {
	q.mu.Lock()
	q.waiting = append(q.waiting, own)
	q.mu.Unlock()

	q.working.Lock()
	defer q.working.Unlock()
	if own.isDone {
		return own.err
	}

	q.mu.Lock()
	q.waiting = slices.DeleteFunc(q.waiting, func(r *resizing) bool { return r.isDone })
	batch := slices.DeleteFunc(slices.Clone(q.waiting), func(r *resizing) bool { return r.group != own.group || r.adds != own.adds })
	q.mu.Unlock()

	err := perform(ctx, own.group, batch)
	if ctx.Err() != nil {
		batch = []*resizing{own} // the other callers may still want theirs
	}
	for _, r := range batch {
		r.isDone, r.err = true, err
	}

	return err
}

func (o *Operator) addReplacements(ctx context.Context, group string, batch []*resizing) error {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}

	e := enlargementOf(g)
	e.old = e.counted(g)
	for _, r := range batch {
		if !slices.Contains(e.old, shortID(r.old)) {
			e.old = append(e.old, shortID(r.old))
		}
	}

	if err := o.saveEnlargement(ctx, g, e); err != nil {
		return err
	}
	if err := o.resize(ctx, group, e.enlarged()); err != nil {
		return err
	}

	return o.awaitEnlargement(ctx, group, e)
}

func (o *Operator) removeSurpluses(ctx context.Context, group string, batch []*resizing) error {
	ctx, cancel := context.WithTimeout(ctx, 2*o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	tagged := enlargementOf(g).old
	if !slices.ContainsFunc(batch, func(r *resizing) bool { return slices.Contains(tagged, shortID(r.old)) }) {
		return nil
	}

	// A size that falls without a member's removal takes back a launch, which the group may have begun.
	active := activeInstanceIDs(g)
	cancelsLaunch := slices.ContainsFunc(batch, func(r *resizing) bool { return !slices.Contains(active, r.surplus) })
	if cancelsLaunch {
		if g, err = o.groupAfterLaunches(ctx, group); err != nil {
			return err
		}
	}

	rest := enlargementOf(g)
	rest.old = rest.counted(g)
	remaining := activeInstanceIDs(g)
	var ended []string
	var removals []*resizing
	for _, r := range batch {
		at := slices.Index(rest.old, shortID(r.old))
		if at < 0 {
			continue
		}

		rest.old, ended = slices.Delete(rest.old, at, at+1), append(ended, shortID(r.old))
		if member := slices.Index(remaining, r.surplus); member >= 0 {
			remaining, removals = slices.Delete(remaining, member, member+1), append(removals, r)
		}
	}

	e, to := rest.withRoomFor(len(remaining), ended)
	changesNothing := len(removals) == 0 && len(e.old) == len(tagged)
	if changesNothing {
		return nil
	}

	if len(removals) > 0 {
		withSurplus := to.desired + int32(len(removals))
		if err := o.resize(ctx, group, sizes{to.min, withSurplus, max(to.max, withSurplus)}); err != nil {
			return err
		}
		if err := o.removeMembers(ctx, g, removals); err != nil {
			return err
		}
	}
	if err := o.resize(ctx, group, to); err != nil {
		return err
	}

	if cancelsLaunch {
		members, err := o.countMembersExcept(ctx, group, removals)
		if err != nil {
			return err
		}
		if members > int(to.desired) { // a launch has begun since the last read
			e, to = rest.withRoomFor(members, ended)
			if err := o.resize(ctx, group, to); err != nil {
				return err
			}
		}
	}

	if err := o.saveEnlargement(ctx, g, e); err != nil {
		return err
	}

	return o.awaitEnlargement(ctx, group, e)
}

// countMembersExcept counts a group's instances after its launches, without the removed ones, which it may still list.
func (o *Operator) countMembersExcept(ctx context.Context, group string, removals []*resizing) (int, error) {
	g, err := o.groupAfterLaunches(ctx, group)
	removed := lists.Map(removals, func(r *resizing) string { return r.surplus })

	return len(without(activeInstanceIDs(g), removed)), err
}

// removeMembers takes the surplus instances out of a group, and decrements its desired size for each.
func (o *Operator) removeMembers(ctx context.Context, g types.AutoScalingGroup, removals []*resizing) error {
	group, isInService := aws.ToString(g.AutoScalingGroupName), map[string]bool{}
	for _, i := range g.Instances {
		isInService[aws.ToString(i.InstanceId)] = i.LifecycleState == types.LifecycleStateInService
	}

	var inService, pending []string
	for _, r := range removals {
		switch {
		case r.terminates:
			in := &autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &r.surplus, ShouldDecrementDesiredCapacity: new(true)}
			if _, err := change(ctx, o, terminateMember, r.surplus, o.autoscaling.TerminateInstanceInAutoScalingGroup, in); err != nil {
				return err
			}
		case isInService[r.surplus]:
			inService = append(inService, r.surplus)
		default:
			pending = append(pending, r.surplus)
		}
	}

	for ids := range slices.Chunk(inService, maxDetach) {
		if err := o.detachTogether(ctx, group, ids); err != nil {
			return err
		}
	}

	_, err := o.detachWithoutReplacement(ctx, group, pending)
	return err
}

// detachTogether detaches instances that are in service, without replacement.
func (o *Operator) detachTogether(ctx context.Context, group string, ids []string) error {
	mark := &ec2.CreateTagsInput{Resources: ids, Tags: []ec2types.Tag{{Key: new(tagDetached), Value: &group}}}
	if _, err := change(ctx, o, markInstance, group, o.ec2.CreateTags, mark); err != nil {
		return err
	}

	in := &autoscaling.DetachInstancesInput{AutoScalingGroupName: &group, InstanceIds: ids, ShouldDecrementDesiredCapacity: new(true)}
	out, err := change(ctx, o, detachInstances, group, o.autoscaling.DetachInstances, in)
	if err != nil || len(ids) == 1 || len(out.Activities) > 0 {
		return err
	}

	// The group has refused all, because one has left it meanwhile.
	for _, id := range ids {
		if err := o.tagAndDetach(ctx, group, id, true); err != nil {
			return err
		}
	}

	return nil
}

// awaitEnlargement waits until a group shows its new tags and sizes, on which the next change builds.
func (o *Operator) awaitEnlargement(ctx context.Context, group string, e enlargement) error {
	return o.awaitShown(ctx, "the group's tags and sizes", func(ctx context.Context) (bool, error) {
		g, err := o.scalingGroup(ctx, group)
		return slices.Equal(enlargementOf(g).old, e.old) && sizesOf(g).min == e.enlarged().min, err
	})
}
