package upgrade

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

var latest136 = kops.Release136.LatestVersion()

// withGroups adds a control-plane group and a group of workers to a cluster.
func withGroups(t *testing.T, start Start) Start {
	t.Helper()
	spec, err := cluster.ParseKopsSpec([]byte("kind: Cluster\nspec: {}\n---\nkind: InstanceGroup\nmetadata: {name: master-a}\nspec: {role: Master, zones: [us-west1-b]}\n" +
		"---\nkind: InstanceGroup\nmetadata: {name: nodes}\nspec: {role: Node}\n"))
	if err != nil {
		t.Fatal(err)
	}

	start.Spec.Groups = spec.Groups
	return start
}

// pasted returns all lines that the operator pastes, without the flags that name the cluster.
func pasted(start Start) string {
	var lines []string
	for _, section := range FindPathFromGossip(start).Sections() {
		for _, step := range section.Steps {
			lines = append(lines, step.Lines...)
		}
	}

	return strings.ReplaceAll(strings.Join(lines, "\n"), " --name a.k8s.local", "")
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		_, after, found := strings.Cut(rest, part)
		if !found {
			t.Fatalf("%q is missing, or too early, in\n%s", part, text)
		}
		rest = after
	}
}

func TestAChangeHasTheCommandOfTheReleaseThatMakesIt(t *testing.T) {
	for _, tt := range []struct{ kops, fields, want string }{
		{"1.21.5", "kubeDNS: {nodeLocalDNS: {enabled: true}}", `SpecOverrideFlag" kops-1.21.5 set cluster spec.kubeDNS.nodeLocalDNS.forwardToKubeDNS=true`},
		{"1.21.5", "networking: {calico: {version: v3.19.1}}", "# In the editor, remove spec.networking.calico.version\nkops-1.21.5 edit cluster\n"},
		{"1.22.6", "docker: {}, containerRuntime: docker", `SpecOverrideFlag" kops-1.23.4 edit cluster --unset spec.containerRuntime --unset spec.docker`},
		{"1.22.6", "networking: {amazonvpc: {imageName: amazon/cni}}", "kops-1.22.6 edit cluster --unset spec.networking.amazonvpc.imageName"},
		{"1.25.4", "networking: {amazonvpc: {imageName: amazon/cni}}", "kops-1.25.4 edit cluster --unset spec.networking.amazonvpc.image\n"},
		{"1.26.6", "networking: {amazonvpc: {imageName: amazon/cni}}", "kops-1.26.6 edit cluster --unset spec.networking.amazonVPC.image\n"},
		{"1.25.4", "clusterAutoscaler: {expander: priority}", "kops-1.26.6 edit cluster --set spec.clusterAutoscaler.createPriorityExpanderConfig=false"},
		{"1.24.5", "kubeAPIServer: {enableAdmissionPlugins: [PodSecurityPolicy, NodeRestriction]}",
			"edit cluster --unset spec.kubeAPIServer.enableAdmissionPlugins --set spec.kubeAPIServer.enableAdmissionPlugins=NodeRestriction"},
		{"1.26.6", "masterKubelet: {featureGates: {CSIMigration: 'true'}}", "kops-1.26.6 edit cluster --unset spec.controlPlaneKubelet.featureGates\n"},
		{"1.26.6", "kubelet: {featureGates: {CSIMigration: 'true', Other: 'true'}}", "set spec.kubelet.featureGates to Other=true\nkops-1.26.6 edit cluster\n"},
		{"1.29.2", "kubelet: {featureGates: {APISelfSubjectReview: 'true', Other: 'true'}}", "--unset spec.kubelet.featureGates --set spec.kubelet.featureGates=Other=true"},
		{"1.27.3", "nonMasqueradeCIDR: 10.64.0.0/10", "kops-1.27.3 edit cluster --set spec.networking.serviceClusterIPRange=10.64.0.0/13"},
		{"1.27.3", "sysctlParameters: ['# ports', 'a=1,2', b=3]", "set spec.sysctlParameters to a=1,2 and b=3\nkops-1.27.3 edit cluster\n"},
		{"1.27.3", "nonMasqueradeCIDR: 10.0.0.0/8", "serviceClusterIPRange=10.0.0.0/12"},
		{"1.28.7", "api: {loadBalancer: {class: Network}}", "kops-1.29.2 rolling-update cluster --yes &&\n  kops-1.29.2 update cluster --prune --yes"},
		{"1.29.2", "containerd: {version: 1.7.2, runc: {version: 1.1.7}}", "kops-" + latest136 + " edit cluster --unset=spec.containerd.version --unset=spec.containerd.runc"},
		{"1.29.2", "gossipConfig: {}", "muster migrate a.k8s.local\nkops-" + latest136 + " edit cluster --unset spec.gossipConfig"},
	} {
		wantInOrder(t, pasted(startAt(t, tt.kops, tt.kops, tt.fields)), tt.want)
	}
}

