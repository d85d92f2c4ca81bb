package awstest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// A PolicyChecker stands before the emulated AWS. It fails the test for each request that a policy does not allow, by the tags in
// the request and those that its resource has at that time.
type PolicyChecker struct {
	t      testing.TB
	policy map[string]string
	next   http.Handler
	called sync.Map // of actions

	asg   *autoscaling.Client
	ec2   *ec2.Client
	elb   *elb.Client
	elbv2 *elbv2.Client
}

// NewPolicyChecker returns a checker of a policy document. It reads tags from the emulator of [Start].
func NewPolicyChecker(t testing.TB, policy string, next http.Handler) *PolicyChecker {
	t.Helper()
	cfg, err := config.LoadDefaultConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	return &PolicyChecker{
		t: t, policy: map[string]string{"muster": policy}, next: next,
		asg: autoscaling.NewFromConfig(cfg), ec2: ec2.NewFromConfig(cfg), elb: elb.NewFromConfig(cfg), elbv2: elbv2.NewFromConfig(cfg),
	}
}

var signedService = regexp.MustCompile(`/([\w-]+)/aws4_request`)

// actionOf returns the action of a request. CloudWatch and Route 53 have it in the path, and Service Quotas in a header.
func actionOf(r *http.Request, form url.Values) string {
	switch service, last := signedService.FindStringSubmatch(r.Header.Get("Authorization"))[1], path.Base(r.URL.Path); service {
	case "monitoring":
		return "cloudwatch:" + last
	case "servicequotas":
		_, call, _ := strings.Cut(r.Header.Get("X-Amz-Target"), ".")
		return "servicequotas:" + call
	case "route53":
		return "route53:" + map[string]string{"hostedzone": "ListHostedZones", "rrset": "ListResourceRecordSets"}[last]
	default:
		return service + ":" + form.Get("Action")
	}
}

// ServeHTTP checks a request, and passes it on.
func (p *PolicyChecker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body))
	action := actionOf(r, form)
	if action == "s3:" {
		p.check(callOfS3(r))
		p.next.ServeHTTP(w, r)
		return
	}

	// Muster's policy is an addition to that of kOps, whose permission this tests.
	if action == "ec2:CreateLaunchTemplateVersion" && form.Get("DryRun") == "true" {
		p.next.ServeHTTP(w, r)
		return
	}

	call := iamtest.Call{Action: action, Resource: "*", Context: map[string]string{}}
	if action == optionalAction && p.denies(w, call) {
		return
	}
	if role := form.Get("RoleName"); role != "" {
		call.Resource = "arn:aws:iam::123456789012:role/" + role
	}
	if group := form.Get("TargetGroupArn"); group != "" {
		call.Resource = group
	}
	if listener := form.Get("ListenerArn"); listener != "" {
		call.Resource = strings.Replace(listener, ":listener/app/", ":listener/net/", 1) // the emulator writes app for an NLB too
	}
	if !strings.Contains(action, ":Describe") {
		if err := p.addResourceTags(context.WithoutCancel(r.Context()), call.Context, form); err != nil {
			p.t.Errorf("read the tags for %s: %v", body, err)
		}
	}
	for n := 1; form.Has(fmt.Sprintf("Tags.member.%d.Key", n)); n++ {
		call.Context["aws:RequestTag/"+form.Get(fmt.Sprintf("Tags.member.%d.Key", n))] = form.Get(fmt.Sprintf("Tags.member.%d.Value", n))
	}
	p.check(call)
	// Elastic Load Balancing User Guide, "ELB API permissions to tag resources during creation".
	if strings.HasPrefix(action, "elasticloadbalancing:Create") && form.Has("Tags.member.1.Key") {
		call.Action, call.Context["elasticloadbalancing:CreateAction"] = "elasticloadbalancing:AddTags", form.Get("Action")
		p.check(call)
	}
	p.next.ServeHTTP(w, r)
}

// optionalAction is one that a policy may lack without failing the test.
const optionalAction = "servicequotas:GetServiceQuota"

// denies answers a call of a JSON API as AWS does, if the policy does not allow it.
func (p *PolicyChecker) denies(w http.ResponseWriter, call iamtest.Call) bool {
	if allowed, err := iamtest.Allows(p.policy, call); allowed || err != nil {
		return false
	}

	w.WriteHeader(http.StatusBadRequest)
	fmt.Fprintf(w, `{"__type":"AccessDeniedException","Message":"User is not authorized to perform: %s"}`, call.Action)
	return true
}

// callOfS3 returns the call of a request that has the bucket in its path (Amazon S3 User Guide, "Required permissions for Amazon S3 API operations").
func callOfS3(r *http.Request) iamtest.Call {
	resource := strings.Trim(r.URL.Path, "/")
	call := iamtest.Call{Resource: "arn:aws:s3:::" + resource, Context: map[string]string{}}
	switch {
	case r.URL.Query().Has("encryption"):
		call.Action = "s3:GetEncryptionConfiguration"
	case !strings.Contains(resource, "/"):
		call.Action = "s3:ListBucket"
	case r.Method == http.MethodPut:
		call.Action = "s3:PutObject"
	case r.Method == http.MethodDelete:
		call.Action = "s3:DeleteObject"
	default:
		call.Action = "s3:GetObject"
	}
	return call
}

// WasCalled reports whether any request was for an action.
func (p *PolicyChecker) WasCalled(action string) bool {
	_, called := p.called.Load(action)
	return called
}

func (p *PolicyChecker) check(call iamtest.Call) {
	p.called.Store(call.Action, true)
	if allowed, err := iamtest.Allows(p.policy, call); !allowed || err != nil {
		p.t.Errorf("the policy does not allow %+v (%v)", call, err)
	}
}

// addResourceTags adds the condition keys for the tags of the resource that a request changes.
func (p *PolicyChecker) addResourceTags(ctx context.Context, keys map[string]string, form url.Values) error {
	add := func(key, value *string) { keys["aws:ResourceTag/"+*key] = *value }
	first := func(names ...string) (value string) {
		for _, name := range names {
			value = cmp.Or(value, form.Get(name))
		}
		return value
	}
	if group := first("AutoScalingGroupName", "Tags.member.1.ResourceId"); group != "" {
		out, err := p.asg.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{group}})
		if err != nil {
			return err
		}
		for _, tag := range out.AutoScalingGroups[0].Tags {
			add(tag.Key, tag.Value)
		}
	} else if id := first("InstanceId", "InstanceId.1", "ResourceId.1", "GroupId", "LaunchTemplateId"); id != "" { // an instance has its group's tags
		out, err := p.ec2.DescribeTags(ctx, &ec2.DescribeTagsInput{Filters: []ec2types.Filter{{Name: new("resource-id"), Values: []string{id}}}})
		if err != nil {
			return err
		}
		for _, tag := range out.Tags {
			add(tag.Key, tag.Value)
		}
	} else if arn := first("LoadBalancerArn", "TargetGroupArn", "ResourceArns.member.1"); arn != "" {
		out, err := p.elbv2.DescribeTags(ctx, &elbv2.DescribeTagsInput{ResourceArns: []string{arn}})
		if err != nil {
			return err
		}
		for _, tag := range out.TagDescriptions[0].Tags {
			add(tag.Key, tag.Value)
		}
	} else if name := first("LoadBalancerName"); name != "" {
		out, err := p.elb.DescribeTags(ctx, &elb.DescribeTagsInput{LoadBalancerNames: []string{name}})
		if err != nil {
			return err
		}
		for _, tag := range out.TagDescriptions[0].Tags {
			add(tag.Key, tag.Value)
		}
	}
	return nil
}
