//go:build kops

package auditcmd

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// A policyChecker is a proxy of the emulated AWS. It fails the test for each request that a policy does not allow, by the tags in
// the request and those that its resource has at that time.
type policyChecker struct {
	t       *testing.T
	account *awstest.Cluster
	policy  map[string]string
	next    http.Handler
	called  sync.Map // of actions
}

var signedService = regexp.MustCompile(`/([\w-]+)/aws4_request`)

// actionOf returns the action of a request. CloudWatch and Route 53 have it in the path.
func actionOf(r *http.Request, form url.Values) string {
	switch service, last := signedService.FindStringSubmatch(r.Header.Get("Authorization"))[1], path.Base(r.URL.Path); service {
	case "monitoring":
		return "cloudwatch:" + last
	case "route53":
		return "route53:" + map[string]string{"hostedzone": "ListHostedZones", "rrset": "ListResourceRecordSets"}[last]
	default:
		return service + ":" + form.Get("Action")
	}
}

func (p *policyChecker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body))
	action := actionOf(r, form)
	call := iamtest.Call{Action: action, Resource: "*", Context: map[string]string{}}
	if role := form.Get("RoleName"); role != "" {
		call.Resource = "arn:aws:iam::123456789012:role/" + role
	}
	if listener := form.Get("ListenerArn"); listener != "" {
		call.Resource = strings.Replace(listener, ":listener/app/", ":listener/net/", 1) // the emulator writes app for an NLB too
	}
	if !strings.Contains(action, ":Describe") {
		if err := p.addResourceTags(r.Context(), call.Context, form); err != nil {
			p.t.Errorf("read the tags for %s: %v", body, err)
		}
	}
	for n := 1; form.Has(fmt.Sprintf("Tags.member.%d.Key", n)); n++ {
		call.Context["aws:RequestTag/"+form.Get(fmt.Sprintf("Tags.member.%d.Key", n))] = form.Get(fmt.Sprintf("Tags.member.%d.Value", n))
	}
	p.check(call)
	// Elastic Load Balancing User Guide, "ELB API permissions to tag resources during creation".
	if strings.HasPrefix(action, "elasticloadbalancing:Create") && form.Has("Tags.member.1.Key") {
		call.Action, call.Context["elasticloadbalancing:CreateAction"] = addTags, form.Get("Action")
		p.check(call)
	}
	p.next.ServeHTTP(w, r)
}

func (p *policyChecker) check(call iamtest.Call) {
	p.called.Store(call.Action, true)
	if allowed, err := iamtest.Allows(p.policy, call); !allowed || err != nil {
		p.t.Errorf("the policy does not allow %+v (%v)", call, err)
	}
}

// addResourceTags adds the condition keys for the tags of the resource that a request changes.
func (p *policyChecker) addResourceTags(ctx context.Context, keys map[string]string, form url.Values) error {
	add := func(key, value *string) { keys["aws:ResourceTag/"+*key] = *value }
	first := func(names ...string) (value string) {
		for _, name := range names {
			value = cmp.Or(value, form.Get(name))
		}
		return value
	}
	if group := first("AutoScalingGroupName", "Tags.member.1.ResourceId"); group != "" {
		out, err := p.account.ASG.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{group}})
		if err != nil {
			return err
		}
		for _, tag := range out.AutoScalingGroups[0].Tags {
			add(tag.Key, tag.Value)
		}
	} else if id := first("InstanceId", "InstanceId.1", "ResourceId.1", "GroupId", "LaunchTemplateId"); id != "" { // an instance has its group's tags
		out, err := p.account.EC2.DescribeTags(ctx, &ec2.DescribeTagsInput{Filters: []ec2types.Filter{{Name: new("resource-id"), Values: []string{id}}}})
		if err != nil {
			return err
		}
		for _, tag := range out.Tags {
			add(tag.Key, tag.Value)
		}
	} else if arn := first("LoadBalancerArn", "TargetGroupArn", "ResourceArns.member.1"); arn != "" {
		out, err := p.account.ELBv2.DescribeTags(ctx, &elbv2.DescribeTagsInput{ResourceArns: []string{arn}})
		if err != nil {
			return err
		}
		for _, tag := range out.TagDescriptions[0].Tags {
			add(tag.Key, tag.Value)
		}
	} else if name := first("LoadBalancerName"); name != "" {
		out, err := p.account.ELB.DescribeTags(ctx, &elb.DescribeTagsInput{LoadBalancerNames: []string{name}})
		if err != nil {
			return err
		}
		for _, tag := range out.TagDescriptions[0].Tags {
			add(tag.Key, tag.Value)
		}
	}
	return nil
}

