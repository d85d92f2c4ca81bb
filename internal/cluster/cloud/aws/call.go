package aws

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/aws/smithy-go/middleware"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// action is an API call that this package makes, as the IAM action that allows it; for these calls, the two have the same
// name.
type action string

// The calls of a provider.
const (
	describeGroups            action = "autoscaling:DescribeAutoScalingGroups"
	describeWarmPool          action = "autoscaling:DescribeWarmPool"
	describeImages            action = "ec2:DescribeImages"
	describeInstanceAttribute action = "ec2:DescribeInstanceAttribute"
	describeInstances         action = "ec2:DescribeInstances"
	describeTemplateVersions  action = "ec2:DescribeLaunchTemplateVersions"
	describeInterfaces        action = "ec2:DescribeNetworkInterfaces"
	describeRouteTables       action = "ec2:DescribeRouteTables"
	describeSecurityGroups    action = "ec2:DescribeSecurityGroups"
	describeSubnets           action = "ec2:DescribeSubnets"
	describeVolumes           action = "ec2:DescribeVolumes"
	describeInstanceHealth    action = "elasticloadbalancing:DescribeInstanceHealth"
	describeListeners         action = "elasticloadbalancing:DescribeListeners"
	describeLoadBalancers     action = "elasticloadbalancing:DescribeLoadBalancers"
	describeBalancerTags      action = "elasticloadbalancing:DescribeTags"
	describeTargetGroups      action = "elasticloadbalancing:DescribeTargetGroups"
	describeTargetHealth      action = "elasticloadbalancing:DescribeTargetHealth"
	getPolicy                 action = "iam:GetPolicy"
	getPolicyVersion          action = "iam:GetPolicyVersion"
	getProfile                action = "iam:GetInstanceProfile"
	getQuota                  action = "servicequotas:GetServiceQuota"
	getRolePolicy             action = "iam:GetRolePolicy"
	listAttached              action = "iam:ListAttachedRolePolicies"
	listRolePolicies          action = "iam:ListRolePolicies"
	listRecords               action = "route53:ListResourceRecordSets"
	listZones                 action = "route53:ListHostedZones"
	metadata                  action = "instance metadata" // needs no permission
)

// permissions are the actions of a provider and what each is for.
var permissions = map[action]string{
	describeGroups:            "list Auto Scaling groups and their instances",
	describeWarmPool:          "list the instances in warm pools",
	describeImages:            "check that an AMI still exists, and read its operating system",
	describeInstanceAttribute: "read termination protection, and the user data of instances whose launch template version is deleted, as Karpenter's are",
	describeInstances:         "list instances, including detached ones and gossip seeds, and count the account's vCPUs",
	describeTemplateVersions:  "read the user data of launch templates",
	describeInterfaces:        "read the IP addresses of the NLB, and the Elastic IPs of instances",
	describeRouteTables:       "find the routes that lead to an instance",
	describeSecurityGroups:    "read security group rules",
	describeSubnets:           "count the free IP addresses for a surge or a new load balancer",
	describeVolumes:           "verify that each member of etcd has exactly one volume, and read the volumes of instances",
	describeInstanceHealth:    "read the instance health of a Classic Load Balancer",
	describeListeners:         "list the load balancer's listeners",
	describeLoadBalancers:     "list load balancers",
	describeBalancerTags:      "find the cluster's load balancer by its tags, if no instance group is attached to it",
	describeTargetGroups:      "read target groups and their health checks",
	describeTargetHealth:      "read target health",
	getPolicy:                 "find the current version of a managed policy",
	getPolicyVersion:          "read the permissions of a managed policy",
	getProfile:                "find the IAM role of an instance",
	getQuota:                  "leave a tenth of the account's vCPU quota free; optional",
	getRolePolicy:             "read the permissions of an IAM role",
	listAttached:              "read the permissions of an IAM role",
	listRolePolicies:          "read the permissions of an IAM role",
	listRecords:               "find the DNS records that lead to an instance or to the Classic Load Balancer",
	listZones:                 "find the DNS records that lead to an instance or to the Classic Load Balancer",
}

// Permissions returns the IAM actions, sorted, that a complete observation needs. All are read-only.
func Permissions() []string {
	return lists.Strings(slices.Sorted(maps.Keys(permissions)))
}

// recorder records the calls of one observation.
type recorder struct {
	mu    sync.Mutex // guards the fields below
	calls []timedCall
}

// timedCall is a call and when it began.
type timedCall struct {
	cloud.Call
	began time.Time
}

// sortedCalls returns the recorded AWS API calls in the order in which they began.
func (r *recorder) sortedCalls() []cloud.Call {
	r.mu.Lock()
	defer r.mu.Unlock()
	slices.SortStableFunc(r.calls, func(a, b timedCall) int { return a.began.Compare(b.began) })
	return lists.Map(r.calls, func(c timedCall) cloud.Call { return c.Call })
}

// attempt holds the error of a call's last attempt. The SDK drops it if a deadline ends the wait before the next one.
type attempt struct{ err error }

type attemptKey struct{}

// recordAttempts adds a middleware to a client, inside the retry loop, that records the error of each attempt.
func recordAttempts(stack *middleware.Stack) error {
	record := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		out, meta, err := next.HandleFinalize(ctx, in)
		if last, ok := ctx.Value(attemptKey{}).(*attempt); ok && err != nil && ctx.Err() == nil {
			last.err = err
		}
		return out, meta, err
	}
	return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("RememberFaults", record), "Retry", middleware.After)
}

// call makes one API call, records it, and returns its error as one line with a kind of package cloud. All calls go
// through here.
func call[In, Out, Option any](
	ctx context.Context, r *recorder, a action, resource string,
	do func(context.Context, *In, ...func(*Option)) (*Out, error), in *In,
) (*Out, error) {
	began := time.Now()
	var last attempt
	out, err := do(context.WithValue(ctx, attemptKey{}, &last), in)
	if err != nil {
		err = classifyError(a, err, last.err)
	}
	c := cloud.Call{Action: string(a), Resource: resource, Permission: string(a), Took: time.Since(began)}
	if a == metadata {
		c.Permission = ""
	}
	if err != nil {
		c.Err = err.Error()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls = append(r.calls, timedCall{c, began})
	return out, err
}

// callPages makes a call for each page of a list, and returns all items. token is the field of in that selects the page, and split returns
// the items of a page and the token of the next.
func callPages[In, Out, Option, Item any](
	ctx context.Context, r *recorder, a action, resource string,
	do func(context.Context, *In, ...func(*Option)) (*Out, error), in *In, token **string, split func(*Out) ([]Item, *string),
) (all []Item, _ error) {
	for {
		out, err := call(ctx, r, a, resource, do, in)
		if err != nil {
			return nil, err
		}

		items, next := split(out)
		all = append(all, items...)
		if next == nil || *next == "" {
			return all, nil
		}
		*token = next
	}
}
