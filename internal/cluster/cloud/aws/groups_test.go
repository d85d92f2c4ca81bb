package aws

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/shell"
)

func TestSuspendedProcessesThatAReplacementNeedsAreObserved(t *testing.T) {
	for _, test := range []struct {
		role, suspended string
		targetGroups    []string
		want            string
	}{
		{role: tagNode},
		{role: tagNode, suspended: "AZRebalance AlarmNotification ScheduledActions InstanceRefresh"},
		{role: tagNode, suspended: "Launch AZRebalance Terminate", want: "Launch Terminate"},
		{role: tagControlPlane, suspended: "ReplaceUnhealthy HealthCheck", want: "HealthCheck ReplaceUnhealthy"},
		{role: tagNode, suspended: "AddToLoadBalancer"},
		{role: tagNode, suspended: "AddToLoadBalancer", targetGroups: []string{"ingress"}, want: "AddToLoadBalancer"},
		{role: tagControlPlane, suspended: "AddToLoadBalancer", want: "AddToLoadBalancer"},
	} {
		in := asgtypes.AutoScalingGroup{
			AutoScalingGroupName: aws.String("a.b.k8s.local"), TargetGroupARNs: test.targetGroups,
			Tags: []asgtypes.TagDescription{{Key: aws.String(test.role)}},
		}
		for name := range strings.FieldsSeq(test.suspended) {
			in.SuspendedProcesses = append(in.SuspendedProcesses, asgtypes.SuspendedProcess{ProcessName: aws.String(name)})
		}
		g := (&lookup{Provider: &Provider{}}).groupFromASG(in)
		if got := strings.Join(g.Suspended, " "); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
		err := g.CheckReplaces(shell.Target{})
		if (err == nil) != (test.want == "") || err != nil && !strings.HasSuffix(err.Error(), "--auto-scaling-group-name a.b.k8s.local --scaling-processes "+test.want) {
			t.Errorf("%+v: got %v; want the command that resumes them", test, err)
		}
	}
}

func TestOnlyKopsTargetGroupsCountAsTheAPIs(t *testing.T) {
	const controller, api = "kops-controller-atlas-k8s-4cd3ad", "tcp-atlas-k8s-local-b831rc" // as kOps 1.36.2 names them
	for _, test := range []struct {
		targetGroups, classics []string
		want                   bool
	}{
		{},
		{targetGroups: []string{api, controller}, want: true},
		{targetGroups: []string{api, "tcp-ingress"}},
		{targetGroups: []string{api}, classics: []string{"ingress"}},
	} {
		in := asgtypes.AutoScalingGroup{LoadBalancerNames: test.classics}
		for _, name := range test.targetGroups {
			in.TargetGroupARNs = append(in.TargetGroupARNs, "arn:aws:elasticloadbalancing:us-east-1:123456789012:targetgroup/"+name+"/1")
		}
		if got := (&lookup{Provider: &Provider{cluster: "atlas.k8s.local"}}).groupFromASG(in).OnlyAPITargets; got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}

func TestAnInstanceOfADeletedCopyOfTheCurrentVersionIsUpToDate(t *testing.T) {
	boot := func(release string) *cloud.BootConfig { return &cloud.BootConfig{KopsVersion: release} }
	lt := &template{id: "lt-1", latest: 2, complete: true}
	lt.versions = map[int64]*version{2: {template: lt, number: 2, content: "current", boot: boot("1.36.2"), image: "ami-1"}}
	for what, tt := range map[string]struct {
		template string
		instance cloud.Instance
		want     cloud.Generation
	}{
		"a later version":            {"lt-1", cloud.Instance{Version: "3", Boot: boot("1.36.2"), Image: "ami-1"}, cloud.GenerationNew},
		"an earlier version":         {"lt-1", cloud.Instance{Version: "1", Boot: boot("1.36.2"), Image: "ami-1"}, cloud.GenerationUnknown},
		"another launch template":    {"lt-2", cloud.Instance{Version: "3", Boot: boot("1.36.2"), Image: "ami-1"}, cloud.GenerationUnknown},
		"another AMI":                {"lt-1", cloud.Instance{Version: "3", Boot: boot("1.36.2"), Image: "ami-2"}, cloud.GenerationUnknown},
		"unreadable user data":       {"lt-1", cloud.Instance{Version: "3", Image: "ami-1"}, cloud.GenerationUnknown},
		"another boot configuration": {"lt-1", cloud.Instance{Version: "3", Boot: boot("1.35.1"), Image: "ami-1"}, cloud.GenerationOld},
	} {
		g := &group{from: templateRef{id: lt.id}, version: "$Latest", machines: []machine{{Instance: tt.instance, from: templateRef{id: tt.template}}}}
		(&lookup{Provider: &Provider{}}).resolveGroup(g, &templateSet{byKey: map[string]*template{lt.id: lt}})
		if got := g.Instances[0].Generation; got != tt.want {
			t.Errorf("%s: got %s, want %s", what, got, tt.want)
		}
	}
}
