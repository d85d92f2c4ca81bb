//go:build linux

package e2e

import (
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

// controlPlaneGroup returns the Auto Scaling group of the first control-plane node.
func (c *cluster) controlPlaneGroup() asgtypes.AutoScalingGroup {
	groups, err := autoscaling.NewFromConfig(c.operator).DescribeAutoScalingGroups(c.Context(), &autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: []string{"control-plane-us-east-1a.masters." + clusterName},
	})
	c.must(err)
	return groups.AutoScalingGroups[0]
}

// checkControlPlane returns an error unless exactly some instances run, and their group has the settings that it had.
func (c *cluster) checkControlPlane(instances []*vpc.Instance, before asgtypes.AutoScalingGroup) error {
	describe := func(g asgtypes.AutoScalingGroup) string {
		ours := slices.ContainsFunc(g.Tags, func(t asgtypes.TagDescription) bool { return strings.HasPrefix(*t.Key, "muster.dev/") })
		return fmt.Sprintf("sizes %d, %d and %d; takes the newest instance first: %t; has a tag of Muster's: %t",
			*g.MinSize, *g.DesiredCapacity, *g.MaxSize, slices.Contains(g.TerminationPolicies, "NewestInstance"), ours)
	}
	if got, want := describe(c.controlPlaneGroup()), describe(before); got != want {
		return fmt.Errorf("the group has %s; want %s", got, want)
	}
	if running := c.running(controlPlane); !slices.Equal(running, instances) {
		return fmt.Errorf("%d control-plane instances run, and not the expected %d", len(running), len(instances))
	}
	return nil
}
