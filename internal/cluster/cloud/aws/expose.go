package aws

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// service is an additional port of the API's load balancer, as kOps v1.36.2 builds it in
// pkg/model/awsmodel/api_loadbalancer.go:177-200 and 345-404. A kOps update adopts resources with kOps's names and
// tags, and replaces anything else, listeners included.
type service struct {
	name  string // prefix of its target group's name
	port  int32
	check types.ProtocolEnum
	path  string // of the check
}

var (
	kopsController = service{name: "kops-controller", port: kops.ControllerPort, check: types.ProtocolEnumHttps, path: "/healthz"}
	ciliumEtcd     = service{name: "etcd-cilium", port: kops.CiliumEtcdPort, check: types.ProtocolEnumTcp}
)

// balancerTimeouts bounds, in multiples of the operator's timeout, a method that waits for several changes of a load balancer. By default
// that covers the 5 minutes for which kOps lets a Classic Load Balancer drain.
const balancerTimeouts = 4

// Expose adds the ports that workers need in addition to the API's to the API load balancer, as kOps 1.36 does: target
// groups attached to the control plane, listeners, and security group rules. Existing resources stay; a target group of
// the cluster gets the tags by which kOps finds it.
func (o *Operator) Expose(ctx context.Context, want cloud.Exposure) (err error) {
	ctx, cancel := context.WithTimeout(ctx, balancerTimeouts*o.timeout)
	defer cancel()
	services := []service{kopsController}
	if want.CiliumEtcd {
		services = append(services, ciliumEtcd)
	}
	defer func() { err = wrap(err, "expose port %d on %s", kopsController.port, want.Balancer) }()
	lb, err := o.apiBalancer(ctx, want.Balancer)
	if err != nil {
		return err
	}
	// AWS publishes the address of a zone only if that has a healthy target in every target group, and all addresses if no zone has (AWS
	// Knowledge Center, elb-dns-cross-zone-balance-configuration). Without cross-zone load balancing, a new listener would thus send the
	// API's clients to zones without a control-plane node. kOps 1.36 turns it on too (pkg/model/awsmodel/api_loadbalancer.go).
	if err := o.setCrossZone(ctx, want.Balancer, true); err != nil {
		return err
	}
	if err := o.openSecurityGroups(ctx, lb.LoadBalancer, want, services); err != nil {
		return err
	}
	listeners, err := o.listenersOf(ctx, want.Balancer)
	if err != nil {
		return err
	}
	for _, s := range services {
		if err := o.ensureListenerAndTargetGroup(ctx, lb, s, listeners, want.Labels); err != nil {
			return fmt.Errorf("port %d: %w", s.port, err)
		}
	}
	return nil
}

// apiBalancer returns the load balancer with this ARN, or an error if it is not the cluster's API load balancer.
func (o *Operator) apiBalancer(ctx context.Context, arn string) (lb taggedBalancer, err error) {
	found, err := callUnrecorded(ctx, describeLoadBalancers, arn, o.elbv2.DescribeLoadBalancers, &elbv2.DescribeLoadBalancersInput{LoadBalancerArns: []string{arn}})
	if err != nil {
		return lb, err
	}
	if len(found.LoadBalancers) != 1 {
		return lb, fmt.Errorf("no such load balancer: %w", cloud.ErrNotFound)
	}
	all, err := withTags(ctx, &recorder{}, o.elbv2.DescribeTags, found.LoadBalancers)
	switch {
	case err != nil:
		return lb, err
	case all[0].tags[tagCluster] != o.cluster:
		return lb, o.errForeign("load balancer " + arn)
	case apiBalancerIndex(all, o.cluster) < 0:
		return lb, fmt.Errorf("kOps would not recognize %s as the API load balancer: its tag %s is %q, not %q: %w", arn, tagName, all[0].tags[tagName], balancerName(o.cluster), cloud.ErrUsage)
	}
	return all[0], nil
}

// ensureListenerAndTargetGroup makes lb forward the port of s to the control plane, creating what is missing.
func (o *Operator) ensureListenerAndTargetGroup(ctx context.Context, lb taggedBalancer, s service, listeners []types.Listener, labels map[string]string) error {
	at := slices.IndexFunc(listeners, func(l types.Listener) bool { return aws.ToInt32(l.Port) == s.port })
	var group string
	var err error
	if at >= 0 {
		targets := listenerTargetGroups(listeners[at])
		if len(targets) != 1 {
			return fmt.Errorf("the existing listener forwards to %d target groups, but kOps expects one; delete the listener, and run the command again: %w", len(targets), cloud.ErrUsage)
		}
		group = targets[0]
	} else if group, err = o.ensureTargetGroup(ctx, lb, s, labels); err != nil {
		return err
	}
	return o.connectTargetGroup(ctx, lb, s, group, at >= 0)
}

// connectTargetGroup configures a target group, attaches it to the control plane, and creates its listener unless it has one.
func (o *Operator) connectTargetGroup(ctx context.Context, lb taggedBalancer, s service, group string, hasListener bool) error {
	if err := o.tagForAdoption(ctx, group, s, lb.tags[tagRevision]); err != nil {
		return err
	}
	// Also if it exists: a run may have been killed after it created the target group.
	if _, err := change(ctx, o, modifyTargetGroup, group, o.elbv2.ModifyTargetGroupAttributes, &elbv2.ModifyTargetGroupAttributesInput{
		TargetGroupArn: &group, Attributes: []types.TargetGroupAttribute{
			{Key: aws.String("deregistration_delay.timeout_seconds"), Value: aws.String("30")},
			{Key: aws.String("deregistration_delay.connection_termination.enabled"), Value: aws.String("true")},
		},
	}); err != nil {
		return err
	}
	if err := o.attachTargetGroup(ctx, group); err != nil || hasListener {
		return err
	}
	_, err := change(ctx, o, createListener, aws.ToString(lb.LoadBalancerArn), o.elbv2.CreateListener, &elbv2.CreateListenerInput{
		LoadBalancerArn: lb.LoadBalancerArn, Protocol: types.ProtocolEnumTcp, Port: &s.port,
		DefaultActions: []types.Action{{Type: types.ActionTypeEnumForward, TargetGroupArn: &group}},
	})
	if err != nil {
		return err
	}

	return o.awaitShown(ctx, "the listener", func(ctx context.Context) (bool, error) { return o.hasListener(ctx, lb, s.port) })
}

