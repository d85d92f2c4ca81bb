package aws

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// findClassicBalancers returns the classic load balancers that are tagged as the API's, and those attached to the
// control plane. An account may have hundreds, so it reads tags only of those attached or with kOps's name prefix.
func (l *lookup) findClassicBalancers(ctx context.Context, attachedNames []string) []cloud.LoadBalancer {
	found, err := l.classicBalancers(ctx, &elb.DescribeLoadBalancersInput{PageSize: aws.Int32(400)})
	if err != nil {
		l.addGap(cloud.GapLoadBalancers, "", err)
		return nil
	}
	var candidates []string
	for _, lb := range found {
		if name := aws.ToString(lb.LoadBalancerName); strings.HasPrefix(name, "api-") || slices.Contains(attachedNames, name) {
			candidates = append(candidates, name)
		}
	}
	own, err := l.filterAPIClassics(ctx, candidates)
	if err != nil {
		if own = attachedNames; len(attachedNames) != 1 { // then it is not known which is the API's
			l.addGap(cloud.GapLoadBalancers, "", err)
		}
	}
	all := l.describeClassicBalancers(ctx, slices.DeleteFunc(found, func(lb types.LoadBalancerDescription) bool {
		name := aws.ToString(lb.LoadBalancerName)
		return !slices.Contains(own, name) && !slices.Contains(attachedNames, name)
	}))
	for i, lb := range all {
		all[i].Unmanaged = !slices.Contains(own, lb.Name)
	}
	return all
}

// filterAPIClassics returns the names that belong to the cluster's API load balancers.
func (l *lookup) filterAPIClassics(ctx context.Context, names []string) (own []string, err error) {
	for some := range slices.Chunk(names, 20) {
		out, err := call(ctx, &l.recorder, describeBalancerTags, fmt.Sprintf("%d classic load balancers", len(some)), l.elb.DescribeTags, &elb.DescribeTagsInput{LoadBalancerNames: some})
		if err != nil {
			return nil, err
		}
		for _, d := range out.TagDescriptions {
			if hasAPIBalancerTags(d.Tags, l.cluster) {
				own = append(own, aws.ToString(d.LoadBalancerName))
			}
		}
	}
	return own, nil
}

func hasAPIBalancerTags(tags []types.Tag, cluster string) bool {
	has := func(key, value string) bool {
		return slices.ContainsFunc(tags, func(t types.Tag) bool { return aws.ToString(t.Key) == key && aws.ToString(t.Value) == value })
	}
	return has(tagCluster, cluster) && has(tagName, balancerName(cluster))
}

func (l *lookup) classicBalancers(ctx context.Context, in *elb.DescribeLoadBalancersInput) ([]types.LoadBalancerDescription, error) {
	return callPages(ctx, &l.recorder, describeLoadBalancers, "classic", l.elb.DescribeLoadBalancers, in, &in.Marker,
		func(out *elb.DescribeLoadBalancersOutput) ([]types.LoadBalancerDescription, *string) {
			return out.LoadBalancerDescriptions, out.NextMarker
		})
}

func (l *lookup) describeClassicBalancers(ctx context.Context, found []types.LoadBalancerDescription) []cloud.LoadBalancer {
	all := make([]cloud.LoadBalancer, len(found))
	work := make([]func(), len(found))
	for i, lb := range found {
		work[i] = func() { all[i] = l.describeClassic(ctx, lb) }
	}
	inParallel(work...)
	return all
}

// describeClassic describes a classic load balancer, all of whose listeners have the same instances.
func (l *lookup) describeClassic(ctx context.Context, lb types.LoadBalancerDescription) cloud.LoadBalancer {
	name := aws.ToString(lb.LoadBalancerName)
	l.addGap(cloud.GapAddresses, name, errors.New("a Classic Load Balancer has no fixed IP addresses"))
	targets, err := l.classicTargetHealth(ctx, name)
	if err != nil {
		l.addGap(cloud.GapHealth, name, err)
	}
	out := cloud.LoadBalancer{
		ID:             name,
		Name:           name,
		Class:          "classic",
		Scheme:         schemeAsPublicOrInternal(aws.ToString(lb.Scheme)),
		DNSName:        aws.ToString(lb.DNSName),
		SecurityGroups: lb.SecurityGroups,
	}
	check := ""
	if lb.HealthCheck != nil {
		check = aws.ToString(lb.HealthCheck.Target)
	}
	for _, d := range lb.ListenerDescriptions {
		if d.Listener == nil {
			continue
		}
		one := cloud.Listener{Port: int(d.Listener.LoadBalancerPort), Protocol: aws.ToString(d.Listener.Protocol), Check: check, Targets: slices.Clone(targets)}
		for n := range one.Targets {
			one.Targets[n].Port = int(aws.ToInt32(d.Listener.InstancePort))
		}
		out.Listeners = append(out.Listeners, one)
	}
	slices.SortFunc(out.Listeners, func(a, b cloud.Listener) int { return a.Port - b.Port })
	return out
}

func (l *lookup) classicTargetHealth(ctx context.Context, lbName string) ([]cloud.Target, error) {
	out, err := call(ctx, &l.recorder, describeInstanceHealth, lbName, l.elb.DescribeInstanceHealth, &elb.DescribeInstanceHealthInput{LoadBalancerName: aws.String(lbName)})
	if err != nil {
		return nil, err
	}
	targets := []cloud.Target{} // not nil, which would mean unreadable
	for _, s := range out.InstanceStates {
		t := cloud.Target{ID: aws.ToString(s.InstanceId), Health: cloud.TargetUnknown}
		switch aws.ToString(s.State) {
		case "InService":
			t.Health = cloud.TargetHealthy
			if strings.Contains(aws.ToString(s.Description), "deregistration") { // ELB API Reference, InstanceState
				t.Health = cloud.TargetDraining
			}
		case "OutOfService":
			t.Health, t.Reason = cloud.TargetUnhealthy, oneLine(aws.ToString(s.Description))
		}
		targets = append(targets, t)
	}
	return targets, nil
}