func TestEtcdGoesOneMinorVersionAtATimeAndNeverLacksItsBinary(t *testing.T) {
	bounds := readTagBounds(t)
	edit := regexp.MustCompile(`kops-1\.(\d+)\.\d+ (?:update cluster|(?:edit|set) cluster .*etcdClusters\[0\]\.version(?:=([\d.]+))?)|editor, (remove) spec.etcd`)
	for release := 20; release <= 28; release++ {
		for _, version := range bounds[release].oldEtcd {
			if !strings.HasPrefix(version, "3.") {
				continue
			}

			own := bounds[release].version
			text := pasted(withGroups(t, startAt(t, own, own, "etcdClusters: [{version: "+version+"}]")))
			runs, wanted := version, version
			for _, m := range edit.FindAllStringSubmatch(text, -1) {
				switch {
				case m[2] != "":
					wanted = m[2]
				case !strings.Contains(m[0], "update"):
					wanted = "3.5.0"
				case wanted[2]-runs[2] > 1:
					t.Errorf("kOps %s, etcd %s: it goes from %s to %s", own, version, runs, wanted)
				case runs < "3.4" && !strings.Contains(fmt.Sprint(bounds[minorIn(t, "1."+m[1]+".0")].oldEtcd), runs):
					t.Errorf("kOps %s, etcd %s: kOps 1.%s lacks %s, which runs", own, version, m[1], runs)
				default:
					runs = wanted
				}
			}

			if runs != "3.5.0" {
				t.Errorf("kOps %s, etcd %s: it ends at %s:\n%s", own, version, runs, text)
			}
		}
	}
}

func TestAClassicLoadBalancerKeepsItsAPIServers(t *testing.T) {
	const classic, leftAlone = "api: {loadBalancer: {type: Public}}", "--lifecycle-overrides ClassicLoadBalancer=ExistsAndWarnIfChanges"
	wantInOrder(t, pasted(startAt(t, "1.28.1", "1.28.1", classic)),
		"kubernetesVersion=1.29", "TLS_RSA_WITH_AES_128_GCM_SHA256", "kubernetesVersion=1.30", "muster migrate", "--unset spec.kubeAPIServer.tlsCipherSuites")

	for _, tt := range []struct {
		version, fields string
		failsAlready    bool
	}{
		{"1.28.1", "api: {loadBalancer: {class: Network}}", false},
		{"1.28.1", "api: {dns: {}}", false},
		{"1.28.1", classic + ", kubeAPIServer: {tlsCipherSuites: [TLS_RSA_WITH_AES_256_GCM_SHA384]}", false},
		{"1.30.1", classic + ", kubeAPIServer: {tlsCipherSuites: [TLS_RSA_WITH_AES_256_GCM_SHA384]}", false},
		{"1.30.1", classic, true},
		{"1.28.1", classic + ", kubeAPIServer: {tlsCipherSuites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256]}", true},
		{"1.28.1", classic + ", kubeAPIServer: {tlsMinVersion: VersionTLS13}", true},
	} {
		stages, _, _ := strings.Cut(pasted(startAt(t, tt.version, tt.version, tt.fields)), "muster migrate")
		updates := strings.Count(stages, " update cluster") + strings.Count(stages, " reconcile cluster")
		if protected := strings.Count(stages, leftAlone); strings.Contains(stages, "tlsCipherSuites") || (protected == updates) != tt.failsAlready {
			t.Errorf("%+v: got\n%s", tt, stages)
		}
	}

	start := startAt(t, "1.30.1", "1.30.1", classic)
	start.Terraform = "a sign"
	wantInOrder(t, pasted(start), "trap 'rm -f health_check_override.tf' EXIT", `resource "aws_elb" "api-a-k8s-local"`, "ignore_changes = [health_check]", "terraform apply")
}

