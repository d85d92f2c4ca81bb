//go:build linux

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// copiedWithAWSCLI is the copy of a private cluster in three zones, with a Classic Load Balancer and an issuer in the state store's bucket.
// The original has three of the account's five Elastic IPs. Its workers are in another zone than its control plane, so the copy needs the other two.
var copiedWithAWSCLI = clusterSpec{
	controlPlaneNodes: 1, workerImages: twoWorkers, zones: 3, isCopy: true,
	flags: []string{"--topology=private", "--api-loadbalancer-class=classic", "--discovery-store=s3://" + stateBucket + "/" + clusterName + "/discovery"},
	editManifest: func(_ *cluster, manifest []byte) []byte {
		before, workers, _ := bytes.Cut(manifest, []byte("name: nodes-"))
		return slices.Concat(before, []byte("name: nodes-"), bytes.ReplaceAll(workers, []byte("us-east-1a"), []byte("us-east-1b")))
	},
	// The original has everything but instances.
	updateFlags: []string{"--lifecycle-overrides=AutoscalingGroup=Ignore,AutoscalingLifecycleHook=Ignore,WarmPool=Ignore"},
}

// A trial is what the operator has after muster trial.
type trial struct {
	desk    desk
	printed string
	before  []string // the account's resources without the copy
}

// createCopy runs muster trial, and pastes the commands that create the copy. From then on, c is the copy.
func (c *cluster) createCopy() {
	d := c.newDeskWith("laptop", kops135)
	c.must(os.Symlink(awsCLI, d.home+"/bin/aws"))
	d.env = append(d.env, "AWS_CA_BUNDLE="+os.Getenv("SSL_CERT_FILE"))
	c.trial = &trial{desk: d, before: c.inventory()}

	var lines []string
	c.follow(d.shellCommand("muster trial "+clusterName+" > trial.yaml"), func(line string) { lines = append(lines, line) })
	c.trial.printed = strings.Join(lines, "\n")
	c.name, c.updateFlags = strings.Fields(c.trial.printed)[0], nil
	c.Setenv("KOPS_CLUSTER_NAME", c.name)

	began := time.Now()
	d.pasteWithin(bootTimeout, c.trial.command(`(?ms)^  \(.*?\)$`))
	c.figure("create.seconds", "%.0f", time.Since(began).Seconds())

	c.wantOnlyTheIssuerPublic()
	c.run(kops135, "export", "kubeconfig", "--admin=24h") // for the scenario's own clients
}

// command returns the printed command that matches a pattern.
func (t *trial) command(pattern string) string {
	command := regexp.MustCompile(pattern).FindString(t.printed)
	if command == "" {
		t.desk.Fatalf("muster trial has printed no command that matches %s", pattern)
	}
	return command
}

// pasteWithin is paste for commands of kOps, which would repeat a call that AWS refuses, or wait for a cluster, for much longer.
func (d desk) pasteWithin(limit time.Duration, commands string) {
	cmd := d.shellCommand(commands)
	lines, timeout := d.start("sh", cmd), time.After(limit)

	for {
		select {
		case <-timeout:
			d.Fatalf("the commands have not ended within %v", limit)
		case line, isRunning := <-lines:
			if strings.Contains(line, "LimitExceeded") {
				d.Fatal("the account's quota does not suffice")
			}
			if isRunning {
				continue
			}
			if code := cmd.ProcessState.ExitCode(); code != 0 {
				d.Fatalf("the commands have ended with the exit code %d", code)
			}
			return
		}
	}
}

// wantOnlyTheIssuerPublic checks that the folder of the objects which muster trial has named holds nothing else, and that kOps has made no
// other object of the copy public.
func (c *cluster) wantOnlyTheIssuerPublic() {
	var named []string
	for _, match := range regexp.MustCompile(`s3://`+stateBucket+`/(\S+)`).FindAllStringSubmatch(c.trial.printed, -1) {
		named = append(named, match[1])
	}
	if len(named) != 2 {
		c.Fatalf("muster trial names %v; want the issuer's two objects", named)
	}
	folder, _, _ := strings.Cut(named[0], "/")

	var exposed []string
	for _, key := range c.storedKeys() {
		if strings.HasPrefix(key, folder) || strings.HasPrefix(key, c.name) && c.isPublic(key) {
			exposed = append(exposed, key)
		}
	}

	if diff := cmp.Diff(named, exposed); diff != "" {
		c.Errorf("objects that are public, or in the issuer's folder (-named +stored):\n%s", diff)
	}
}

