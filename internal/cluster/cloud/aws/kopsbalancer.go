package aws

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/aws/aws-sdk-go-v2/aws"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/lists"
)

// This file alone decides which load balancer kOps treats as the API's. In kOps v1.36.2 that is
// FindLatestELBV2ByNameTag (upup/pkg/fi/cloudup/awsup/aws_cloud.go:1697): the highest revision among those with the
// cluster's tag and the API's Name tag, which is not the load balancer's name. There are several if one was recreated
// to get security groups and the old one was never pruned (awstasks/network_load_balancer.go:335).

const (
	tagName     = "Name"
	tagRevision = "kops.k8s.io/revision"
)

// balancerName is the Name tag of the API's load balancer.
func balancerName(cluster string) string { return "api." + cluster }

// taggedBalancer is a load balancer with its tags; nil tags could not be read.
type taggedBalancer struct {
	types.LoadBalancer
	tags map[string]string
}

// apiBalancerIndex returns the index of the API's load balancer among some, or -1.
func apiBalancerIndex(all []taggedBalancer, cluster string) int {
	at, latest := -1, 0
	for i, lb := range all {
		if lb.tags[tagCluster] != cluster || lb.tags[tagName] != balancerName(cluster) {
			continue
		}
		revision, err := revisionOf(lb.tags)
		if err == nil && (at < 0 || revision > latest) {
			at, latest = i, revision
		}
	}
	return at
}

// revisionOf returns the revision in a resource's tags: its creation time, or 0 for the first.
func revisionOf(tags map[string]string) (int, error) {
	if tags[tagRevision] == "" {
		return 0, nil
	}
	return strconv.Atoi(tags[tagRevision])
}

// describeTags is the call for tags, of a provider or an operator.
type describeTags func(context.Context, *elbv2.DescribeTagsInput, ...func(*elbv2.Options)) (*elbv2.DescribeTagsOutput, error)

// withTags adds the tags of load balancers, which the API returns for at most 20 at a time.
func withTags(ctx context.Context, r *recorder, ask describeTags, balancers []types.LoadBalancer) ([]taggedBalancer, error) {
	all := make([]taggedBalancer, 0, len(balancers))
	for some := range slices.Chunk(balancers, 20) {
		arns := lists.Map(some, func(lb types.LoadBalancer) string { return aws.ToString(lb.LoadBalancerArn) })
		tags, err := tagsByARN(ctx, r, ask, fmt.Sprintf("%d load balancers", len(arns)), arns)
		if err != nil {
			return nil, err
		}
		for i, lb := range some {
			all = append(all, taggedBalancer{lb, tags[arns[i]]})
		}
	}
	return all, nil
}

// tagsByARN returns the tags of at most 20 load balancers, target groups or listeners.
func tagsByARN(ctx context.Context, r *recorder, ask describeTags, what string, arns []string) (map[string]map[string]string, error) {
	out, err := call(ctx, r, describeBalancerTags, what, ask, &elbv2.DescribeTagsInput{ResourceArns: arns})
	if err != nil {
		return nil, err
	}
	all := map[string]map[string]string{}
	for _, d := range out.TagDescriptions {
		tags := map[string]string{}
		for _, t := range d.Tags {
			tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
		}
		all[aws.ToString(d.ResourceArn)] = tags
	}
	return all, nil
}
