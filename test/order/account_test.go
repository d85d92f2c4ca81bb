//go:build linux && kops

package order

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	stateBucket     = "kops-state"
	discoveryBucket = "kops-discovery"
	image           = "ami-1e749f67" // one that the emulator knows
)

// kopsTimeout ends a kops that repeats a failing task, which it would for ten minutes.
const kopsTimeout = 4 * time.Minute

// account is the emulated AWS account, with one cluster.
type account struct {
	*testing.T
	cluster            string
	config             aws.Config
	store              store.Store
	kops135, kopsAfter *kopsbin.Kops
	shown              *shown.Record // by the previews before step 1
}

// create empties the account, and has kOps 1.35 create a cluster.
func create(t *testing.T, emulator string, v variant) *account {
	a := emptyAccount(t, emulator, v.release())
	a.createCluster(v.manifest(t))
	a.updateAsOperator(a.kops135)
	return a
}

// emptyAccount leaves only what the specs refer to. release is that of the kOps that migrates.
func emptyAccount(t *testing.T, emulator string, release kops.Release) *account {
	awstest.Reset(t, emulator)
	a := &account{T: t, config: aws.Config{Region: awstest.Region, BaseEndpoint: &emulator, Credentials: credentials.NewStaticCredentialsProvider("test", "test", "")}}
	for _, bucket := range []string{stateBucket, discoveryBucket} {
		_, err := s3.NewFromConfig(a.config).CreateBucket(t.Context(), &s3.CreateBucketInput{Bucket: &bucket})
		must(t, err)
	}
	_, err := iam.NewFromConfig(a.config).CreatePolicy(t.Context(), &iam.CreatePolicyInput{ // which some specs attach
		PolicyName: new("UsersManageOwnCredentials"), PolicyDocument: new(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"iam:GetUser","Resource":"*"}]}`),
	})
	must(t, err)
	a.store, err = open.Store(t.Context(), "s3://"+stateBucket, open.Config{Getenv: os.Getenv})
	must(t, err)
	a.kops135, a.kopsAfter = a.findKops(kops.Release135), a.findKops(release)
	return a
}

// createCluster adds a cluster to the state store.
func (a *account) createCluster(name string, manifest []byte) {
	a.cluster = name
	a.run(a.kops135, "create", "--filename", a.writeFile("cluster.yaml", manifest))
	a.run(a.kops135, "create", "sshpublickey", a.cluster, "--ssh-public-key", a.writeFile("id.pub", a.newSSHKey()))
}

func (a *account) findKops(r kops.Release) *kopsbin.Kops {
	k, err := kopsbin.FindRelease(a.Context(), filepath.Join(fixture.Env(a.T, "KOPS_BINARIES"), "kops-"+r.String()), "s3://"+stateBucket, r)
	must(a.T, err)
	return k
}

func (a *account) writeFile(name string, data []byte) (path string) {
	path = filepath.Join(a.TempDir(), name)
	must(a.T, os.WriteFile(path, data, 0o600))
	return path
}

func (a *account) newSSHKey() []byte {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(a.T, err)
	public, err := ssh.NewPublicKey(&key.PublicKey)
	must(a.T, err)
	return ssh.MarshalAuthorizedKey(public)
}

func (a *account) run(k *kopsbin.Kops, args ...string) {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), kopsTimeout)
	defer cancel()
	var output []string
	if err := k.Run(ctx, args, func(line string) { output = append(output, line) }); err != nil {
		a.Fatalf("%s: %v\n%s", k.Command(args), err, strings.Join(output[max(0, len(output)-10):], "\n"))
	}
}

func (a *account) update(k *kopsbin.Kops, u plan.Update) {
	a.Helper()
	a.run(k, u.Args(a.cluster)...)
}

// updateAsOperator runs a plain kops update cluster. Unlike the updates of a run, that may create keys and volumes.
func (a *account) updateAsOperator(k *kopsbin.Kops) {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), kopsTimeout)
	defer cancel()

	var output strings.Builder
	if err := k.Start(ctx, plan.Update{}.Args(a.cluster), &output); err != nil {
		a.Fatalf("kOps %s has not updated the cluster: %v\n%s", k.Version, err, &output)
	}
}

func (a *account) setDNSType(value string) {
	change, err := spec.ParseChange("spec.topology.dns.type=" + value)
	must(a.T, err)
	_, err = store.Update(a.Context(), a.store, store.Paths(a.cluster).Config(), func(old []byte) ([]byte, error) { return spec.Edit(old, change) })
	must(a.T, err)
}

// randomID matches what differs between two creations of a cluster: IDs, the NLB's addresses, and certificates and hashes in base64.
var randomID = regexp.MustCompile(`\b(vpc|subnet|sg|nat)-[0-9a-f]{8,}\b|\b172\.20\.\d+\.\d+\b[^/]|(?s:-----BEGIN.*?-----END)|NodeupConfigHash: .*`)

// describe returns what kOps computes for the whole cluster, by name: firewall rules, IAM policies, the network and the add-ons.
func (a *account) describe() map[string]string {
	all := map[string]string{}
	a.describeSecurityGroups(all)
	a.describePolicies(all)
	a.describeNetwork(all)
	keys, err := a.store.List(a.Context(), store.Paths(a.cluster).Addons())
	must(a.T, err)
	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return key == store.Paths(a.cluster).BootstrapChannel() }) {
		object, err := a.store.Get(a.Context(), key)
		must(a.T, err)
		all[key] = string(object.Data)
	}
	for name, text := range all {
		all[name] = randomID.ReplaceAllString(text, "ID")
	}
	return all
}

func (a *account) describeSecurityGroups(into map[string]string) {
	out, err := ec2.NewFromConfig(a.config).DescribeSecurityGroups(a.Context(), &ec2.DescribeSecurityGroupsInput{})
	must(a.T, err)
	names := map[string]string{}
	for _, g := range out.SecurityGroups {
		names[*g.GroupId] = *g.GroupName
	}
	for _, g := range out.SecurityGroups {
		var rules []string
		for _, p := range g.IpPermissions {
			add := func(source string) {
				rules = append(rules, fmt.Sprintf("%s %d-%d from %s", *p.IpProtocol, aws.ToInt32(p.FromPort), aws.ToInt32(p.ToPort), source))
			}
			for _, r := range p.IpRanges {
				add(*r.CidrIp)
			}
			for _, r := range p.Ipv6Ranges {
				add(*r.CidrIpv6)
			}
			for _, pair := range p.UserIdGroupPairs {
				add(names[*pair.GroupId])
			}
		}
		slices.Sort(rules)
		into["security group "+*g.GroupName] = strings.Join(rules, "\n")
	}
}

func (a *account) describePolicies(into map[string]string) {
	client := iam.NewFromConfig(a.config)
	roles, err := client.ListRoles(a.Context(), &iam.ListRolesInput{})
	must(a.T, err)
	for _, role := range roles.Roles {
		policies, err := client.ListRolePolicies(a.Context(), &iam.ListRolePoliciesInput{RoleName: role.RoleName})
		must(a.T, err)
		for _, name := range policies.PolicyNames {
			policy, err := client.GetRolePolicy(a.Context(), &iam.GetRolePolicyInput{RoleName: role.RoleName, PolicyName: &name})
			must(a.T, err)
			into["policy "+*role.RoleName+"/"+name], err = url.PathUnescape(*policy.PolicyDocument)
			must(a.T, err)
		}
	}
}

func (a *account) describeNetwork(into map[string]string) {
	subnets, err := ec2.NewFromConfig(a.config).DescribeSubnets(a.Context(), &ec2.DescribeSubnetsInput{})
	must(a.T, err)
	cidrs := map[string]string{}
	for _, s := range subnets.Subnets {
		var tags []string
		for _, tag := range s.Tags {
			tags = append(tags, *tag.Key+"="+*tag.Value)
		}
		slices.Sort(tags)
		cidrs[*s.SubnetId], into["subnet "+*s.CidrBlock] = *s.CidrBlock, strings.Join(tags, "\n")
	}
	balancers, err := elb.NewFromConfig(a.config).DescribeLoadBalancers(a.Context(), &elb.DescribeLoadBalancersInput{})
	must(a.T, err)
	for _, lb := range balancers.LoadBalancers {
		var in []string
		for _, zone := range lb.AvailabilityZones {
			in = append(in, cidrs[*zone.SubnetId])
		}
		slices.Sort(in)
		into["load balancer "+*lb.LoadBalancerName] = strings.Join(in, "\n")
	}
}

// templateVersions returns the latest version of each launch template, by name.
func (a *account) templateVersions() map[string]int64 {
	out, err := ec2.NewFromConfig(a.config).DescribeLaunchTemplates(a.Context(), &ec2.DescribeLaunchTemplatesInput{})
	must(a.T, err)
	versions := map[string]int64{}
	for _, t := range out.LaunchTemplates {
		versions[*t.LaunchTemplateName] = *t.LatestVersionNumber
	}
	return versions
}
