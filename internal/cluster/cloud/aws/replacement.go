package aws

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

// This file launches the replacement of a worker that has to stay in its group's load balancers. Detaching it would deregister it at
// once (Auto Scaling User Guide, "Detach or attach instances from your Auto Scaling group"), so the group is made larger instead.

// tagReplacing saves a group's own sizes, followed by the IDs of the instances for each of which it has one instance more.
const tagReplacing = "muster.dev/replacing"

// enlargement is the value of [tagReplacing].
type enlargement struct {
	sizes
	old []string
}

func (e enlargement) String() string {
	return fmt.Sprintf("%d %d %d %s", e.min, e.desired, e.max, strings.Join(e.old, " "))
}

// enlargementOf returns a group's own sizes, and the instances that its tag names. An autoscaler may have added to its size since.
func enlargementOf(g types.AutoScalingGroup) enlargement {
	var e enlargement
	value, _ := groupTag(g, tagReplacing)
	if _, err := fmt.Sscanf(value, "%d %d %d", &e.min, &e.desired, &e.max); err != nil {
		return enlargement{sizes: sizesOf(g)}
	}

	e.old = strings.Fields(value)[3:]
	e.desired = max(e.desired, sizesOf(g).desired-int32(len(e.old)))

	return e
}

// doubled returns the instances for which a group really has one more. A process may have ended between the tag and the change of size.
func (e enlargement) doubled(g types.AutoScalingGroup) []string {
	active := activeInstanceIDs(g)
	old := slices.DeleteFunc(slices.Clone(e.old), func(id string) bool { return !slices.Contains(active, id) })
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

// AddReplacement makes a group launch one instance more, in place of an old one that stays in the group until
// [Operator.RemoveSurplus].
func (o *Operator) AddReplacement(ctx context.Context, group, old string) (err error) {
	defer func() { err = wrap(err, "add a replacement for %s to %s", old, group) }()
	o.enlarging.Lock()
	defer o.enlarging.Unlock()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}

	e := enlargementOf(g)
	if !slices.Contains(e.old, old) {
		e.old = append(e.old, old)
	}
	if err := o.saveEnlargement(ctx, group, e); err != nil {
		return err
	}

	return o.resize(ctx, group, e.enlarged())
}

// RemoveSurplus ends what [Operator.AddReplacement] has begun for an old instance, and otherwise changes nothing. It detaches
// surplus, which is the old instance, its replacement, or empty if none was launched. It terminates nothing: a group that still has
// too many instances keeps them.
func (o *Operator) RemoveSurplus(ctx context.Context, group, old, surplus string) error {
	return o.endEnlargement(ctx, group, old, surplus, func(ctx context.Context) error {
		_, err := o.detachWithoutReplacement(ctx, group, []string{surplus})
		return err
	})
}

// TerminateSurplus is [Operator.RemoveSurplus] for a replacement that has never become a node, or for an old instance that has ended, and
// has the group terminate it.
func (o *Operator) TerminateSurplus(ctx context.Context, group, old, surplus string) error {
	return o.endEnlargement(ctx, group, old, surplus, func(ctx context.Context) error {
		_, err := change(ctx, o, terminateMember, surplus, o.autoscaling.TerminateInstanceInAutoScalingGroup,
			&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &surplus, ShouldDecrementDesiredCapacity: new(true)})
		return err
	})
}

// endEnlargement restores a group's sizes. remove takes surplus out of the group, and decrements its desired size.
func (o *Operator) endEnlargement(ctx context.Context, group, old, surplus string, remove func(context.Context) error) (err error) {
	defer func() { err = wrap(err, "restore the size of %s", group) }()
	o.enlarging.Lock()
	defer o.enlarging.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*o.timeout)
	defer cancel()

	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	e := enlargementOf(g)
	if !slices.Contains(e.old, old) {
		return nil
	}

	active := activeInstanceIDs(g)
	remaining := int32(len(active))
	if slices.Contains(e.doubled(g), old) && slices.Contains(active, surplus) {
		now := sizesOf(g)
		if err := o.resize(ctx, group, sizes{min(now.min, now.desired-1), now.desired, now.max}); err != nil {
			return err
		}
		if err := remove(ctx); err != nil {
			return err
		}
		remaining--
	}

	e.old = slices.DeleteFunc(e.old, func(id string) bool { return id == old })
	to := e.enlarged()
	to.desired = max(to.desired, remaining)
	to.max = max(to.max, to.desired)
	if err := o.resize(ctx, group, to); err != nil {
		return err
	}

	return o.saveEnlargement(ctx, group, e)
}

// saveEnlargement writes or deletes the tag, and waits for the result, on which the next change builds.
func (o *Operator) saveEnlargement(ctx context.Context, group string, e enlargement) (err error) {
	if len(e.old) == 0 {
		err = o.untagGroup(ctx, group, tagReplacing)
	} else {
		err = o.tagGroup(ctx, group, tagReplacing, e.String())
	}
	if err != nil {
		return err
	}

	return o.awaitShown(ctx, "the group's tag", func(ctx context.Context) (bool, error) {
		g, err := o.scalingGroup(ctx, group)
		return slices.Equal(enlargementOf(g).old, e.old), err
	})
}
