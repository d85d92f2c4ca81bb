package drift

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func TestWhatEveryMigrationChangesIsExpected(t *testing.T) {
	p := together(
		listed(t, "modify", nodesPolicy, documentField, "|...", `|-   "kms:GenerateRandom",`),
		listed(t, "create", "SecurityGroupRule/node-to-elb", "SecurityGroup|name:api-elb.a id:sg-1", "SourceGroup|name:nodes.a id:sg-2"),
		listed(t, "modify", "FirewallRule/node-to-master", "Allowed| [tcp:443, udp:3993, tcp:3993, udp:4000, tcp:4000] -> [tcp:443]"),
	)
	if got := testCluster(t).Unexpected(p); len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestARollbackOnOpenStackIsExpectedToDeleteTheRuleOfKops136(t *testing.T) {
	deletion := preview.Result{Resources: []preview.Resource{
		{Action: preview.Delete, Type: ruleTask, Name: "port=4005-4006 protocol=tcp ip= securitygroup=masters.a.k8s.local"},
	}}
	admitting := func(group string) preview.Result {
		return listed(t, "modify", "SecurityGroupRule/IPv4-ingress-tcp-from-masters.a.k8s.local-to-"+group+".a.k8s.local-4005-4006", "Delete| false -> true")
	}
	if got := testCluster(t).Unexpected(together(deletion, admitting("masters"))); len(got) > 0 {
		t.Errorf("got %v", got)
	}
	for _, byHand := range []preview.Result{admitting("nodes"), together(admitting("masters"), admitting("nodes"))} {
		if got := testCluster(t).Unexpected(together(deletion, byHand)); len(got) != 1 {
			t.Errorf("got %v, want the deletion of the rule that was added by hand", got)
		}
	}
}

func TestAChangeThatTheBaselineLacksIsTheMigrations(t *testing.T) {
	c := testCluster(t)
	smaller := listed(t, "modify", nodesGroup, "MaxSize| 6 -> 3")
	migration := together(smaller,
		listed(t, "modify", "FirewallRule/node-to-master", "Allowed| [tcp:443, tcp:3993, tcp:9100] -> [tcp:443]"),
		listed(t, "modify", nodesTemplate, "Tenancy| dedicated -> <nil>", "UserData", "|+ a"),
	)
	got := Beside(c.Changes(smaller), c.Unexpected(migration))
	if len(got) != 2 || !got[0].OfMigration || got[1].OfMigration {
		t.Errorf("got %+v; want the migration's port, and a tenancy that was set by hand", got)
	}
}

func TestTheLoadBalancersSecurityGroupOnTheControlPlane(t *testing.T) {
	const office = "203.0.113.0/24"
	api, ssh := cloud.Ingress{Protocol: "tcp", Low: 443, High: 443, Source: office}, cloud.Ingress{Protocol: "tcp", Low: 22, High: 22, Source: "0.0.0.0/0"}
	p := together(listed(t, "create", "NetworkLoadBalancer/api.a.k8s.local"),
		listed(t, "modify", "LaunchTemplate/cp", "SecurityGroups| [id:sg-1] -> [name:nlb-sg-2 id:sg-2, name:masters id:sg-1]"))
	for want, ingress := range map[string]map[string][]cloud.Ingress{
		"": {"sg-2": {api}},
		"sg-2, which admits tcp port 443 from " + office + ", tcp port 22 from 0.0.0.0/0": {"sg-2": {api, ssh}},
		"whose rules Muster could not read":                                               nil,
	} {
		c := testCluster(t, "  api: {loadBalancer: {additionalSecurityGroups: [sg-2]}}")
		c.Cloud.Network.Ingress = ingress
		switch got := c.Unexpected(p); {
		case want == "" && len(got) == 0:
		case want == "" || len(got) != 1 || !got[0].OfMigration || !strings.Contains(got[0].Text, want):
			t.Errorf("got %+v, want %q", got, want)
		default:
			c.wantEdit(t, got[0], p, "--unset spec.api.loadBalancer.additionalSecurityGroups")
		}
	}
}

func TestNoOverrideMayLeaveOutAPartOfANewLoadBalancer(t *testing.T) {
	c := testCluster(t)
	attaches := listed(t, "modify", "AutoscalingGroup/?", "TargetGroups| [] -> [name:tcp id:tcp]").Resources
	byHand := listed(t, "modify", "ClassicLoadBalancer/?", `HealthCheck| {"Target":"TCP:443"} -> {"Target":"SSL:443"}`).Resources
	baseline, overridden := preview.Result{Withheld: byHand}, []string{"AutoscalingGroup", "ClassicLoadBalancer", "TargetGroup", "VPC"}
	migration := preview.Result{Withheld: slices.Concat(attaches, byHand), Uncreated: 1}
	if got := c.Needed(migration, baseline, true, overridden); !slices.Equal(got, []string{"AutoscalingGroup", "TargetGroup"}) {
		t.Errorf("a new load balancer needs %v", got)
	}
	if got := c.Needed(migration, baseline, false, overridden); len(got) > 0 {
		t.Errorf("an NLB that exists needs %v", got)
	}
}
