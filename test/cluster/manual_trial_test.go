//go:build kops && full

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/ptytest"
	"github.com/muster-dev/muster/test/manual"
)

// The operator pastes the commands that muster trial prints, while $KOPS_CLUSTER_NAME names the original.
func TestManualTrialLeavesTheAccountAsItWas(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "atlas.k8s.local")
	s.installTrialTools()
	shared := s.createWithSharedResources()
	sh := manual.NewShell(t, s.dir)
	before, kubeconfig := s.inventory(), sh.Read("kubeconfig")
	sh.Want(kubeconfig, "current-context: "+s.name)

	trial := sh.Start("muster trial atlas.k8s.local > trial.yaml")
	trial.WantExit(0)
	printed := trial.Output()
	sh.Want(printed, "Add your address to spec.kubernetesApiAccess")
	sh.Write("trial.yaml", strings.Replace(sh.Read("trial.yaml"), "kubernetesApiAccess: []", "kubernetesApiAccess: [192.0.2.7/32]", 1))

	copied := &setup{T: t, name: strings.Fields(printed)[0], dir: s.dir, aws: s.aws}
	copied.createCopy(printed)
	copied.migrateCopy(regexp.MustCompile(`\S+ migrate trial-.*`).FindString(printed))
	copied.stopNodes()
	added := s.wantUnchanged(before)
	for _, line := range added {
		if strings.Contains(line, "describe_launch_template_versions") && strings.Count(line, `"DeleteOnTermination": true`) != 2 {
			t.Errorf("the root volume or the network interface would outlast its instance: %s", line)
		}
		for _, id := range append(shared, s.name) {
			if strings.Contains(line, id) {
				t.Errorf("the copy refers to %s: %s", id, line)
			}
		}
	}
	sh.Want(strings.Join(added, "\n"), "describe_vpcs", "list_queues", "list_rules", "list_open_id_connect_providers", copied.name+"-issuer/openid/v1/jwks")
	sh.Run(2, "muster trial atlas.k8s.local > trial.yaml") // the copy exists

	s.paste(0, printed, `\S+ delete cluster `)
	for _, line := range s.wantUnchanged(before) {
		t.Errorf("left behind: %s", line)
	}
	if sh.Read("kubeconfig") != kubeconfig {
		t.Error("the operator's kubeconfig has changed")
	}
	t.Logf("the inventory has %d lines, and had %d more with the copy", len(before), len(added))
}

// Without a load balancer, kOps exports a name that only nodes can resolve.
func TestTheCopyOfAClusterWithoutALoadBalancerValidates(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "atlas.k8s.local")
	s.installTrialTools()
	s.createSpec("--topology=private")
	s.kopsBefore("edit", "cluster", "--unset=spec.api.loadBalancer")
	s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")

	trial := manual.NewShell(t, s.dir).Start("muster trial atlas.k8s.local > trial.yaml")
	trial.WantExit(0)

	copied := &setup{T: t, name: strings.Fields(trial.Output())[0], dir: s.dir, aws: s.aws}
	copied.createCopy(trial.Output())
}

// installTrialTools puts Muster, the cluster's kOps and the AWS CLI into PATH.
func (s *setup) installTrialTools() {
	binaries := s.TempDir()
	s.must(os.Symlink(os.Getenv("KOPS_BEFORE"), filepath.Join(binaries, "kops")))
	clients := filepath.Join(os.Getenv("KOPS_BINARIES"), "e2e/_clients/bin")

	s.Setenv("PATH", strings.Join([]string{binaries, os.Getenv("MUSTER_BIN"), os.Getenv("PATH"), clients}, ":"))
	s.Setenv("KUBECONFIG", filepath.Join(s.dir, "kubeconfig"))
}

