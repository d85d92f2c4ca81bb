package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// mostActivities is how many activities one call can return (Auto Scaling API Reference, DescribeScalingActivities).
const mostActivities = 100

// recentActivities returns a group's latest activities, the newest first (Auto Scaling API Reference, DescribeScalingActivities).
func (o *Operator) recentActivities(ctx context.Context, group string) ([]types.Activity, error) {
	out, err := callUnrecorded(ctx, describeActivities, group, o.autoscaling.DescribeScalingActivities,
		&autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: &group, MaxRecords: aws.Int32(mostActivities)})
	if err != nil {
		return nil, wrap(err, "read the activities of %s", group)
	}

	return out.Activities, nil
}

func hasFailed(a types.Activity) bool {
	return a.StatusCode == types.ScalingActivityStatusCodeFailed || a.StatusCode == types.ScalingActivityStatusCodeCancelled
}

// LaunchFailure returns why a group's latest launch has failed, and when; empty if it has not.
func (o *Operator) LaunchFailure(ctx context.Context, group string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	activities, err := o.recentActivities(ctx, group)
	if err != nil {
		return "", err
	}

	for _, a := range activities {
		// A group without Spot capacity also loses instances, and each of those is an activity.
		verb, _, _ := strings.Cut(aws.ToString(a.Description), " ")
		if verb == "Terminating" || verb == "Detaching" {
			continue
		}

		if !hasFailed(a) {
			return "", nil
		}
		return fmt.Sprintf("%s (%s UTC)", aws.ToString(a.StatusMessage), aws.ToTime(a.StartTime).UTC().Format(time.TimeOnly)), nil
	}

	return "", nil
}

// groupAfterLaunches returns a group once it lists the instance of each launch that it has begun. A lower desired size does not end such a
// launch: "The new settings take effect on any scaling activities after this call returns" (Auto Scaling API Reference,
// UpdateAutoScalingGroup). The permission to read activities is optional, and without it nothing is awaited.
func (o *Operator) groupAfterLaunches(ctx context.Context, group string) (g types.AutoScalingGroup, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()

	err = o.await(ctx, group+" lists the instances that it is launching", func(ctx context.Context) (bool, error) {
		// The activities come first, so that the group has the instances of those that end meanwhile.
		activities, err := o.recentActivities(ctx, group)
		if err != nil && !errors.Is(err, cloud.ErrDenied) {
			return false, err
		}

		g, err = o.scalingGroup(ctx, group)
		return err == nil && !hasUnlistedLaunch(g, activities), err
	})

	return g, err
}

// hasUnlistedLaunch reports whether a group is launching an instance that it does not list yet. The launch of a listed one can last as
// long as a lifecycle hook. AWS describes a launch as "Launching a new EC2 instance: ID", with "into warm pool" or "from warm pool" before
// the colon if a warm pool takes part.
func hasUnlistedLaunch(g types.AutoScalingGroup, activities []types.Activity) bool {
	for _, a := range activities {
		description := aws.ToString(a.Description)
		hasEnded := a.StatusCode == types.ScalingActivityStatusCodeSuccessful || hasFailed(a)
		isForWarmPool := strings.Contains(description, "into warm pool")
		if hasEnded || isForWarmPool || !strings.HasPrefix(description, "Launching") {
			continue
		}

		isLaunched := func(i types.Instance) bool { return strings.Contains(description, aws.ToString(i.InstanceId)) }
		if !slices.ContainsFunc(g.Instances, isLaunched) {
			return true
		}
	}

	return false
}
