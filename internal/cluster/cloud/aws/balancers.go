package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// findLoadBalancers returns the load balancers in front of the control plane, sorted by name. It finds them through the
// groups that are attached to them or, if none is, through kOps's tags. It also looks for an unattached classic one,
// which kOps leaves behind without targets when it creates a network one.
func (l *lookup) findLoadBalancers(ctx context.Context, groups []*group) []cloud.LoadBalancer {
	var targets, classics []string
	for _, g := range groups {
		if g.Role != cluster.RoleNode && g.Role != cluster.RoleBastion {
			targets = append(targets, g.targets...)
			classics = append(classics, g.classics...)
		}
	}
	targets, classics = sortedUnique(targets), sortedUnique(classics)
	var network, classic []cloud.LoadBalancer
	inParallel(
		func() { network = l.balancersOfTargetGroups(ctx, targets) },
		func() { classic = l.findClassicBalancers(ctx, classics) },
	)
	if len(targets) == 0 && !slices.ContainsFunc(classic, func(lb cloud.LoadBalancer) bool { return !lb.Unmanaged && slices.Contains(classics, lb.Name) }) {
		network = l.describeBalancers(ctx, l.balancersByTags(ctx))
	}
	all := append(network, classic...)
	slices.SortStableFunc(all, func(a, b cloud.LoadBalancer) int { return strings.Compare(a.Name, b.Name) })
	return all
}

func sortedUnique(s []string) []string { return slices.Compact(slices.Sorted(slices.Values(s))) }

func (l *lookup) balancersOfTargetGroups(ctx context.Context, targetGroupARNs []string) []cloud.LoadBalancer {
	if len(targetGroupARNs) == 0 {
		return nil
	}
	groups, err := l.targetGroups(ctx, &elbv2.DescribeTargetGroupsInput{TargetGroupArns: targetGroupARNs})
	if err != nil {
		l.addGap(cloud.GapLoadBalancers, "", err)
		return nil
	}
	var arns []string
	for _, g := range groups {
		arns = append(arns, g.LoadBalancerArns...)
	}
	if arns = sortedUnique(arns); len(arns) == 0 {
		return nil // target groups without a listener
	}
	balancers, err := l.listELBv2Balancers(ctx, &elbv2.DescribeLoadBalancersInput{LoadBalancerArns: arns})
	if err != nil {
		l.addGap(cloud.GapLoadBalancers, "", err)
		return nil
	}
	joined, err := withTags(ctx, &l.recorder, l.elbv2.DescribeTags, balancers)
	switch {
	case err != nil:
		if len(balancers) > 1 { // then it is not known which is the API's
			l.addGap(cloud.GapLoadBalancers, "", err)
		}
		for _, lb := range balancers {
			joined = append(joined, taggedBalancer{LoadBalancer: lb})
		}
	case apiBalancerIndex(joined, l.cluster) < 0: // as with the spec's externalLoadBalancers alone
		joined = append(joined, l.balancersByTags(ctx)...)
	}
	return l.describeBalancers(ctx, joined)
}

// balancersByTags returns the account's load balancers that are tagged as the cluster's API load balancer.
func (l *lookup) balancersByTags(ctx context.Context) []taggedBalancer {
	balancers, err := l.listELBv2Balancers(ctx, &elbv2.DescribeLoadBalancersInput{PageSize: aws.Int32(400)})
	var all []taggedBalancer
	if err == nil {
		all, err = withTags(ctx, &l.recorder, l.elbv2.DescribeTags, balancers)
	}
	if err != nil {
		l.addGap(cloud.GapLoadBalancers, "", err)
		return nil
	}
	return slices.DeleteFunc(all, func(lb taggedBalancer) bool {
		return lb.tags[tagCluster] != l.cluster || lb.tags[tagName] != balancerName(l.cluster)
	})
}

func (l *lookup) listELBv2Balancers(ctx context.Context, in *elbv2.DescribeLoadBalancersInput) ([]types.LoadBalancer, error) {
	return callPages(ctx, &l.recorder, describeLoadBalancers, "network and application", l.elbv2.DescribeLoadBalancers, in, &in.Marker,
		func(out *elbv2.DescribeLoadBalancersOutput) ([]types.LoadBalancer, *string) {
			return out.LoadBalancers, out.NextMarker
		})
}