func (s *setup) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// createWithSharedResources creates the cluster of testdata/shared.yaml, and returns the IDs of the resources that its spec refers to.
func (s *setup) createWithSharedResources() []string {
	ctx, api := s.Context(), ec2.NewFromConfig(s.awsConfig())
	created, err := api.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: new("172.20.0.0/16")})
	s.must(err)
	vpc := created.Vpc.VpcId
	profile, err := iam.NewFromConfig(s.awsConfig()).CreateInstanceProfile(ctx, &iam.CreateInstanceProfileInput{InstanceProfileName: new("control-plane")})
	s.must(err)
	ids := map[string]string{"vpc": *vpc, "nodeProfile": s.companyProfile(), "masterProfile": *profile.InstanceProfile.Arn}
	gateway, err := api.CreateInternetGateway(ctx, nil)
	s.must(err)
	_, err = api.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{VpcId: vpc, InternetGatewayId: gateway.InternetGateway.InternetGatewayId})
	s.must(err)
	for name, cidr := range map[string]string{"private": "172.20.16.0/20", "edge": "172.20.1.0/24"} {
		subnet, err := api.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: vpc, AvailabilityZone: new("us-east-1a"), CidrBlock: &cidr})
		s.must(err)
		ids[name] = *subnet.Subnet.SubnetId
	}
	for _, name := range []string{"office", "masters", "nodes"} {
		group, err := api.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{VpcId: vpc, GroupName: &name, Description: &name})
		s.must(err)
		ids[name] = *group.GroupId
	}
	for _, name := range []string{"address", "egress"} {
		address, err := api.AllocateAddress(ctx, nil)
		s.must(err)
		ids[name] = *address.AllocationId
	}
	nat, err := api.CreateNatGateway(ctx, &ec2.CreateNatGatewayInput{SubnetId: new(ids["edge"]), AllocationId: new(ids["egress"])})
	s.must(err)
	targets, err := elb.NewFromConfig(s.awsConfig()).CreateTargetGroup(ctx, &elb.CreateTargetGroupInput{Name: new("shop"), VpcId: vpc, Protocol: "TCP", Port: new(int32(30080))})
	s.must(err)
	ids["nat"], ids["targets"] = *nat.NatGateway.NatGatewayId, *targets.TargetGroups[0].TargetGroupArn
	_, err = s3.NewFromConfig(s.awsConfig()).CreateBucket(ctx, &s3.CreateBucketInput{Bucket: new("kops-discovery")})
	s.must(err)

	spec, err := os.ReadFile("testdata/shared.yaml")
	s.must(err)
	manifest, key := filepath.Join(s.dir, "atlas.yaml"), filepath.Join(s.dir, "id.pub")
	write(s.T, manifest, os.Expand(string(spec), func(name string) string { return ids[name] }))
	write(s.T, key, string(sshKey(s)))
	s.kopsBefore("create", "-f", manifest)
	s.kopsBefore("create", "sshpublickey", "--ssh-public-key", key)
	s.kopsBefore("update", "cluster", "--yes", "--admin")
	_, err = api.DescribeVolumes(ctx, nil) // the emulator attaches etcd's volumes at this call
	s.must(err)
	return slices.Collect(maps.Values(ids))
}

