package aws

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

// tagEnlarged saves a group's sizes and termination policies while it has an instance more than it should, so that they survive a crash.
const tagEnlarged = "muster.dev/enlarged-from"

// settings are what [Operator.Enlarge] changes.
type settings struct {
	sizes
	terminationPolicies []string
}

func (s settings) String() string {
	return fmt.Sprintf("%d %d %d %s", s.min, s.desired, s.max, strings.Join(s.terminationPolicies, " "))
}

// settingsBeforeEnlarging returns the settings that a group's tag has saved; false if the group is not enlarged.
func settingsBeforeEnlarging(g types.AutoScalingGroup) (s settings, enlarged bool) {
	value, _ := groupTag(g, tagEnlarged)
	if _, err := fmt.Sscanf(value, "%d %d %d", &s.min, &s.desired, &s.max); err != nil {
		return s, false
	}
	s.terminationPolicies = strings.Fields(value)[3:]
	return s, true
}

// Enlarge makes a group launch one instance more. Until [Operator.Shrink], any scale-in takes the newest instance: by default it
// would take the one with the oldest launch template, which is the one that serves (Auto Scaling User Guide, "Configure termination
// policies").
func (o *Operator) Enlarge(ctx context.Context, group string) (err error) {
	defer func() { err = wrap(err, "add an instance to %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	was, enlarged := settingsBeforeEnlarging(g)
	if !enlarged {
		was = settings{sizesOf(g), g.TerminationPolicies}
		if len(was.terminationPolicies) == 0 {
			was.terminationPolicies = []string{"Default"}
		}
	}

	// The tag is written in any case, since a read may still show one that Shrink has deleted.
	if err := o.tagGroup(ctx, group, tagEnlarged, was.String()); err != nil {
		return err
	}

	return o.configure(ctx, group, settings{sizes{was.min, was.desired + 1, max(was.max, was.desired+1)}, []string{"NewestInstance"}})
}

// Retire terminates an instance of an enlarged group, which launches no other in its place.
//
// Auto Scaling comes first, so that an interruption cannot make the group launch a third instance. EC2 follows at once, because Auto
// Scaling would wait for the load balancers and for a lifecycle hook, which nothing completes while the API is down.
func (o *Operator) Retire(ctx context.Context, group, id string) (err error) {
	defer func() { err = wrap(err, "remove %s from %s", id, group) }()
	ctx, cancel := context.WithTimeout(ctx, 2*o.timeout)
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	if was, enlarged := settingsBeforeEnlarging(g); enlarged && slices.Contains(activeInstanceIDs(g), id) {
		decrement := sizesOf(g).desired > was.desired
		if _, err := change(ctx, o, terminateMember, id, o.autoscaling.TerminateInstanceInAutoScalingGroup,
			&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &id, ShouldDecrementDesiredCapacity: &decrement}); err != nil {
			return err
		}
	}
	return o.Terminate(ctx, id)
}

// Shrink gives an enlarged group its former settings, and changes no other group. The caller retires the surplus instance first.
func (o *Operator) Shrink(ctx context.Context, group string) (err error) {
	defer func() { err = wrap(err, "restore the size of %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, 2*o.timeout)
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	was, enlarged := settingsBeforeEnlarging(g)
	if err != nil || !enlarged {
		return err
	}

	if sizesOf(g).desired > was.desired {
		if err := o.resize(ctx, group, was.sizes); err != nil {
			return err
		}
	}

	// A launch may still succeed. The group has to take that instance again while its policy is to take the newest.
	if err := o.await(ctx, "the group has no surplus instance", func(ctx context.Context) (bool, error) {
		g, err := o.groupAfterLaunches(ctx, group)
		return err == nil && len(activeInstanceIDs(g)) <= int(was.desired), err
	}); err != nil {
		return err
	}

	if err := o.configure(ctx, group, was); err != nil {
		return err
	}
	return o.untagGroup(ctx, group, tagEnlarged)
}

func (o *Operator) configure(ctx context.Context, group string, to settings) error {
	_, err := change(ctx, o, updateGroup, group, o.autoscaling.UpdateAutoScalingGroup, &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &group, MinSize: &to.min, DesiredCapacity: &to.desired, MaxSize: &to.max, TerminationPolicies: to.terminationPolicies,
	})
	return err
}
