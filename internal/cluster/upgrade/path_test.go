package upgrade

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// tagBounds is a line of testdata/kops-bounds.txt.
type tagBounds struct {
	version      string
	oldest       int
	hasReconcile bool
	oldEtcd      []string
}

type boundsTable map[int]tagBounds // by minor version of kOps

func readTagBounds(t *testing.T) boundsTable {
	t.Helper()
	data, err := os.ReadFile("testdata/kops-bounds.txt")
	if err != nil {
		t.Fatal(err)
	}
	table := boundsTable{}
	for line := range strings.Lines(string(data)) {
		if f := strings.Fields(line); f[0] != "#" {
			table[minorIn(t, f[0][1:])] = tagBounds{f[0][1:], minorIn(t, f[1]), f[4] == "yes", strings.Split(f[5], ",")}
		}
	}
	if len(table) != 19 {
		t.Fatalf("got %d releases, want 1.18 to 1.36", len(table))
	}
	return table
}

func minorIn(t *testing.T, version string) (minor int) {
	t.Helper()
	var patch int
	if _, err := fmt.Sscanf(version, "1.%d.%d", &minor, &patch); err != nil {
		t.Fatalf("version %q: %v", version, err)
	}
	return minor
}

func (b boundsTable) accepts(kops, kubernetes int) bool {
	return b[kops].oldest <= kubernetes && kubernetes <= kops
}

// fewestStages searches breadth-first through every update that the tags accept.
func (b boundsTable) fewestStages(kops, kubernetes int) int {
	level := map[[2]int]bool{{kops, kubernetes}: true}
	for stages := 0; ; stages++ {
		next := map[[2]int]bool{}
		for at := range level {
			if at[0] >= 34 && at[1] >= 31 {
				return stages
			}
			for to := at[0]; to <= max(kops, 35); to++ {
				for _, minor := range []int{at[1], at[1] + 1} {
					if b.accepts(to, minor) {
						next[[2]int{to, minor}] = true
					}
				}
			}
		}
		level = next
	}
}

// startAt returns a cluster on AWS with the given fields, in YAML's flow style, in its spec.
func startAt(t *testing.T, version, kubernetes, fields string) Start {
	t.Helper()
	spec, err := cluster.ParseKopsSpec([]byte("apiVersion: kops/v1alpha2\nkind: Cluster\nspec: {" + fields + "}\n"))
	if err != nil {
		t.Fatal(err)
	}
	return Start{
		Shell:   shell.Target{Name: "a.k8s.local"},
		Cluster: &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, KubernetesVersion: kubernetes},
		Spec:    spec, KopsVersion: version, Images: func() []Image { return nil },
	}
}

func stagesOf(start Start) []Stage {
	if path := FindPath(start, MigrationMinimum()); path != nil {
		return path.Stages
	}
	return nil
}

func TestEveryStartingPointHasAShortestPathThatKopsAccepts(t *testing.T) {
	bounds := readTagBounds(t)
	for kops, own := range bounds {
		for kubernetes := own.oldest; kubernetes <= kops; kubernetes++ {
			for _, cni := range []string{"calico", "flannel"} {
				t.Run(fmt.Sprintf("kOps 1.%d Kubernetes 1.%d %s", kops, kubernetes, cni), func(t *testing.T) {
					stages := stagesOf(startAt(t, own.version, fmt.Sprintf("1.%d.1", kubernetes), "networking: {"+cni+": {}}"))
					if want := bounds.fewestStages(kops, kubernetes); len(stages) != want {
						t.Errorf("got %d stages, want %d", len(stages), want)
					}
					bounds.checkStages(t, kops, kubernetes, stages)
				})
			}
		}
	}
}