// inventory returns a line for each resource and each stored object of the account.
func (s *setup) inventory() []string {
	python, err := fixture.Python()
	s.must(err)
	out, err := exec.CommandContext(s.Context(), python, "testdata/inventory.py", s.aws).CombinedOutput()
	if err != nil {
		s.Fatalf("list the account's resources: %v\n%s", err, out)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n")
}

// wantUnchanged checks that the account has all that an earlier inventory lists, and returns what it has in addition.
func (s *setup) wantUnchanged(before []string) (added []string) {
	s.Helper()
	now := s.inventory()
	for _, line := range before {
		if !slices.Contains(now, line) {
			s.Errorf("changed or deleted: %s", line)
		}
	}
	return slices.DeleteFunc(now, func(line string) bool { return slices.Contains(before, line) })
}

// createCopy pastes the commands that create the copy, and boots its nodes while kOps waits for them.
func (s *setup) createCopy(printed string) {
	commands := regexp.MustCompile(`(?ms)^  \(.*?\)$`).FindString(printed)
	ctx, cancel := context.WithTimeout(s.Context(), 5*time.Minute)
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, "sh", "-c", commands)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = s.dir, &output, &output, &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	defer func() { cancel(); cmd.Wait(); s.Logf("$ %s\n%s", commands, &output) }()
	s.must(cmd.Start())
	kubeconfig := filepath.Join(s.dir, "trial.kubeconfig")
	eventually(s.T, 4*time.Minute, "kOps has exported the kubeconfig", func(context.Context) error {
		_, err := os.Stat(kubeconfig)
		return err
	})
	var err error
	s.store, err = open.Store(s.Context(), stateStore, open.Config{Getenv: os.Getenv})
	s.must(err)
	s.provider, err = aws.New(s.Context(), aws.Config{Cluster: s.name, Backoff: 20 * time.Millisecond})
	s.must(err)
	s.kube = apitest.Start(s.T, s.name, kopstest.ClusterCA(s, s.store, s.name))
	s.startNodes()
	s.deleteBackups()
	s.reportControlPlaneAddresses()
	exported, err := clientcmd.LoadFromFile(kubeconfig)
	s.must(err)
	server, err := url.Parse(exported.Clusters[s.name].Server)
	s.must(err)
	s.forwardToAPI(server.Hostname())
	s.must(cmd.Wait())
}

// reportControlPlaneAddresses adds the addresses by which kops validate cluster finds a node's static pods
// (v1.35.1:pkg/validation/validate_cluster.go, collectPodFailures).
func (s *setup) reportControlPlaneAddresses() {
	ctx, core := s.Context(), s.kube.Client.CoreV1()
	for _, i := range s.living(cluster.RoleControlPlane) {
		_, err := core.Nodes().PatchStatus(ctx, i.ID, fmt.Appendf(nil, `{"status": {"addresses": [{"type": "InternalIP", "address": %q}]}}`, i.Addr))
		s.must(err)
	}
}

// forwardToAPI makes the DNS name of a load balancer, or the address of a control-plane node, lead to the API server. The tests' namespace
// has a hosts file of its own.
func (s *setup) forwardToAPI(name string) {
	address := "127.0.0.3"
	for _, i := range s.living(cluster.RoleControlPlane) {
		if i.Addr.String() == name {
			address = name
		}
	}

	listener, err := net.Listen("tcp", address+":443")
	s.must(err)
	hosts, err := os.ReadFile("/etc/hosts")
	s.must(err)
	write(s.T, "/etc/hosts", string(hosts)+address+"\t"+name+"\n")
	var running sync.WaitGroup
	s.Cleanup(func() { listener.Close(); running.Wait(); write(s.T, "/etc/hosts", string(hosts)) })
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(s.Context(), func() { client.Close() })
			if server, err := net.Dial("tcp", s.kube.Addr); err == nil {
				running.Go(func() { io.Copy(server, client); server.Close() })
				running.Go(func() { io.Copy(client, server); client.Close() })
			}
		}
	})
}

func (s *setup) migrateCopy(command string) {
	before := instances(s.observe().Cloud)
	s.typeLine(0, command+" --dry-run")
	cmd := exec.Command("sh", "-c", "exec "+command+" "+shortSoak)
	cmd.Dir = s.dir
	term := ptytest.Start(s.T, cmd)
	s.confirmPlan(term)
	term.Answer(`^Replace the control plane\?`, "yes")
	term.Answer(`^Replace the control plane without a backup\?`, "yes") // no etcd-manager runs here
	term.Answer(`^Delete old launch template versions\?`, "yes")
	term.Expect(`^Done: `)
	term.WantExit(0)
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	if !s.observe().Spec.UsesNoneDNS() {
		s.Error("the copy still uses gossip")
	}
}