func TestAnImageThatKopsDoesNotFindIsChangedBeforeAnyOtherEdit(t *testing.T) {
	const name = "ubuntu/ubuntu/images/hvm-ssd/ubuntu-jammy-22.04-amd64-server-20230208"
	for _, tt := range []struct {
		image Image
		want  string
	}{
		{Image{Name: name, State: Deprecated, ID: "ami-1"}, "--set spec.image=ami-1"},
		{Image{Name: name, State: Deprecated, ID: "ami-1", Bastion: true}, "--set spec.image=ami-1"},
		{Image{Name: name}, "describe-images --owners 099720109477 --filters Name=name,Values=ubuntu/images/hvm-ssd/ubuntu-jammy"},
		{Image{Name: "flatcar/Flatcar-stable-3374.2.4-hvm"}, "volumePluginDirectory"},
		{Image{Name: "ami-1", State: Gone, ARM: true}, "spec.image=ssm:/aws/service/canonical/ubuntu/server/22.04/stable/current/arm64/"},
		{Image{Name: name, State: Found}, ""},
		{Image{Name: "ami-1"}, ""},
		{Image{Name: "ssm:/a/b"}, ""},
		{Image{Name: "ubuntu/ubuntu-jammy-*"}, ""},
	} {
		start := startAt(t, "1.27.1", "1.27.1", "networking: {calico: {version: v3.25.0}}")
		tt.image.Group, tt.image.OS = "nodes", kops.OS{Distribution: kops.Ubuntu, Version: "22.04"}
		start.Images = func() []Image { return []Image{tt.image} }

		text := pasted(start)
		wantInOrder(t, text, tt.want, "--unset spec.networking.calico.version")
		if tt.want == "" && strings.Contains(text, "spec.image") {
			t.Errorf("%+v: got\n%s", tt.image, text)
		}
	}
}

func TestTerraformAppliesEveryChange(t *testing.T) {
	start := withGroups(t, startAt(t, "1.25.4", "1.25.4", "masterInternalName: b, api: {loadBalancer: {class: Network, securityGroupOverride: sg-1}}"))
	start.Terraform = "a sign"

	text := pasted(start)
	for line := range strings.Lines(text) {
		if strings.Contains(line, " update cluster") != strings.Contains(line, "--target terraform") || strings.Contains(line, "reconcile") || strings.Contains(line, "lifecycle") {
			t.Errorf("got %s", line)
		}
	}
	wantInOrder(t, text, "kops-1.29.2 update", "terraform init -upgrade", "terraform apply", "kops-1.29.2 update", "terraform apply", "export kubeconfig",
		"kops-1.32.4 update cluster --target terraform --out . --ignore-kubelet-version-skew",
		"-target=aws_autoscaling_group.master-a-masters-a-k8s-local -target=aws_s3_object.nodeupconfig-master-a &&", "control-plane,apiserver", "terraform apply &&",
		"muster migrate a.k8s.local --via terraform", "kops-1.37.0 update")

	start = withGroups(t, startAt(t, "1.34.3", "1.30.1", "configBase: 'gs://b/a'"))
	start.Terraform, start.Cluster.Cloud = "a sign", cluster.GCE
	wantInOrder(t, pasted(start), "-target=google_compute_instance_group_manager.b-master-a-a-k8s-local -target=google_storage_bucket_object.nodeupconfig-master-a")

	start.Cluster.Cloud = cluster.Hetzner
	if text := pasted(start); strings.Contains(text, "terraform apply") {
		t.Errorf("an apply would replace all of Hetzner's servers at once:\n%s", text)
	}
}

func TestThePathEndsAtKops137WithTheFewestReplacements(t *testing.T) {
	for _, tt := range []struct {
		kops, kubernetes string
		cloud            cluster.Cloud
		want             string
	}{
		{"1.30.1", "1.30.1", cluster.AWS, "1.35.2/1.31.14 " + latest136 + "/1.31.14 1.37.0/1.32.13"},
		{"1.31.0", "1.31.1", cluster.AWS, "1.35.2/1.32.13 1.37.0/1.32.13"},
		{"1.33.0", "1.33.1", cluster.AWS, "1.35.2/1.33.1 1.37.0/1.33.1"},
		{"1.31.0", "1.31.1", cluster.GCE, "1.35.2/1.31.1 " + latest136 + "/1.31.1 1.37.0/1.32.13"},
		{"1.33.0", "1.33.1", cluster.GCE, "1.35.2/1.33.1 " + latest136 + "/1.33.1 1.37.0/1.33.1"},
	} {
		start := startAt(t, tt.kops, tt.kubernetes, "")
		start.Cluster.Cloud = tt.cloud

		var rows []string
		for _, s := range FindPathFromGossip(start).Sections() {
			rows = append(rows, s.Kops+"/"+s.Kubernetes)
		}
		if got := strings.Join(rows, " "); got != tt.want || strings.Contains(pasted(start), "--to-kops 1.37") != (len(rows) == 2) {
			t.Errorf("%+v: got %s with\n%s", tt, got, pasted(start))
		}
	}
}