func (b boundsTable) checkStages(t *testing.T, kops, kubernetes int, stages []Stage) {
	t.Helper()
	for _, s := range stages {
		toKops, toKubernetes := minorIn(t, s.KopsVersion), minorIn(t, s.KubernetesVersion)
		reconciles := strings.Contains(strings.Join(s.Commands, "\n"), "kops reconcile")
		switch {
		case s.KopsVersion != b[toKops].version:
			t.Errorf("%s: the latest patch is %s", s, b[toKops].version)
		case !b.accepts(toKops, toKubernetes):
			t.Errorf("%s: kOps refuses that", s)
		case !b.accepts(toKops, kubernetes):
			t.Errorf("%s: that kOps does not run the Kubernetes 1.%d of the nodes that it replaces", s, kubernetes)
		case toKops < kops || toKubernetes < kubernetes || toKubernetes > kubernetes+1:
			t.Errorf("%s follows kOps 1.%d with Kubernetes 1.%d", s, kops, kubernetes)
		case reconciles != b[toKops].hasReconcile || !reconciles && toKubernetes >= 31:
			t.Errorf("%s: commands %q", s, s.Commands)
		case strings.HasSuffix(s.KubernetesVersion, ".0"):
			t.Errorf("%s: no patch of Kubernetes is known", s)
		}
		kops, kubernetes = toKops, toKubernetes
	}
	if len(stages) > 0 && (kops != 34 && kops != 35 || kubernetes < 31) {
		t.Errorf("the path ends at kOps 1.%d with Kubernetes 1.%d", kops, kubernetes)
	}
}

// stagesNaming returns the kOps versions of the stages that have a prerequisite with a text.
func stagesNaming(stages []Stage, text string) string {
	var found []string
	for _, s := range stages {
		if slices.ContainsFunc(s.First, func(p Prerequisite) bool { return strings.Contains(p.Text, text) }) {
			found = append(found, s.KopsVersion)
		}
	}
	return strings.Join(found, " ")
}

