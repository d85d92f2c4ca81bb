//go:build linux

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
)

// wantNoExtraGrants compares the security groups and IAM roles with those of a new cluster. What kOps would create from the spec is read
// from the Terraform that it generates, which does not depend on what exists. After a rollback the load balancer keeps the rule
// for workers that kOps 1.36 would create too. Floating IPs need a policy for good, which [cluster.wantFloatingIPPermissionNeeded] checks.
func (c *cluster) wantNoExtraGrants(kops string) {
	c.Helper()
	rules := map[string]bool{}
	if kops == kops135 {
		rules = c.generatedRules(kops136)
	}
	if strings.Contains(c.stored("config"), "class: Classic") { // which shares its security group with the NLB
		rules[describeRule("api-elb."+c.name, "-1", "", "", "nodes."+c.name)] = true
	}
	maps.Copy(rules, c.generatedRules(kops))
	for _, rule := range c.ingressRules() {
		if !rules[rule] && !strings.HasPrefix(rule, ownGroupPrefix) {
			c.Errorf("a new cluster does not have the rule %s", rule)
		}
	}
	policies := c.inlinePolicies()
	if c.floatingIPs {
		delete(policies, "muster-address."+c.name)
	}
	for name, document := range policies {
		var got, want any
		generated, err := os.ReadFile(scratch(grantsDir, "data", "aws_iam_role_policy_"+name+"_policy"))
		if err = cmp.Or(err, json.Unmarshal(generated, &want), json.Unmarshal([]byte(document), &got)); err != nil || !reflect.DeepEqual(got, want) {
			c.Errorf("a new cluster does not have the IAM policy %s as it is (%v):\n%s", name, err, document)
		}
	}
}

const (
	grantsDir = "new-cluster"
	// ownGroupPrefix begins the name of a security group that kOps does not manage. The scenario that creates one checks its rules.
	ownGroupPrefix = "own-"
)

var (
	ruleBlock = regexp.MustCompile(`(?s)resource "aws_security_group_rule" "[^"]+" \{(.*?)\n\}`)
	ruleField = regexp.MustCompile(`(?m)^ +(\w+) += [\["]*(?:aws_security_group\.)?(.*?)(?:\.id)?["\]]*$`)
)

// describeRule returns the same text for a rule of EC2's and for kOps's Terraform of it. Only four protocols have ports (EC2 API Reference,
// IpPermission). For the others, such as Calico's IP-in-IP, kOps writes ports that Terraform requires and EC2 ignores.
func describeRule(group, protocol, from, to, source string) string {
	protocol = strings.Replace(protocol, "58", "icmpv6", 1)
	if !slices.Contains([]string{"tcp", "udp", "icmp", "icmpv6"}, protocol) {
		from, to = "", ""
	}
	return strings.ReplaceAll(fmt.Sprintf("%s from %s: %s %s to %s", group, source, protocol, from, to), ".", "-")
}

func TestPortsTellRulesApartOnlyIfTheirProtocolHasPorts(t *testing.T) {
	for protocol, hasPorts := range map[string]bool{"tcp": true, "udp": true, "icmp": true, "58": true, "4": false, "-1": false} {
		differ := describeRule("masters", protocol, "0", "0", "nodes") != describeRule("masters", protocol, "0", "65535", "nodes")
		if differ != hasPorts {
			t.Errorf("protocol %s: that rules with other ports differ is %t, want %t", protocol, differ, hasPorts)
		}
	}
}

// generatedRules returns the ingress rules of a new cluster, and leaves its files in grantsDir.
func (c *cluster) generatedRules(kops string) map[string]bool {
	c.must(os.RemoveAll(scratch(grantsDir)))
	c.output(kops, "update", "cluster", "--target=terraform", "--out="+grantsDir, "--create-kube-config=false")
	generated, err := os.ReadFile(scratch(grantsDir, "kubernetes.tf"))
	c.must(err)
	rules := map[string]bool{}
	for _, block := range ruleBlock.FindAllStringSubmatch(string(generated), -1) {
		f := map[string]string{}
		for _, field := range ruleField.FindAllStringSubmatch(block[1], -1) {
			f[field[1]] = field[2]
		}
		if f["type"] == "ingress" {
			rules[describeRule(f["security_group_id"], f["protocol"], f["from_port"], f["to_port"], f["source_security_group_id"]+f["cidr_blocks"]+f["ipv6_cidr_blocks"])] = true
		}
	}
	return rules
}

// ingressRules returns the rules of the cluster's security groups.
func (c *cluster) ingressRules() (rules []string) {
	described, err := ec2.NewFromConfig(c.operator).DescribeSecurityGroups(c.Context(), &ec2.DescribeSecurityGroupsInput{})
	c.must(err)
	names := map[string]string{}
	for _, g := range described.SecurityGroups {
		names[*g.GroupId] = *g.GroupName
	}
	for _, g := range described.SecurityGroups {
		if !strings.HasSuffix(*g.GroupName, c.name) {
			continue // a VPC's default
		}
		for _, p := range g.IpPermissions {
			add := func(source string) {
				rules = append(rules, describeRule(*g.GroupName, *p.IpProtocol, fmt.Sprint(sdk.ToInt32(p.FromPort)), fmt.Sprint(sdk.ToInt32(p.ToPort)), source))
			}
			for _, source := range p.UserIdGroupPairs {
				add(names[*source.GroupId])
			}
			for _, source := range p.IpRanges {
				add(*source.CidrIp)
			}
			for _, source := range p.Ipv6Ranges {
				add(*source.CidrIpv6)
			}
		}
	}
	if len(rules) == 0 {
		c.Error("the cluster has no security group rules")
	}
	return rules
}

// inlinePolicies returns the documents of all roles' policies, by name.
func (c *cluster) inlinePolicies() map[string]string {
	api := iam.NewFromConfig(c.operator)
	roles, err := api.ListRoles(c.Context(), &iam.ListRolesInput{})
	c.must(err)
	documents := map[string]string{}
	for _, role := range roles.Roles {
		if c.isCopy && strings.HasSuffix(*role.RoleName, clusterName) {
			continue // the original's
		}
		names, err := api.ListRolePolicies(c.Context(), &iam.ListRolePoliciesInput{RoleName: role.RoleName})
		c.must(err)
		for _, name := range names.PolicyNames {
			policy, err := api.GetRolePolicy(c.Context(), &iam.GetRolePolicyInput{RoleName: role.RoleName, PolicyName: &name})
			c.must(err)
			documents[name], err = url.PathUnescape(*policy.PolicyDocument)
			c.must(err)
		}
	}
	return documents
}