func (l *lookup) targetGroups(ctx context.Context, in *elbv2.DescribeTargetGroupsInput) ([]types.TargetGroup, error) {
	return callPages(ctx, &l.recorder, describeTargetGroups, cmp.Or(aws.ToString(in.LoadBalancerArn), fmt.Sprintf("%d target groups", len(in.TargetGroupArns))), l.elbv2.DescribeTargetGroups, in, &in.Marker,
		func(out *elbv2.DescribeTargetGroupsOutput) ([]types.TargetGroup, *string) {
			return out.TargetGroups, out.NextMarker
		})
}

// describeBalancers converts load balancers, and reads their listeners, target health and addresses.
func (l *lookup) describeBalancers(ctx context.Context, balancers []taggedBalancer) []cloud.LoadBalancer {
	all := make([]cloud.LoadBalancer, len(balancers))
	ofAPI := apiBalancerIndex(balancers, l.cluster)
	var work []func()
	for i, lb := range balancers {
		out := &all[i]
		*out = cloud.LoadBalancer{
			ID:             aws.ToString(lb.LoadBalancerArn),
			Name:           aws.ToString(lb.LoadBalancerName),
			Class:          string(lb.Type),
			Scheme:         schemeAsPublicOrInternal(string(lb.Scheme)),
			DNSName:        aws.ToString(lb.DNSName),
			SecurityGroups: lb.SecurityGroups,
			Unmanaged:      lb.tags != nil && i != ofAPI,
		}
		work = append(work,
			func() { out.Listeners = l.listeners(ctx, out.ID, out.Name) },
			func() { out.Addresses = l.balancerAddresses(ctx, out.Name) })
	}
	inParallel(work...)
	return all
}

func schemeAsPublicOrInternal(awsScheme string) string {
	if awsScheme == "internet-facing" {
		return "public"
	}
	return awsScheme
}

// balancerAddresses returns the addresses of a network load balancer from its network interfaces, since the ELB API
// does not report them.
func (l *lookup) balancerAddresses(ctx context.Context, name string) []netip.Addr {
	in := &ec2.DescribeNetworkInterfacesInput{
		MaxResults: aws.Int32(pageSize),
		Filters:    []ec2types.Filter{filter("description", "ELB net/"+name+"/*"), filter("interface-type", "network_load_balancer")},
	}
	var all []netip.Addr
	for {
		out, err := call(ctx, &l.recorder, describeInterfaces, "ELB net/"+name+"/*", l.ec2.DescribeNetworkInterfaces, in)
		if err != nil {
			l.addGap(cloud.GapAddresses, name, err)
			return nil
		}
		for _, n := range out.NetworkInterfaces {
			texts := []string{aws.ToString(n.PrivateIpAddress)}
			if n.Association != nil {
				texts = append(texts, aws.ToString(n.Association.PublicIp))
			}
			for _, v6 := range n.Ipv6Addresses {
				texts = append(texts, aws.ToString(v6.Ipv6Address))
			}
			for _, s := range texts {
				if a, err := netip.ParseAddr(s); err == nil {
					all = append(all, a)
				}
			}
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			break
		}
	}
	if len(all) == 0 {
		l.addGap(cloud.GapAddresses, name, errors.New("no network interface is described as ELB net/"+name+"/...; a new load balancer has none for some minutes"))
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all)
}

func (l *lookup) listeners(ctx context.Context, lbARN, lbName string) []cloud.Listener {
	in := &elbv2.DescribeListenersInput{LoadBalancerArn: aws.String(lbARN)}
	found, err := callPages(ctx, &l.recorder, describeListeners, lbName, l.elbv2.DescribeListeners, in, &in.Marker,
		func(out *elbv2.DescribeListenersOutput) ([]types.Listener, *string) {
			return out.Listeners, out.NextMarker
		})
	if err != nil {
		l.addGap(cloud.GapListeners, lbName, err)
		return nil
	}

	checks, targets := l.healthChecksAndTargets(ctx, lbARN, lbName)
	var all []cloud.Listener
	for _, f := range found {
		one := cloud.Listener{ID: aws.ToString(f.ListenerArn), Port: int(aws.ToInt32(f.Port)), Protocol: string(f.Protocol)}
		for _, g := range listenerTargetGroups(f) {
			one.Check = checks[g]
			one.Targets = appendTargets(one.Targets, targets[g])
		}
		slices.SortFunc(one.Targets, func(a, b cloud.Target) int { return cmp.Or(strings.Compare(a.ID, b.ID), a.Port-b.Port) })
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b cloud.Listener) int { return a.Port - b.Port })
	return all
}