func TestAChangeIsListedOnceAndOnlyWhereItApplies(t *testing.T) {
	for _, tt := range []struct{ with, without, text, at string }{
		{"networking: {romana: {}}", "networking: {calico: {}}", "Romana", "1.19.3"},
		{"networking: {weave: {}}", "networking: {kubenet: {}}", "Weave", "1.23.4"},
		{"networking: {lyftvpc: {}}", "", "Lyft", "1.23.4"},
		{"networking: {canal: {}}", "networking: {flannel: {}}", "another CNI", "1.28.7"},
		{"networking: {external: {}}", "networking: {cni: {}}", "spec.networking.cni", "1.26.6"},
		{"networking: {cilium: {version: v1.7.3}}", "networking: {cilium: {}}", "cilium.version", "1.19.3"},
		{"networking: {cilium: {}}", "", "takes Cilium", "1.29.2 1.35.2"},
		{"", "iam: {legacy: false}", "legacy IAM", "1.19.3"},
		{"containerRuntime: docker", "containerRuntime: containerd", "dockershim", "1.24.5"},
		{"docker: {logDriver: json-file}", "", "remove spec.docker", "1.24.5"},
		{"", "containerRuntime: containerd", "containerd replaces Docker", "1.20.3"},
		{"etcdClusters: [{provider: Legacy}]", "etcdClusters: [{provider: Manager}]", "etcd-manager", "1.23.4"},
		{"etcdClusters: [{version: 2.2.1}]", "etcdClusters: [{version: 3.4.3}]", "etcd 3 by", "1.19.3"},
		{"kubeAPIServer: {enableAdmissionPlugins: [PodSecurityPolicy]}", "kubeAPIServer: {enableAdmissionPlugins: [NodeRestriction]}", "Pod Security Admission", "1.25.4"},
		{"kubeAPIServer: {appendAdmissionPlugins: [SecurityContextDeny]}", "kubeAPIServer: {appendAdmissionPlugins: [AlwaysPullImages]}", "removes the plugin", "1.32.4"},
		{"kubeAPIServer: {runtimeConfig: {batch/v2alpha1: 'true'}}", "kubeAPIServer: {runtimeConfig: {batch/v1: 'true'}}", "removes the API version", "1.21.5"},
		{"containerd: {version: 1.4.9}", "containerd: {logLevel: info}", "before 1.6", "1.24.5"},
		{"containerd: {version: 1.6.6}", "containerd: {version: 1.6.6, runc: {version: 1.1.4}}", "without a version of runc", "1.24.5"},
		{"clusterAutoscaler: {image: 'k8s.gcr.io/autoscaling/cluster-autoscaler:v1.18.3'}", "clusterAutoscaler: {image: 'registry.example.com/autoscaler:1'}", "so that kOps chooses the version", "1.19.3"},
		{"kubeProxy: {image: 'registry.example.com/kube-proxy:1'}", "kubeProxy: {}", "your copy", "1.19.3"},
		{"containerd: {registryMirrors: {k8s.gcr.io: [a]}}", "containerd: {registryMirrors: {k8s.gcr.io: [a], registry.k8s.io: [a]}}", "pull from registry.k8s.io", "1.25.4"},
		{"kubeAPIServer: {authorizationMode: RBAC}, authorization: {rbac: {}}", "kubeAPIServer: {authorizationMode: 'Node,RBAC'}, authorization: {rbac: {}}", "Add Node", "1.19.3"},
		{"masterKubelet: {networkPluginMTU: 9001}", "kubelet: {}", "spec.masterKubelet.networkPluginMTU", "1.24.5"},
		{"api: {loadBalancer: {sslCertificate: arn}}", "api: {loadBalancer: {sslCertificate: arn, class: Network}}", "needs an NLB", "1.19.3"},
		{"api: {loadBalancer: {class: Network}}", "api: {loadBalancer: {class: Classic}}", "second NLB", "1.29.2"},
		{"nonMasqueradeCIDR: 10.64.0.0/10", "nonMasqueradeCIDR: 100.64.0.0/10", "serviceClusterIPRange", "1.28.7"},
		{"metricsServer: {enabled: true}", "metricsServer: {enabled: true}, certManager: {enabled: true}", "metrics-server", "1.20.3"},
		{"cloudConfig: {awsEBSCSIDriver: {enabled: false}}", "cloudConfig: {awsEBSCSIDriver: {enabled: true}}", "without its driver", "1.24.5"},
		{"kubelet: {podInfraContainerImage: pause}", "kubelet: {}", "podInfraContainerImage", "1.35.2"},
		{"kubelet: {featureGates: {ExpandPersistentVolumes: 'true'}}", "kubelet: {featureGates: {InPlacePodVerticalScaling: 'true'}}", "feature gate", "1.27.3"},
		{"kubeProxy: {featureGates: {EndpointSliceProxying: 'false'}}", "", "EndpointSliceProxying in spec.kubeProxy.featureGates", "1.22.6"},
		{"kubeControllerManager: {podEvictionTimeout: 1m}", "", "podEvictionTimeout", "1.27.3"},
		{"nodeTerminationHandler: {enabled: true, enableSQSTerminationDraining: true, enableScheduledEventDraining: false}",
			"nodeTerminationHandler: {enabled: true, enableScheduledEventDraining: false}", "enableScheduledEventDraining", "1.26.6"},
		{"nodeTerminationHandler: {enableRebalanceMonitoring: true}", "nodeTerminationHandler: {enableRebalanceMonitoring: true, enableRebalanceDraining: true}", "only monitor", "1.26.6"},
		{"", "nodeTerminationHandler: {enabled: false}", "SQS and EventBridge", "1.28.7"},
		{"externalDns: {watchNamespace: shop}", "externalDns: {watchNamespace: kube-system}", "watchNamespace", "1.22.6"},
		{"serviceAccountIssuerDiscovery: {discoveryStore: 's3://a.b/c'}", "serviceAccountIssuerDiscovery: {discoveryStore: 's3://a/b.c'}", "without dots", "1.25.4"},
		{"api: {loadBalancer: {type: Internal}}", "api: {loadBalancer: {type: Internal}}, subnets: [{type: Private}]", "type Private", "1.25.4"},
		{"kubeAPIServer: {auditWebhookConfigFile: /a/w, auditPolicyFile: /b/p}", "kubeAPIServer: {auditWebhookConfigFile: /a/w, auditPolicyFile: /a/p}", "same directory", "1.26.6"},
		{"masterInternalName: api.k8s.local", "masterInternalName: api.internal.a.k8s.local", "publishes only", "1.26.6"},
		{"masterInternalName: api.k8s.local", "masterInternalName: api.k8s.local, kubeAPIServer: {serviceAccountIssuer: x}", "token invalid", "1.26.6"},
		{"masterInternalName: b, kubeAPIServer: {anonymousAuth: true}",
			"masterInternalName: b, kubeAPIServer: {anonymousAuth: true}, kubernetesApiAccess: ['::/0']", "token invalid", "1.26.6"},
		{"topology: {bastion: {loadBalancer: {additionalSecurityGroups: [sg-1]}}}", "topology: {bastion: {}}", "spec.sshAccess", "1.26.6"},
		{"topology: {bastion: {idleTimeoutSeconds: 1200}}", "topology: {bastion: {}}", "keepalive", "1.26.6"},
		{"sysctlParameters: ['# net', a=1]", "sysctlParameters: [a=1]", "without =", "1.28.7"},
		{"karpenter: {enabled: true}", "karpenter: {enabled: false}", "Uninstall Karpenter", "1.35.2"},
	} {
		const other = "etcd's volumes" // the note on launch templates
		for fields, want := range map[string]string{tt.with: tt.at, tt.without: ""} {
			stages := stagesOf(startAt(t, "1.18.2", "1.18.9", fields))
			stages[0].First = slices.DeleteFunc(stages[0].First, func(p Prerequisite) bool { return strings.Contains(p.Text, other) })
			if got := stagesNaming(stages, tt.text); got != want {
				t.Errorf("{%s}: %q is named at kOps %q, want %q", fields, tt.text, got, want)
			}
		}
	}
}

