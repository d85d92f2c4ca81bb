package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// tagSizes saves a group's minimum, desired and maximum size while they are changed, so that they survive a crash.
// A group may instead have tagMin, with only the minimum.
const (
	tagSizes = "muster.dev/sizes"
	tagMin   = "muster.dev/min-size"
)

// maxAttach is how many instances one call can attach (Auto Scaling API Reference, AttachInstances).
const maxAttach = 20

// sizes are the size settings of an Auto Scaling group.
type sizes struct{ min, desired, max int32 }

func sizesOf(g types.AutoScalingGroup) sizes {
	return sizes{aws.ToInt32(g.MinSize), aws.ToInt32(g.DesiredCapacity), aws.ToInt32(g.MaxSize)}
}

// scalingGroup returns one of the cluster's Auto Scaling groups.
func (o *Operator) scalingGroup(ctx context.Context, name string) (types.AutoScalingGroup, error) {
	out, err := callUnrecorded(ctx, describeGroups, name, o.autoscaling.DescribeAutoScalingGroups, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return types.AutoScalingGroup{}, err
	}
	if len(out.AutoScalingGroups) == 0 {
		return types.AutoScalingGroup{}, fmt.Errorf("no Auto Scaling group %s: %w", name, cloud.ErrNotFound)
	}
	g := out.AutoScalingGroups[0]
	if !slices.ContainsFunc(g.Tags, func(t types.TagDescription) bool {
		return aws.ToString(t.Key) == tagCluster && aws.ToString(t.Value) == o.cluster
	}) {
		return g, o.errForeign("group " + name)
	}
	return g, nil
}

// UndoSurge reverts [Operator.Detach]: it reattaches the old instances to their group, and then terminates, without
// replacement, the same number of instances from remove. If an old instance no longer exists, its replacement stays, so
// the group never has fewer instances than before. If none can be reattached, nothing changes.
//
// It calls confirm right before each termination. Unless that returns true the instance stays, and an old one is
// detached again, so that the group keeps its size. It waits, until ctx ends, for instances that load balancers are
// still deregistering.
func (o *Operator) UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) (err error) {
	defer func() { err = wrap(err, "reattach %v to %s", old, group) }()
	back, gone, err := o.attachableInstances(ctx, group, old)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, o.timeout*time.Duration(3+len(remove)))
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	was, begun := sizesSavedInTag(g)
	if len(back) == 0 && !begun {
		return errors.Join(gone, o.restoreMin(ctx, g))
	}
	if !begun {
		was = sizesOf(g)
	}

	candidates := back
	if begun {
		candidates = old // the interrupted call may have attached any of them
	}

	inGroup := activeInstanceIDs(g)
	var attached, terminated []string
	if len(back) > 0 {
		// The tag is written in any case, since a read may still show one that the call before has deleted.
		if err := o.tagGroup(ctx, group, tagSizes, fmt.Sprintf("%d %d %d", was.min, was.desired, was.max)); err != nil {
			return err
		}

		inGroup, err = o.makeRoom(ctx, group, was, len(back))
		if err == nil {
			attached, err = o.attachToGroup(ctx, group, back)
		}
		if err != nil { // for example, the instance's AMI may be gone, and AttachInstances requires it
			return errors.Join(gone, err, o.shrinkTo(ctx, group, was, candidates, attached, nil))
		}
		inGroup = append(inGroup, attached...)
	}

	for _, id := range remove {
		if len(inGroup)-len(terminated) <= int(was.desired) {
			break
		}
		if !slices.Contains(inGroup, id) {
			continue
		}
		if ok, err := confirm(ctx, id); !ok {
			gone = errors.Join(gone, err)
			continue
		}
		_, err := change(ctx, o, terminateMember, id, o.autoscaling.TerminateInstanceInAutoScalingGroup,
			&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &id, ShouldDecrementDesiredCapacity: aws.Bool(true)})
		if err != nil {
			return err
		}
		terminated = append(terminated, id)
	}

	return errors.Join(gone, o.shrinkTo(ctx, group, was, candidates, attached, terminated))
}

