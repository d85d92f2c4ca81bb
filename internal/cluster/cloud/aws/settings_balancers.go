package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// balancerControllerTags begin the keys of the tags by which the cloud controller, the AWS Load Balancer Controller and its predecessor know
// the load balancers and target groups whose targets they register.
var balancerControllerTags = []string{"kubernetes.io/service-name", "kubernetes.io/ingress-name", "elbv2.k8s.aws/", "ingress.k8s.aws/", "service.k8s.aws/"}

// maxTagged is for how many resources one request returns the tags.
const maxTagged = 20

// findTargetGroups finds the target groups that have an instance without being attached to its Auto Scaling group. AWS cannot look them up
// by instance, so it asks each target group of the VPC that no controller owns.
func (s *settingSearch) findTargetGroups(ctx context.Context) error {
	all, err := s.targetGroups(ctx, &elbv2.DescribeTargetGroupsInput{PageSize: aws.Int32(400)})
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(tg types.TargetGroup) bool {
		return !slices.Contains(s.vpcs, aws.ToString(tg.VpcId)) || !s.isOtherTargetGroup(aws.ToString(tg.TargetGroupArn))
	})

	var unowned []types.TargetGroup
	for some := range slices.Chunk(all, maxTagged) {
		arns := lists.Map(some, func(tg types.TargetGroup) string { return aws.ToString(tg.TargetGroupArn) })
		tags, err := tagsByARN(ctx, &s.recorder, s.elbv2.DescribeTags, fmt.Sprintf("%d target groups", len(arns)), arns)
		if err != nil {
			return err
		}

		for i, tg := range some {
			if !hasAnyTag(tags[arns[i]], balancerControllerTags) {
				unowned = append(unowned, tg)
			}
		}
	}

	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(maxParallel)
	for _, tg := range unowned {
		calls.Go(func() error { return s.addTargets(ctx, tg) })
	}

	return calls.Wait()
}

func (s *settingSearch) addTargets(ctx context.Context, tg types.TargetGroup) error {
	targets, err := s.targetHealth(ctx, tg)
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}

	arn, name := aws.ToString(tg.TargetGroupArn), aws.ToString(tg.TargetGroupName)
	for _, target := range targets {
		n := s.byReference[target.ID]
		if n == nil || target.Health == cloud.TargetDraining {
			continue
		}

		setting := cloud.InstanceSetting{Kind: cloud.SettingLoadBalancer, Key: name, Value: arn, Text: "target group " + name}
		switch {
		case target.ID != n.id():
			setting.Kind, setting.Text = cloud.SettingTarget, setting.Text+", by IP address"
		case target.Port != 0 && target.Port != int(aws.ToInt32(tg.Port)):
			setting.Kind, setting.Text = cloud.SettingTarget, fmt.Sprintf("%s, on port %d", setting.Text, target.Port)
		case slices.Contains(n.group.targets, arn):
			continue
		}

		if len(tg.LoadBalancerArns) == 0 {
			setting.Doubt = "no load balancer uses the target group"
		}
		s.add(n, setting)
	}

	return err
}

// findClassicRegistrations is [settingSearch.findTargetGroups] for Classic Load Balancers, whose list has their instances.
func (s *settingSearch) findClassicRegistrations(ctx context.Context) error {
	all, err := s.classicBalancers(ctx, &elb.DescribeLoadBalancersInput{PageSize: aws.Int32(400)})
	if err != nil {
		return err
	}

	var names []string
	registered := map[string][]*node{}
	for _, lb := range all {
		name := aws.ToString(lb.LoadBalancerName)
		for _, instance := range lb.Instances {
			n := s.byReference[aws.ToString(instance.InstanceId)]
			if n != nil && !slices.Contains(n.group.classics, name) {
				registered[name] = append(registered[name], n)
			}
		}
		if len(registered[name]) > 0 {
			names = append(names, name)
		}
	}

	for some := range slices.Chunk(names, maxTagged) {
		out, err := call(ctx, &s.recorder, describeBalancerTags, strings.Join(some, ", "), s.elb.DescribeTags, &elb.DescribeTagsInput{LoadBalancerNames: some})
		if err != nil {
			return err
		}

		for _, d := range out.TagDescriptions {
			isManaged := hasAPIBalancerTags(d.Tags, s.cluster)
			for _, tag := range d.Tags {
				isManaged = isManaged || hasAnyPrefix(aws.ToString(tag.Key), balancerControllerTags)
			}
			if isManaged {
				delete(registered, aws.ToString(d.LoadBalancerName))
			}
		}
	}

	for name, nodes := range registered {
		for _, n := range nodes {
			s.add(n, cloud.InstanceSetting{Kind: cloud.SettingLoadBalancer, Value: name, Text: "Classic Load Balancer " + name})
		}
	}

	return nil
}