func TestChangesThatAClusterHasPassedAreNotListed(t *testing.T) {
	for _, s := range stagesOf(startAt(t, "1.29.0", "1.29.3", "api: {loadBalancer: {class: Network}}, nonMasqueradeCIDR: 10.0.0.0/8")) {
		if len(s.First) > 0 {
			t.Errorf("%s: got %v, want nothing", s, s.First)
		}
	}
}

func TestFlannelSkipsTheReleasesThatRefuseIt(t *testing.T) {
	got := fmt.Sprint(stagesOf(startAt(t, "1.27.1", "1.27.1", "networking: {flannel: {}}"))[:2])
	if want := "[kOps 1.32.4 with Kubernetes 1.28.15 kOps 1.32.4 with Kubernetes 1.29.15]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAnImageIsReplacedByOneThatBothReleasesBoot(t *testing.T) {
	for _, tt := range []struct {
		os     kops.OS
		fields string
		want   []string
	}{
		{kops.OS{Distribution: kops.Debian, Version: "9"}, "", []string{"1.23.4 Ubuntu 20.04", "1.35.2 Ubuntu 24.04"}},
		{kops.OS{Distribution: kops.Debian, Version: "10"}, "", []string{"1.35.2 Debian 12"}},
		{kops.OS{Distribution: kops.Ubuntu, Version: "18.04"}, "", []string{"1.28.7 Ubuntu 22.04"}},
		{kops.OS{Distribution: kops.Ubuntu, Version: "18.04"}, "networking: {amazonvpc: {}}", []string{"1.28.7 Ubuntu 20.04", "1.35.2 Ubuntu 24.04"}},
		{kops.OS{Distribution: kops.Flatcar, Version: ""}, "", nil},
	} {
		start := startAt(t, "1.18.2", "1.18.9", tt.fields)
		start.Images = func() []Image { return []Image{{Group: "nodes", OS: tt.os}} }
		var got []string
		for _, s := range stagesOf(start) {
			for _, p := range s.First {
				if rest, ok := strings.CutPrefix(p.Text, "Change spec.image of instance group nodes to "); ok {
					successor, _, _ := strings.Cut(rest, ":")
					got = append(got, s.KopsVersion+" "+successor)
				}
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s {%s}: got %q, want %q", tt.os, tt.fields, got, tt.want)
		}
	}
}

func TestAPathListsItsAssumptions(t *testing.T) {
	for _, tt := range []struct{ kops, kubernetes, summary, assumed string }{
		{"", "v1.21.3", "in 10 stages, first to kOps 1.22.6 with Kubernetes 1.22.17", "kOps 1.21 last updated"},
		{"", "https://dl.k8s.io/release/v1.30.2", "first to kOps 1.35.2 with Kubernetes 1.31.14", "kOps 1.30 last updated"},
		{"1.15.0", "1.15.3", "in 16 stages, first to kOps 1.18.3 with Kubernetes 1.16.15", "between kOps 1.15 and 1.18"},
		{"1.28.5", "1.30.1", "first to kOps 1.35.2", "although kOps 1.28 refuses that"},
		{"1.35.1", "1.25.1", "first to kOps 1.26.6", "--allow-kops-downgrade"},
		{"1.8.1", "1.8.4", "known only from", ""},
		{"1.34.9", "1.30.1", "first to kOps 1.34.9 with Kubernetes 1.31.14", ""},
		{"1.33.0", "1.33.4", "first to kOps 1.35.2 with Kubernetes 1.33.4", ""},
	} {
		path := FindPath(startAt(t, tt.kops, tt.kubernetes, ""), MigrationMinimum())
		assumed := strings.Join(path.Assumed, "\n")
		if !strings.Contains(path.Summary(), tt.summary) || !strings.Contains(assumed, tt.assumed) || (assumed == "") != (tt.assumed == "") {
			t.Errorf("kOps %q, Kubernetes %s: got %q assuming %q, want %q assuming %q", tt.kops, tt.kubernetes, path.Summary(), assumed, tt.summary, tt.assumed)
		}
	}
}

func TestTerraformPathsNeverUseKopsReconcile(t *testing.T) {
	for _, s := range stagesOf(startAt(t, "1.29.0", "1.29.3", "target: {terraform: {}}")) {
		if all := strings.Join(s.Commands, "\n"); strings.Contains(all, "reconcile") || strings.Contains(all, "-target=") != s.ControlPlaneFirst {
			t.Errorf("%s: got\n%s", s, all)
		}
	}
}

func TestNoStageOnGCEHasAKopsWithWhichGossipWorkersDoNotJoin(t *testing.T) {
	for _, tt := range []struct{ kops, kubernetes, fields, want string }{
		{"1.27.1", "1.27.3", "", "1.28.7 1.35.2 1.35.2 1.35.2"},
		{"1.30.1", "1.28.3", "", "1.35.2 1.35.2 1.35.2"},
		{"1.34.0", "1.30.3", "", "1.34.3"},
		{"1.29.2", "1.26.3", "", ""},
		{"1.27.1", "1.27.3", "networking: {flannel: {}}", ""},
	} {
		start := startAt(t, tt.kops, tt.kubernetes, tt.fields)
		start.Cluster.Cloud = cluster.GCE
		path := FindPath(start, MigrationMinimum())
		if got := strings.Join(lists.Map(path.Stages, func(s Stage) string { return s.KopsVersion }), " "); got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
		if tt.want == "" && (!strings.Contains(path.Summary(), "no gossip worker joins") || len(path.Alternatives) == 0) {
			t.Errorf("%+v: got %q and %q; want the reason, and alternatives", tt, path.Summary(), path.Alternatives)
		}
	}
}

func TestOnlyALongPathHasAlternatives(t *testing.T) {
	for kubernetes, want := range map[string]int{"1.8.1": 2, "1.28.1": 2, "1.29.1": 0} {
		if got := FindPath(startAt(t, "", kubernetes, ""), MigrationMinimum()).Alternatives; len(got) != want {
			t.Errorf("Kubernetes %s: got %q, want %d", kubernetes, got, want)
		}
	}
}