func (c *cluster) isPublic(key string) bool {
	acl, err := s3.NewFromConfig(c.operator).GetObjectAcl(c.Context(), &s3.GetObjectAclInput{Bucket: new(stateBucket), Key: &key})
	c.must(err)

	for _, grant := range acl.Grants {
		if path.Base(sdk.ToString(grant.Grantee.URI)) == "AllUsers" {
			return true
		}
	}
	return false
}

func (c *cluster) storedKeys() (keys []string) {
	pages := s3.NewListObjectsV2Paginator(s3.NewFromConfig(c.operator), &s3.ListObjectsV2Input{Bucket: new(stateBucket)})
	for pages.HasMorePages() {
		page, err := pages.NextPage(c.Context())
		c.must(err)
		for _, o := range page.Contents {
			keys = append(keys, *o.Key)
		}
	}
	return keys
}

// migrateCopy types the printed muster migrate, and agrees to what it asks.
func migrateCopy(c *cluster) {
	d, command := c.trial.desk, c.trial.command(`muster migrate trial-.*`)
	c.logf("$ %s", command)

	m := c.measure("migrate", func() {
		term := ptytest.Start(c.T, d.typeMigrate(command))
		d.answerToTheEnd(term, func(string) {})
		d.wantOnlyUsualQuestions(term)
	})
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages))

	c.run(c.newKops(), "export", "kubeconfig", "--admin") // the Classic Load Balancer is gone
	c.connect()
	c.wantMigrated()
}

// deleteCopy pastes the printed kops delete cluster, after which the account has to be as it was before the trial.
func (c *cluster) deleteCopy() {
	began := time.Now()
	c.trial.desk.pasteWithin(bootTimeout, c.trial.command(`\S+ delete cluster .*`))
	c.figure("delete.seconds", "%.0f", time.Since(began).Seconds())

	if diff := cmp.Diff(c.trial.before, c.inventory()); diff != "" {
		c.Errorf("the account's resources (-before the trial +after it):\n%s", diff)
	}
}

// inventory lists the resources that cost money, count towards a quota or grant access.
func (c *cluster) inventory() []string {
	ctx, compute := c.Context(), ec2.NewFromConfig(c.operator)
	all := c.storedKeys()
	add := func(kind string, id *string) { all = append(all, fmt.Sprintf("%s %s", kind, *id)) }

	vpcs, err := compute.DescribeVpcs(ctx, nil)
	c.must(err)
	for _, v := range vpcs.Vpcs {
		add("VPC", v.VpcId)
	}

	addresses, err := compute.DescribeAddresses(ctx, nil)
	c.must(err)
	for _, a := range addresses.Addresses {
		add("Elastic IP", a.AllocationId)
	}

	volumes, err := compute.DescribeVolumes(ctx, nil)
	c.must(err)
	for _, v := range volumes.Volumes {
		if len(v.Tags) > 0 { // the emulator ignores DeleteOnTermination, and keeps each root volume without tags
			add("volume", v.VolumeId)
		}
	}

	classics, err := elasticloadbalancing.NewFromConfig(c.operator).DescribeLoadBalancers(ctx, nil)
	c.must(err)
	for _, lb := range classics.LoadBalancerDescriptions {
		add("Classic Load Balancer that checks "+*lb.HealthCheck.Target, lb.LoadBalancerName)
	}

	balancers, err := elasticloadbalancingv2.NewFromConfig(c.operator).DescribeLoadBalancers(ctx, nil)
	c.must(err)
	for _, lb := range balancers.LoadBalancers {
		add("load balancer", lb.LoadBalancerName)
	}

	roles, err := iam.NewFromConfig(c.operator).ListRoles(ctx, nil)
	c.must(err)
	for _, role := range roles.Roles {
		add("role", role.RoleName)
	}

	slices.Sort(all)
	return all
}