// The test makes every change that a migration or its rollback can make, on a cluster with each kind of load balancer.
func TestAWSThePolicyAllowsMustersRequests(t *testing.T) {
	const name = "lyra.k8s.local"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	printed, err := operatorOptions{name: name, partition: "aws", changes: true}.policy()
	must(err)
	document, err := iam.JSON(printed)
	must(err)
	emulator, err := url.Parse(awstest.Start(t))
	must(err)
	checker := &policyChecker{t: t, policy: map[string]string{"muster": string(document)}, next: httputil.NewSingleHostReverseProxy(emulator)}
	proxy := httptest.NewServer(checker)
	defer proxy.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	config := aws.Config{Cluster: name, Endpoint: proxy.URL, Backoff: 10 * time.Millisecond}
	o, err := aws.NewOperator(ctx, config)
	must(err)
	provider, err := aws.New(ctx, config)
	must(err)

	controlPlane := awstest.UserData{Group: "control-plane-a", Role: "ControlPlane", Release: "1.35.1"}
	workers := awstest.UserData{Group: "nodes-a", Role: "Node", Release: "1.35.1"}
	create := func(balancer string) (controlPlaneGroup, workersGroup cloud.Group) {
		awstest.Reset(t, emulator.String())
		checker.account = awstest.NewCluster(t, name, balancer)
		checker.account.AddGroup(controlPlane, 1)
		checker.account.AddGroup(workers, 2)
		seen, err := provider.Observe(ctx)
		must(err)
		return seen.Groups[0], seen.Groups[1]
	}

	masters, _ := create(awstest.ClassicBalancer)
	must(o.StopTraffic(ctx, masters.Instances[0].ID))
	must(o.Register(ctx, masters.Instances[0].ID))
	account, err := awsconfig.LoadDefaultConfig(ctx)
	must(err)
	_, err = route53.NewFromConfig(account).CreateHostedZone(ctx, &route53.CreateHostedZoneInput{Name: new("example.com"), CallerReference: new("test")})
	must(err)
	_, err = o.RecordsTo(ctx, "api-classic.example.com")
	must(err)
	_, _ = o.ClassicConnections(ctx, "api-classic", time.Now().Add(-time.Hour)) // the emulator does not speak CloudWatch's protocol
	must(o.Reattach(ctx, cloud.LoadBalancer{Name: "api-classic", Class: "classic"}))
	must(o.DetachClassic(ctx, "api-classic"))
	must(o.DeleteClassic(ctx, "api-classic"))

	masters, nodes := create(awstest.NetworkBalancer)
	exposure := cloud.Exposure{Balancer: checker.account.Balancer, CiliumEtcd: true} // whose port the load balancer lacks
	before, err := o.ReadAccess(ctx, exposure)
	must(err)
	must(o.Expose(ctx, exposure))
	must(o.PutPolicy(ctx, "nodes."+name, "temporary", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"kms:GenerateRandom","Resource":"*"}]}`))
	must(o.DeletePolicy(ctx, "nodes."+name, "temporary"))

	checker.account.Update(workers)
	old := nodes.Instances[0].ID
	must(o.Detach(ctx, old))
	must(o.UndoSurge(ctx, nodes.ID, []string{old}, nil, func(context.Context, string) (bool, error) { return true, nil }))
	must(o.RevertTemplate(ctx, nodes.ID, "1", time.Time{}))
	_, err = o.Console(ctx, old)
	must(err)
	must(o.Terminate(ctx, old))

	old = masters.Instances[0].ID
	must(o.Deregister(ctx, old))
	must(o.Register(ctx, old))
	must(o.Enlarge(ctx, masters.ID))
	_, err = checker.account.ELBv2.AddTags(ctx, &elbv2.AddTagsInput{ // only a target group of kOps's gets another health check
		ResourceArns: []string{checker.account.Targets[kops.APIPort]}, Tags: []elbv2types.Tag{{Key: new("Name"), Value: new(kops.AWSName("tcp", name))}},
	})
	must(err)
	must(o.TightenHealthCheck(ctx, masters.ID))
	_, err = o.LaunchFailure(ctx, masters.ID)
	must(err)
	must(o.Retire(ctx, masters.ID, old))
	must(o.Shrink(ctx, masters.ID))
	before.Rules = []string{}
	must(o.Unexpose(ctx, exposure, before))
	must(o.DetachBalancer(ctx, checker.account.Balancer))
	must(o.DeleteNewBalancer(ctx, exposure, before))

	for _, action := range aws.ChangePermissions() {
		if _, called := checker.called.Load(action); !called {
			t.Errorf("the test has not called %s", action)
		}
	}
}
