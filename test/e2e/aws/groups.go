//go:build linux

package aws

import (
	"context"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
)

// This file is the health check type ELB of Auto Scaling groups. Quoted titles are pages of the Amazon EC2 Auto Scaling User Guide.

// groupCheckInterval is this file's choice, since the guide gives none.
const groupCheckInterval = 20 * time.Second

// groupHealth is what a group remembers between its health checks.
type groupHealth struct {
	inServiceSince map[string]time.Time // by instance ID
	// hasPassed has the attached load balancers and target groups whose check an instance of the group has passed.
	hasPassed []*targetGroup
}

// unhealthy returns the instances that a group replaces. It acts on a load balancer only once one of its instances has passed that check
// ("Verify the attachment status of your load balancer"), and not within an instance's grace period ("Set the health check grace period
// for an Auto Scaling group").
func (h *groupHealth) unhealthy(group types.AutoScalingGroup, attached []*targetGroup, now time.Time) (ids []string) {
	h.hasPassed = slices.DeleteFunc(h.hasPassed, func(g *targetGroup) bool { return !slices.Contains(attached, g) })
	grace := time.Duration(sdk.ToInt32(group.HealthCheckGracePeriod)) * time.Second
	for _, i := range group.Instances {
		id := *i.InstanceId
		if i.LifecycleState != types.LifecycleStateInService {
			continue
		}
		if h.inServiceSince[id].IsZero() {
			h.inServiceSince[id] = now
		}
		for _, g := range attached {
			if t := g.targets[id]; t != nil && t.state == healthy && !slices.Contains(h.hasPassed, g) {
				h.hasPassed = append(h.hasPassed, g)
			}
		}
		fails := slices.ContainsFunc(h.hasPassed, func(g *targetGroup) bool { return g.targets[id] != nil && g.targets[id].state == unhealthy })
		if fails && now.Sub(h.inServiceSince[id]) >= grace && strings.Contains(sdk.ToString(group.HealthCheckType), "ELB") {
			ids = append(ids, id)
		}
	}
	return ids
}

// runGroupChecks terminates the instances that their groups find unhealthy. The emulator then replaces them.
func (c *Cloud) runGroupChecks(ctx context.Context) error {
	health := map[string]*groupHealth{}
	for {
		select {
		case <-time.After(groupCheckInterval):
		case <-ctx.Done():
			return ctx.Err()
		}
		described, err := c.autoscaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
		if err != nil {
			return err
		}
		for _, group := range described.AutoScalingGroups {
			name := *group.AutoScalingGroupName
			if health[name] == nil {
				health[name] = &groupHealth{inServiceSince: map[string]time.Time{}}
			}
			c.mu.Lock()
			ids := health[name].unhealthy(group, c.attachedTo(group), time.Now())
			c.mu.Unlock()
			if len(ids) == 0 {
				continue
			}
			c.Network.Log.Printf("%s terminates %s, which a load balancer reports as unhealthy", name, strings.Join(ids, ", "))
			if _, err := c.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: ids}); err != nil {
				return err
			}
		}
	}
}

// attachedTo returns the target groups and Classic Load Balancers of a group. The caller holds the lock.
func (c *Cloud) attachedTo(group types.AutoScalingGroup) (attached []*targetGroup) {
	for _, arn := range group.TargetGroupARNs {
		if g := c.balancers.groups[arn]; g != nil {
			attached = append(attached, g)
		}
	}
	for _, b := range c.classics {
		if slices.Contains(group.LoadBalancerNames, b.name) {
			attached = append(attached, b.group)
		}
	}
	return attached
}
