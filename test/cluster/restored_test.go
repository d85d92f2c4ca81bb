//go:build kops && full

package cluster

import (
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// remainingDifferences are all that a rollback may leave. Each has a pattern of facts, its reason, and the words on the last screen.
var remainingDifferences = []struct {
	facts          *regexp.Regexp
	reason, screen string
}{
	{
		regexp.MustCompile(`^DescribeInstances |^DescribeTargetHealth |/Instances/member/|^DescribeVolumes .*/attachmentSet/|/availableIpAddressCount=`),
		"a terminated instance cannot come back", "the nodes that were replaced",
	},
	{
		regexp.MustCompile(`^DescribeLaunchTemplate\w+ .*/(latestVersionNumber|defaultVersionNumber|versionNumber|createTime)=`),
		"EC2 never uses the number of a launch template's version again", "the launch templates' versions",
	},
	{
		regexp.MustCompile(`^object .*/backups/muster/`),
		"muster report reads the run's records", "files in the state store that only Muster",
	},
	{
		regexp.MustCompile(`^object .*/manifests/channels/kops-channels.yaml `),
		"kOps 1.35 neither reads nor deletes this file of kOps 1.36", "or the newer kOps reads",
	},
}

func TestARollbackRestoresTheWholeAccount(t *testing.T) {
	for name, c := range map[string]struct {
		flags, byHand []string
		until         string
	}{
		"an NLB in more zones than control-plane nodes": {until: "scrub"},
		"a Classic Load Balancer that checks by TCP": {
			flags: []string{"--api-loadbalancer-class=classic"}, until: "roll-control-plane",
			byHand: []string{"elb ConfigureHealthCheck LoadBalancerName={classic} HealthCheck.Target=TCP:443 HealthCheck.Interval=10 HealthCheck.Timeout=5" +
				" HealthCheck.HealthyThreshold=2 HealthCheck.UnhealthyThreshold=2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.UseRealKops(t)
			s := emptyAccount(t, "prod.k8s.local")
			s.createByKops(nil, append(c.flags, "--node-count=1")...)
			for _, call := range c.byHand {
				s.call(call)
			}
			before := s.recordAccount()
			s.migrateUntil(c.until)
			rollback := s.muster(nil, "rollback", "--yes", "--kops-before", os.Getenv("KOPS_BEFORE"))
			if code := rollback.wait(); code != 0 {
				t.Fatalf("muster rollback exits %d", code)
			}
			_, screen, _ := strings.Cut(strings.Join(strings.Fields(rollback.output()), " "), "Rolled back.")
			after := s.recordAccount()
			t.Logf("%d facts before the run, and %d after the rollback", len(before), len(after))
			wantOnlyRemainingDifferences(t, "is gone", before, after, screen)
			wantOnlyRemainingDifferences(t, "is new", after, before, screen)
		})
	}
}

func wantOnlyRemainingDifferences(t *testing.T, how string, these, others facts, screen string) {
	t.Helper()
	for _, fact := range slices.Sorted(maps.Keys(these)) {
		isListed := others[fact]
		for _, d := range remainingDifferences {
			if !isListed && d.facts.MatchString(fact) {
				if isListed = true; !strings.Contains(screen, d.screen) {
					t.Fatalf("the last screen does not say %q, although %s", d.screen, d.reason)
				}
			}
		}
		if !isListed {
			t.Errorf("%.250s %s", fact, how)
		}
	}
}

// facts are the values in the answers of AWS, each with its call, the resource that it is about, and its path.
type facts map[string]bool

// descriptions has, for each call that lists resources, the calls that describe one of them further. %s stands for its first identifier.
var descriptions = map[string][]string{
	"ec2 DescribeVpcs": nil, "ec2 DescribeSubnets": nil, "ec2 DescribeRouteTables": nil, "ec2 DescribeInternetGateways": nil,
	"ec2 DescribeDhcpOptions": nil, "ec2 DescribeNatGateways": nil, "ec2 DescribeAddresses": nil, "ec2 DescribeKeyPairs": nil,
	"ec2 DescribeSecurityGroups": nil, "ec2 DescribeSecurityGroupRules": nil, "ec2 DescribeInstances": nil,
	"ec2 DescribeVolumes Filter.1.Name=tag-key Filter.1.Value.1=KubernetesCluster":  nil,
	"ec2 DescribeNetworkInterfaces Filter.1.Name=description Filter.1.Value.1=ELB*": nil,
	"ec2 DescribeLaunchTemplates":           {"ec2 DescribeLaunchTemplateVersions LaunchTemplateId=%s LaunchTemplateVersion.1=$Latest"},
	"autoscaling DescribeAutoScalingGroups": {"autoscaling DescribeLifecycleHooks AutoScalingGroupName=%s"},
	"elasticloadbalancing DescribeLoadBalancers": {
		"elasticloadbalancing DescribeListeners LoadBalancerArn=%s", "elasticloadbalancing DescribeLoadBalancerAttributes LoadBalancerArn=%s",
		"elasticloadbalancing DescribeTags ResourceArns.member.1=%s",
	},
	"elasticloadbalancing DescribeTargetGroups": {
		"elasticloadbalancing DescribeTargetGroupAttributes TargetGroupArn=%s", "elasticloadbalancing DescribeTargetHealth TargetGroupArn=%s",
		"elasticloadbalancing DescribeTags ResourceArns.member.1=%s",
	},
	"elb DescribeLoadBalancers":                               {"elb DescribeLoadBalancerAttributes LoadBalancerName=%s", "elb DescribeTags LoadBalancerNames.member.1=%s"},
	"iam GetAccountAuthorizationDetails Filter.member.1=Role": nil,
	"iam ListOpenIDConnectProviders":                          nil,
}

// identifiers are the names of the elements that identify a resource, with the most specific first.
var identifiers = strings.Fields(`RoleName AutoScalingGroupName TargetGroupArn LoadBalancerArn LoadBalancerName launchTemplateId securityGroupRuleId
	networkInterfaceId volumeId reservationId groupId subnetId routeTableId internetGatewayId vpcId`)

// recordAccount returns the facts of every resource that kOps or Muster creates or changes.
func (s *setup) recordAccount() facts {
	all := facts{}
	for list, further := range descriptions {
		for _, resource := range s.describe(list).resources() {
			id := resource.identifier()
			resource.addTo(all, strings.Fields(list)[1]+" "+id+" ")
			for _, call := range further {
				s.describe(fmt.Sprintf(call, id)).addTo(all, strings.Fields(call)[1]+" "+id+" ")
			}
		}
	}
	for _, call := range []string{
		`events ListRules {}`, `sqs ListQueues {}`, `sqs GetQueueAttributes {"QueueUrl":"prod-k8s-local-nth","AttributeNames":["Policy","MessageRetentionPeriod"]}`,
	} {
		all[call+" "+s.call(call)] = true
	}
	keys, err := s.store.List(s.Context(), "")
	if err != nil {
		s.Fatal(err)
	}
	for _, key := range keys {
		o, err := s.store.Get(s.Context(), key)
		if err != nil {
			s.Fatal(err)
		}
		if !strings.HasSuffix(key, "/config") && !strings.Contains(key, "/instancegroup/") {
			all[fmt.Sprintf("object %s has the checksum %.6x", key, sha256.Sum256(o.Data))] = true
			continue
		}
		for line := range strings.Lines(string(o.Data)) {
			all["object "+key+" has "+strings.TrimSpace(line)] = true
		}
	}
	return all
}

type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

func (s *setup) describe(call string) (answer element) {
	if err := xml.Unmarshal([]byte(s.call(call)), &answer); err != nil {
		s.Fatalf("%s: %v", call, err)
	}
	return answer
}

// resources returns the items of the outermost lists.
func (e element) resources() (all []element) {
	if name := e.XMLName.Local; name == "item" || name == "member" {
		return []element{e}
	}
	for _, child := range e.Children {
		all = append(all, child.resources()...)
	}
	return all
}

func (e element) identifier() string {
	for _, name := range identifiers {
		if at := slices.IndexFunc(e.Children, func(child element) bool { return child.XMLName.Local == name }); at >= 0 {
			return e.Children[at].Text
		}
	}
	return ""
}

func (e element) addTo(all facts, path string) {
	if strings.EqualFold(e.XMLName.Local, "requestId") {
		return
	}
	path += "/" + e.XMLName.Local
	var values []string
	for _, child := range e.Children {
		values = append(values, child.Text)
	}
	switch {
	case len(values) == 2 && strings.EqualFold(e.Children[0].XMLName.Local, "key"): // a tag or an attribute
		all[path+"/"+strings.Join(values, "=")] = true
	case len(values) == 0 && e.Text != "":
		all[path+"="+e.Text] = true
	default:
		for _, child := range e.Children {
			child.addTo(all, path)
		}
	}
}