// appendTargets adds the targets of a target group. Nil means that they could not be read, empty that there are none.
func appendTargets(targets, more []cloud.Target) []cloud.Target {
	if targets == nil && more != nil {
		targets = []cloud.Target{}
	}
	return append(targets, more...)
}

// healthChecksAndTargets returns the health checks and targets of a load balancer's target groups, by their ARN.
func (l *lookup) healthChecksAndTargets(ctx context.Context, arn, name string) (checks map[string]string, targets map[string][]cloud.Target) {
	groups, err := l.targetGroups(ctx, &elbv2.DescribeTargetGroupsInput{LoadBalancerArn: aws.String(arn)})
	if err != nil {
		l.addGap(cloud.GapHealth, name, err)
		return nil, nil
	}
	var mu sync.Mutex // guards the maps
	checks, targets = map[string]string{}, map[string][]cloud.Target{}
	forEach(groups, func(g types.TargetGroup) {
		health, err := l.targetHealth(ctx, g)
		if err != nil {
			l.addGap(cloud.GapHealth, name, err)
		}
		mu.Lock()
		defer mu.Unlock()
		id := aws.ToString(g.TargetGroupArn)
		targets[id] = health
		checks[id] = strings.TrimSpace(string(g.HealthCheckProtocol) + " " + aws.ToString(g.HealthCheckPath))
	})
	return checks, targets
}

func (l *lookup) targetHealth(ctx context.Context, g types.TargetGroup) ([]cloud.Target, error) {
	out, err := call(ctx, &l.recorder, describeTargetHealth, aws.ToString(g.TargetGroupName), l.elbv2.DescribeTargetHealth,
		&elbv2.DescribeTargetHealthInput{TargetGroupArn: g.TargetGroupArn})
	if err != nil {
		return nil, err
	}
	targets := []cloud.Target{} // not nil, which would mean unreadable
	for _, d := range out.TargetHealthDescriptions {
		t := cloud.Target{Health: cloud.TargetUnknown}
		if d.Target != nil {
			t.ID, t.Port = aws.ToString(d.Target.Id), int(aws.ToInt32(d.Target.Port))
		}
		if d.TargetHealth != nil {
			t.Health = healthOf(d.TargetHealth.State)
			t.Reason = oneLine(aws.ToString(d.TargetHealth.Description))
			t.Answers = d.TargetHealth.Reason == types.TargetHealthReasonEnumResponseCodeMismatch
		}
		targets = append(targets, t)
	}
	return targets, nil
}

func healthOf(s types.TargetHealthStateEnum) cloud.TargetHealth {
	switch s {
	case types.TargetHealthStateEnumHealthy:
		return cloud.TargetHealthy
	case types.TargetHealthStateEnumUnhealthy, types.TargetHealthStateEnumUnused:
		return cloud.TargetUnhealthy
	case types.TargetHealthStateEnumDraining, types.TargetHealthStateEnumUnhealthyDraining:
		return cloud.TargetDraining
	case types.TargetHealthStateEnumInitial:
		return cloud.TargetInitial
	}
	return cloud.TargetUnknown
}

func listenerTargetGroups(f types.Listener) (arns []string) {
	for _, a := range f.DefaultActions {
		if a.TargetGroupArn != nil {
			arns = append(arns, *a.TargetGroupArn)
		}
		if a.ForwardConfig != nil {
			for _, g := range a.ForwardConfig.TargetGroups {
				arns = append(arns, aws.ToString(g.TargetGroupArn))
			}
		}
	}
	return sortedUnique(arns)
}
