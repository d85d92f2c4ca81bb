package audit

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// withFields gives the cluster a manifest with some fields, in YAML's flow style.
func withFields(t *testing.T, fields string) change {
	t.Helper()
	manifest := fmt.Appendf(nil, "kind: Cluster\nspec: {cloudProvider: aws, kubernetesVersion: 1.33.5, authorization: {rbac: {}}, %s}\n", fields)
	spec, err := cluster.ParseKopsSpec(manifest)
	if err != nil {
		t.Fatal(err)
	}
	permissions, err := iam.ReadSpec(manifest)
	if err != nil {
		t.Fatal(err)
	}
	return func(in *Input) { in.Manifest.Spec, in.Manifest.Permissions = spec, permissions }
}

const (
	fileAddon    = "addons: [{manifest: 'file:///a.yaml'}]"
	oldAdditions = `configAdditions: {'plugins."io.containerd.grpc.v1.cri".enable_cdi': "true"}`
	containerd17 = "version: 1.7.28, runc: {version: 1.3.0}"
)

func TestTheFixOfANodesSettingIsAlsoApplied(t *testing.T) {
	in := healthy()
	both(gossiping, withFields(t, "kubelet: {clusterDNS: '169.254.20.10,100.64.0.10'}"))(&in)

	blockers := CheckUpgrade(in, cluster.None).Blockers
	if len(blockers) != 1 || !strings.Contains(blockers[0].Next, "--set=spec.kubelet.clusterDNS=100.64.0.10") || !blockers[0].FixRunsAnUpdate() {
		t.Errorf("got %+v; want an edit and an update", blockers)
	}
}