func (o *Operator) hasListener(ctx context.Context, lb taggedBalancer, port int32) (bool, error) {
	listeners, err := o.listenersOf(ctx, aws.ToString(lb.LoadBalancerArn))
	return slices.ContainsFunc(listeners, func(l types.Listener) bool { return aws.ToInt32(l.Port) == port }), err
}

func (o *Operator) listenersOf(ctx context.Context, balancer string) ([]types.Listener, error) {
	out, err := callUnrecorded(ctx, describeListeners, balancer, o.elbv2.DescribeListeners, &elbv2.DescribeListenersInput{LoadBalancerArn: &balancer})
	if err != nil {
		return nil, err
	}

	return out.Listeners, nil
}

// targetGroupName returns the name of a service's target group. That of a revised load balancer has a name of its own, since a target
// group serves one load balancer only (awstasks/targetgroup.go:348).
func targetGroupName(service, cluster string, lb taggedBalancer) string {
	if revision := lb.tags[tagRevision]; revision != "" {
		return kops.Truncate(kops.AWSName(service, cluster) + revision)
	}
	return kops.AWSName(service, cluster)
}

// findTargetGroup returns the ARN of the target group with a name; empty if there is none.
func (o *Operator) findTargetGroup(ctx context.Context, name string) (arn string, _ error) {
	found, err := callUnrecorded(ctx, describeTargetGroups, name, o.elbv2.DescribeTargetGroups, &elbv2.DescribeTargetGroupsInput{Names: []string{name}})
	switch {
	case errors.Is(err, cloud.ErrNotFound):
	case err != nil:
		return "", err
	case len(found.TargetGroups) > 0:
		arn = aws.ToString(found.TargetGroups[0].TargetGroupArn)
	}
	return arn, nil
}

// ensureTargetGroup returns the target group of a service, and creates it if necessary. It gets the tags that kOps would give it, with
// the spec's labels, since an organization may refuse a resource without them (pkg/model/context.go, CloudTags).
func (o *Operator) ensureTargetGroup(ctx context.Context, lb taggedBalancer, s service, labels map[string]string) (arn string, err error) {
	name := targetGroupName(s.name, o.cluster, lb)
	if arn, err = o.findTargetGroup(ctx, name); arn != "" || err != nil {
		return arn, err
	}
	tags := map[string]string{tagCluster: o.cluster, "kubernetes.io/cluster/" + o.cluster: "owned"}
	maps.Copy(tags, labels)
	if tags[tagName] = kops.AWSName(s.name, o.cluster); lb.tags[tagRevision] != "" {
		tags[tagRevision] = lb.tags[tagRevision]
	}
	in := &elbv2.CreateTargetGroupInput{
		Name: &name, VpcId: lb.VpcId, Protocol: types.ProtocolEnumTcp, Port: &s.port, TargetType: types.TargetTypeEnumInstance,
		HealthCheckProtocol: s.check, HealthCheckIntervalSeconds: aws.Int32(10), HealthyThresholdCount: aws.Int32(2), UnhealthyThresholdCount: aws.Int32(2),
		Tags: lists.Map(slices.Sorted(maps.Keys(tags)), func(key string) types.Tag { return types.Tag{Key: &key, Value: new(tags[key])} }),
	}
	if s.path != "" {
		in.HealthCheckPath = &s.path
	}
	created, err := change(ctx, o, createTargetGroup, name, o.elbv2.CreateTargetGroup, in)
	if err != nil {
		return "", err
	}
	if len(created.TargetGroups) != 1 {
		return "", fmt.Errorf("AWS created %d target groups named %s instead of one", len(created.TargetGroups), name)
	}
	return aws.ToString(created.TargetGroups[0].TargetGroupArn), nil
}

// tagForAdoption adds the tags by which kOps finds a target group (awstasks/targetgroup.go:118 and 149). One that a
// run has created may lack them. It refuses another cluster's target group.
func (o *Operator) tagForAdoption(ctx context.Context, arn string, s service, revision string) error {
	var all map[string]map[string]string
	err := o.await(ctx, "AWS shows the tags of "+arn, func(ctx context.Context) (_ bool, err error) {
		all, err = tagsByARN(ctx, &recorder{}, o.elbv2.DescribeTags, arn, []string{arn})
		return exists(err) // the target group may be new
	})
	if err != nil {
		return err
	}
	if all[arn][tagCluster] != o.cluster {
		return o.errForeign("target group " + arn)
	}
	var missing []types.Tag
	for key, value := range map[string]string{tagName: kops.AWSName(s.name, o.cluster), tagRevision: revision} {
		if all[arn][key] != value && value != "" {
			missing = append(missing, types.Tag{Key: &key, Value: &value})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	_, err = change(ctx, o, tagBalancing, arn, o.elbv2.AddTags, &elbv2.AddTagsInput{ResourceArns: []string{arn}, Tags: missing})
	return err
}