// makeRoom cancels the launches that a group has not begun, and lets it take some more instances. It returns the group's members.
func (o *Operator) makeRoom(ctx context.Context, group string, was sizes, more int) (members []string, _ error) {
	// The second round finds a launch that has begun just before the size fell.
	for round := range 2 {
		g, err := o.groupAfterLaunches(ctx, group)
		if err != nil {
			return nil, err
		}

		counted := len(members)
		members = activeInstanceIDs(g)
		if round > 0 && len(members) <= counted {
			break
		}

		now := int32(len(members))
		if err := o.resize(ctx, group, sizes{min(was.min, now), now, max(was.max, now+int32(more))}); err != nil {
			return nil, err
		}
	}

	return members, nil
}

// attachToGroup attaches instances, and returns those that the group has confirmed.
func (o *Operator) attachToGroup(ctx context.Context, group string, all []string) (attached []string, _ error) {
	for ids := range slices.Chunk(all, maxAttach) {
		in := &autoscaling.AttachInstancesInput{AutoScalingGroupName: &group, InstanceIds: ids}
		if _, err := change(ctx, o, attachInstances, group, o.autoscaling.AttachInstances, in); err != nil {
			return attached, err
		}
		attached = append(attached, ids...)
	}

	return attached, nil
}

// RestoreSize gives a group its former sizes if [Operator.UndoSurge] was interrupted, and otherwise changes nothing. It
// terminates nothing: if the group has too many instances, it detaches some of the old ones.
func (o *Operator) RestoreSize(ctx context.Context, group string, old []string) (err error) {
	defer func() { err = wrap(err, "restore the size of %s", group) }()
	ctx, cancel := context.WithTimeout(ctx, 2*o.timeout)
	defer cancel()
	g, err := o.scalingGroup(ctx, group)
	if err != nil {
		return err
	}
	was, begun := sizesSavedInTag(g)
	if !begun {
		return o.restoreMin(ctx, g)
	}
	return o.shrinkTo(ctx, group, was, old, nil, nil)
}

// shrinkTo restores a group's sizes, after it has detached as many of the candidates as the group has instances too many. attached and
// terminated are the caller's own changes, which a read may not show yet.
func (o *Operator) shrinkTo(ctx context.Context, group string, to sizes, candidates, attached, terminated []string) error {
	g, err := o.groupAfterLaunches(ctx, group)
	if err != nil {
		return err
	}

	inGroup := without(lists.Union(activeInstanceIDs(g), attached), terminated)
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(id string) bool { return !slices.Contains(inGroup, id) })
	detached, err := o.detachWithoutReplacement(ctx, group, candidates[:min(len(candidates), max(len(inGroup)-int(to.desired), 0))])
	// Never go below the current count: the group would choose which instances to terminate, oldest first.
	to.desired = max(to.desired, int32(len(inGroup)-detached))
	return errors.Join(err, o.restoreSizes(ctx, group, to))
}

// detachWithoutReplacement detaches instances without replacement, and returns how many it has detached.
func (o *Operator) detachWithoutReplacement(ctx context.Context, group string, ids []string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	for n, id := range ids {
		err := o.await(ctx, "instance "+id+" is in service", func(ctx context.Context) (bool, error) {
			in, err := o.groupMembership(ctx, id)
			return in.state == types.LifecycleStateInService, err
		})
		if err == nil {
			err = o.tagAndDetach(ctx, group, id, true)
		}
		if err != nil {
			return n, fmt.Errorf("the Auto Scaling group is left larger than before: %w", err)
		}
	}
	return len(ids), nil
}