func TestADifferenceBlocksTheFirstReleaseThatHasIt(t *testing.T) {
	for fields, want := range map[string]string{
		"":                                  "",
		fileAddon:                           "MU701 to-hybrid",
		"etcdClusters: [{version: 3.4.13}]": "MU701 to-hybrid",
		"networking: {calico: {bpfEnabled: true}}":                 "MU701 to-hybrid",
		"containerd: {" + oldAdditions + "}":                       "MU702 to-hybrid",
		"containerd: {" + containerd17 + "}":                       "MU701 kops-1.37",
		"containerd: {" + containerd17 + ", " + oldAdditions + "}": "MU701 kops-1.37, MU702 kops-1.37",
	} {
		in := healthy()
		both(gossiping, withFields(t, fields))(&in)
		var got []string
		for _, f := range Run(in, nil).Findings {
			if f.ID == specRefused || f.ID == specBreaks {
				got = append(got, f.ID+" "+string(f.Blocks))
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: findings %q, want %q", fields, got, want)
		}
		if blockers := CheckUpgrade(in, cluster.None).Blockers; (len(blockers) > 0) != strings.Contains(want, "to-hybrid") {
			t.Errorf("%s: blockers of the migration: %v", fields, blockers)
		}
	}
}

func TestReadyForNamesWhatTheReleaseRefusesOnce(t *testing.T) {
	for _, tt := range []struct {
		fields  string
		release kops.Release
		want    string // in the only blocker; empty if the cluster is ready
	}{
		{"containerd: {" + containerd17 + "}", kops.Release136, ""},
		{"containerd: {" + containerd17 + "}", kops.Release137, "kops edit cluster --name " + name + " --unset=spec.containerd.version --unset=spec.containerd.runc"},
		{"networking: {kopeio: {}}", kops.Release137, "spec.networking.kopeio"},
		{"etcdClusters: [{image: etcd}]", kops.Release137, "spec.etcdClusters[0].image"},
		{fileAddon, kops.Release136, "spec.addons[0].manifest"},
		{fileAddon, kops.Release137, "spec.addons[0].manifest"},
		{"assets: {fileRepository: 's3://files'}", kops.Release136, "spec.assets.fileRepository"},
		{"assets: {fileRepository: 's3://files'}", kops.Release137, ""},
	} {
		in := healthy()
		withFields(t, tt.fields)(&in)
		got := ReadyFor(in, Run(in, nil), tt.release)
		if got.Ready != (tt.want == "") || len(got.Blockers) > 1 || !strings.Contains(strings.Join(got.Blockers, ""), tt.want) {
			t.Errorf("%s, kOps %s: %+v; want one blocker with %q", tt.fields, tt.release, got, tt.want)
		}
	}
}

func TestOnlyChangesThatAreStillAheadAreExpected(t *testing.T) {
	for version, want := range map[string][2]bool{"1.34.3": {true, true}, "1.35.2": {false, true}, "1.36.2": {false, false}} {
		in := healthy()
		both(gossiping, withFields(t, "assets: {containerRegistry: r.example.com}"))(&in)
		in.Version = version
		got := CheckUpgrade(in, cluster.None)
		expected, notChecked := fmt.Sprint(got.Expect), fmt.Sprint(got.NotChecked)
		if strings.Contains(expected, "conntrack") != want[0] || strings.Contains(expected, "inotify") != want[1] || strings.Contains(notChecked, "get assets") != want[1] {
			t.Errorf("kOps %s: expect %s, not checked %s", version, expected, notChecked)
		}
	}
}

func TestTheOperatorIsToldOfEachSettingThatTheUpgradeEndangers(t *testing.T) {
	for _, tt := range []struct{ version, fields, want string }{
		{"1.34.3", "awsLoadBalancerController: {enabled: true}", ""},
		{"1.35.2", "topology: {dns: {type: None}}", "max_user_watches"},
		{"1.35.2", "topology: {dns: {type: None}}, sysctlParameters: [fs.inotify.max_user_watches = 9000]", ""},
		{"1.36.2", "topology: {dns: {type: None}}", ""},
		{"1.34.3", "hooks: [{manifest: ExecStart=/usr/sbin/conntrack -F}]", "spec.packages"},
		{"1.35.2", "hooks: [{manifest: ExecStart=/usr/sbin/conntrack -F}]", ""},
		{"1.35.2", "assets: {containerRegistry: r.example.com}", "get assets"},
	} {
		in := healthy()
		both(gossiping, withFields(t, tt.fields))(&in)
		in.Version = tt.version

		got := strings.Join(in.UpgradeRisks(), "\n")
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestPermissionsThat137RemovesAreExpectedAndDoNotBlock(t *testing.T) {
	const serviceAccounts = "iam: {useServiceAccountExternalPermissions: true}"
	for fields, want := range map[string][]string{
		"networking: {cilium: {}}":                        {"ec2:DescribeInstanceTypes from the role of Node"},
		"networking: {amazonvpc: {}}":                     nil,
		"networking: {amazonvpc: {}}, " + serviceAccounts: {"ec2:DescribeRegions from the role of ControlPlane"},
	} {
		in := healthy()
		withFields(t, fields)(&in)
		got := ReadyFor(in, Run(in, nil), kops.Release137)
		removed := slices.DeleteFunc(got.Expect, func(e Expectation) bool { return e.Topic != "IAM permissions" })
		if !got.Ready || !slices.EqualFunc(removed, want, func(e Expectation, want string) bool { return strings.Contains(e.Text, want) }) {
			t.Errorf("%s: ready %t, expect %v; want ready and %q", fields, got.Ready, removed, want)
		}
	}
}

func TestAWorkerThatCannotCompleteItsLifecycleHookDoesNotJoin(t *testing.T) {
	const completes = `{"Statement":{"Effect":"Allow","Action":["autoscaling:CompleteLifecycleAction","autoscaling:DescribeLifecycleHooks"],"Resource":"*"}}`
	hooked, err := iam.ReadSpec([]byte("kind: Cluster\nspec: {cloudProvider: aws}\n---\nkind: InstanceGroup\nspec: {role: Node, warmPool: {enableLifecycleHook: true}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	for policy, brokenLink := range map[string]string{completes: "", workerPolicy: LinkPermissions} {
		in := healthy()
		in.Manifest.Permissions = hooked
		in.Cloud.Roles[1].Policies["warm pool"] = policy
		if got := groupNamed(t, Run(in, nil), workers); got.BrokenLink != brokenLink {
			t.Errorf("with %s the broken link is %q, want %q", policy, got.BrokenLink, brokenLink)
		}
	}
}

func TestNodesOf136SurviveARebootWithTheRolesOf137(t *testing.T) {
	in := healthy()
	in.Version = "1.37.0"
	in.Cloud.Roles[0].Policies["masters"] = strings.Replace(masterPolicy, `"ec2:Describe*"`, `"ec2:DescribeInstances","ec2:DescribeVolumes"`, 1)
	in.Cloud.Roles[1].Policies[workersRole] = strings.Replace(workerPolicy, "ec2:DescribeInstanceTypes", "autoscaling:DescribeAutoScalingInstances", 1)
	for i := range in.Cloud.Groups {
		g := &in.Cloud.Groups[i]
		old := *g.Template.Boot
		g.Template.Boot.KopsVersion = in.Version
		g.Instances[0].Generation, g.Instances[0].Version, g.Instances[0].Boot = cloud.GenerationOld, "1", &old
	}
	r := Run(in, nil)
	if len(r.NodesAtRisk()) > 0 || len(r.Groups[0].Reboots) != 1 {
		t.Errorf("nodes at risk: %+v; reboots: %+v", r.NodesAtRisk(), r.Groups[0].Reboots)
	}
}