// attachableInstances returns the instances that can be reattached, and an error that names those that no longer exist.
// It waits for instances that are still detaching.
func (o *Operator) attachableInstances(ctx context.Context, group string, old []string) (back []string, gone, err error) {
	for _, id := range old {
		i, err := o.instance(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		if i == nil {
			gone = errors.Join(gone, fmt.Errorf("%s no longer exists: %w", id, cloud.ErrNotFound))
			continue
		}
		var in membership
		if err := o.await(ctx, id+" has left "+group, func(ctx context.Context) (bool, error) {
			in, err = o.groupMembership(ctx, id)
			return !isDetaching(in.state), err
		}); err != nil {
			return nil, nil, err
		}
		if in.group == "" {
			back = append(back, id)
		}
	}
	return back, gone, nil
}

// activeInstanceIDs returns the instances that count toward a group's size: not those detaching, terminating or in
// standby.
func activeInstanceIDs(g types.AutoScalingGroup) (ids []string) {
	for _, i := range g.Instances {
		if s := string(i.LifecycleState); !isDetaching(i.LifecycleState) && !strings.HasPrefix(s, "Terminat") && !strings.Contains(s, "Standby") {
			ids = append(ids, aws.ToString(i.InstanceId))
		}
	}
	return ids
}

// without returns the IDs that are not among some others.
func without(ids, others []string) []string {
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return slices.Contains(others, id) })
}

func (o *Operator) resize(ctx context.Context, group string, to sizes) error {
	_, err := change(ctx, o, updateGroup, group, o.autoscaling.UpdateAutoScalingGroup,
		&autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &group, MinSize: &to.min, DesiredCapacity: &to.desired, MaxSize: &to.max})
	return err
}

func (o *Operator) tagGroup(ctx context.Context, group, key, value string) error {
	_, err := change(ctx, o, createTags, group, o.autoscaling.CreateOrUpdateTags, &autoscaling.CreateOrUpdateTagsInput{Tags: []types.Tag{newScalingGroupTag(group, key, value)}})
	return err
}

func (o *Operator) untagGroup(ctx context.Context, group, key string) error {
	_, err := change(ctx, o, deleteTags, group, o.autoscaling.DeleteTags, &autoscaling.DeleteTagsInput{Tags: []types.Tag{newScalingGroupTag(group, key, "")}})
	return err
}

// restoreSizes sets a group's sizes and deletes the tag that saved them. It raises the maximum to the desired size if
// necessary.
func (o *Operator) restoreSizes(ctx context.Context, group string, to sizes) error {
	to.max = max(to.max, to.desired)
	if err := o.resize(ctx, group, to); err != nil {
		return err
	}
	return o.untagGroup(ctx, group, tagSizes)
}

// restoreMin restores a group's minimum size from tagMin, if it has that tag.
func (o *Operator) restoreMin(ctx context.Context, g types.AutoScalingGroup) error {
	value, saved := groupTag(g, tagMin)
	size, err := strconv.ParseInt(value, 10, 32)
	if !saved || err != nil {
		return nil
	}
	name := aws.ToString(g.AutoScalingGroupName)
	update := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &name, MinSize: new(int32(size))}
	if _, err := change(ctx, o, updateGroup, name, o.autoscaling.UpdateAutoScalingGroup, update); err != nil {
		return err
	}
	_, err = change(ctx, o, deleteTags, name, o.autoscaling.DeleteTags, &autoscaling.DeleteTagsInput{Tags: []types.Tag{newScalingGroupTag(name, tagMin, value)}})
	return err
}

func newScalingGroupTag(group, key, value string) types.Tag {
	t := types.Tag{Key: &key, ResourceId: &group, ResourceType: aws.String("auto-scaling-group"), PropagateAtLaunch: aws.Bool(false)}
	if value != "" {
		t.Value = &value
	}
	return t
}

func sizesSavedInTag(g types.AutoScalingGroup) (s sizes, saved bool) {
	value, ok := groupTag(g, tagSizes)
	if !ok {
		return s, false
	}
	_, err := fmt.Sscanf(value, "%d %d %d", &s.min, &s.desired, &s.max)
	return s, err == nil
}

func groupTag(g types.AutoScalingGroup, key string) (value string, ok bool) {
	for _, t := range g.Tags {
		if aws.ToString(t.Key) == key {
			return aws.ToString(t.Value), true
		}
	}
	return "", false
}
