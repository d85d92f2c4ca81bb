package kops

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/shell"
)

// specWith returns a spec of one instance group, with the given fields before the defaults.
func specWith(t *testing.T, clusterFields, groupFields string) Spec {
	t.Helper()
	return parseSpec(t, fmt.Appendf(nil, `kind: Cluster
spec: {<<: {cloudProvider: aws, kubernetesVersion: 1.33.5, authorization: {rbac: {}}}, %s}
---
kind: InstanceGroup
metadata: {name: nodes}
spec: {<<: {role: Node}, %s}
`, clusterFields, groupFields))
}

const (
	oldKey    = `'plugins."io.containerd.grpc.v1.cri".registry.configs."r.example.com".auth.password': hunter2`
	newKey    = `'plugins."io.containerd.cri.v1.images".registry.configs."r.example.com".auth.password': hunter2`
	tlsKey    = `'plugins."io.containerd.grpc.v1.cri".registry.configs."r.example.com".tls.insecure_skip_verify': "true"`
	pinned    = "version: 1.7.28, runc: {version: 1.3.0}"
	karpenter = "karpenter: {enabled: true}"
)

// Each case names the differences that it has under 1.36.2 and under 1.37.0, apart from those of every cluster on its cloud.
var checkCases = []struct{ cluster, group, under136, under137 string }{
	{"", "", "", ""},
	{"kubernetesVersion: v1.37.0", "", "kubernetes-too-new", ""},
	{"masterKubelet: {podInfraContainerImage: pause}", "", "pod-infra-image", "pod-infra-image"},
	{"", "kubelet: {podInfraContainerImage: pause}", "group-pod-infra-image", "group-pod-infra-image"},
	{"cloudProvider: gce", "", "gce-zones", "gce-zones"},
	{"cloudProvider: gce", "zones: [us-east1-b]", "", ""},
	{"cloudProvider: azure, networking: {calico: {encapsulationMode: ipip}}", "", "azure-calico", "azure-calico"},
	{"networking: {calico: {encapsulationMode: ipip}}", "", "", ""},
	{"configBase: azureblob://state/a.k8s.local", "", "azure-store-url", "azure-store-url"},
	{"configBase: azureblob://account/state/a.k8s.local", "", "", ""},
	{"addons: [{manifest: 's3://a/b.yaml'}, {manifest: 'file:///a.yaml'}]", "", "file-addon", "file-addon"},
	{"assets: {fileRepository: 's3://files'}", "", "file-repository asset-mirror", "asset-mirror"},
	{"assets: {fileRepository: 'gs://files'}", "", "file-repository asset-mirror", "file-repository asset-mirror"},
	{"networking: {calico: {bpfEnabled: true}}", "", "calico-bpf", "calico-bpf"},
	{"etcdClusters: [{version: 3.4.13}, {version: 3.4.3}]", "", "etcd-3.4", "etcd-3.4"},
	{"etcdClusters: [{version: 3.5.33}]", "", "etcd-version", ""},
	{"etcdClusters: [{image: etcd}]", "", "", "etcd-image-without-version"},
	{"etcdClusters: [{image: etcd, version: 3.8.0}]", "", "etcd-version", "etcd-image"},
	{"etcdClusters: [{manager: {image: 'r:5000/etcd-manager:v3.0.20260531@sha256:00'}}]", "", "etcd-manager-image", "etcd-manager-image"},
	{"etcdClusters: [{manager: {image: 'etcd-manager:v3.0.20260608'}}]", "", "", ""},
	{"etcdClusters: [{manager: {image: 'etcd-manager:ours'}}]", "", "etcd-manager-custom-image", "etcd-manager-custom-image"},
	{"containerd: {version: 1.5.9}", "", "runc", "runc containerd-version"},
	{"containerd: {version: 2.1.0-rc.1}", "", "", "containerd-version"},
	{"containerd: {configAdditions: {" + oldKey + "}}", "", "containerd-additions", "containerd-additions"},
	{"containerd: {configAdditions: {" + oldKey + ", " + newKey + "}}", "", "", ""},
	{"containerd: {configAdditions: {" + oldKey + "}}", "containerd: {configOverride: ''}", "", ""},
	{"containerd: {configAdditions: {" + oldKey + "}, " + pinned + "}", "", "", "containerd-additions containerd-version"},
	{"kubernetesVersion: 1.31.4", "containerd: {configAdditions: {" + oldKey + "}}", "", "containerd-additions"},
	{`containerd: {configAdditions: {oom_score: 1, 'plugins."io.containerd.grpc.v1.cri".stream_idle_timeout': 1h}}`, "", "", ""},
	{"kubernetesVersion: 1.31.4, containerd: {registryMirrors: {a: ['https://m']}, configAdditions: {" + tlsKey + "}}", "", "containerd-registry-tls", "containerd-additions"},
	{"containerd: {" + pinned + "}", "containerd: {version: 2.1.4}", "containerd-group-version", "containerd-version"},
	{"containerd: {configAdditions: {metrics.address: ':1338'}}", "", "", "containerd-server-additions"},
	{"containerd: {configAdditions: {metrics.address: ':1338'}, version: 2.2.4}", "", "", ""},
	{`containerd: {configAdditions: {debug.level: info, grpc.tcp_address: a, 'plugins."io.containerd.server.v1.grpc-tcp".address': a}}`, "", "", ""},
	{"containerd: {registryMirrors: {a: ['https://m/v2/hub']}}", "", "mirror-path", ""},
	{"containerd: {registryMirrors: {a: ['https://m/', 'https://m/hub/v2']}}", "", "", ""},
	{"containerd: {registryMirrors: {'*': ['https://m']}}", "fileAssets: [{path: /etc/containerd/certs.d/_default/hosts.toml}]", "containerd-mirror-file", "containerd-mirror-file"},
	{"containerd: {registryMirrors: {a: ['https://m']}}, fileAssets: [{path: /etc/containerd/certs.d/a/hosts.toml}]", "", "containerd-mirror-file", "containerd-mirror-file"},
	{"containerd: {registryMirrors: {a: ['https://m']}}, fileAssets: [{path: /etc/containerd/certs.d/a/hosts.toml, roles: [Master]}]", "", "", ""},
	{"containerd: {registryMirrors: {a: ['https://m']}}, fileAssets: [{path: /etc/containerd/certs.d/a/ca.crt}, {path: /etc/containerd/certs.d/b/hosts.toml}]", "", "", ""},
	{`containerd: {configOverride: 'runtime_type = "io.containerd.runc.v1"'}`, "", "", "containerd-override"},
	{"", `containerd: {configOverride: '[plugins.cri.registry.configs."r.example.com".tls]'}`, "", "containerd-override"},
	{`containerd: {configOverride: '# snapshotter = "aufs"'}`, `containerd: {configOverride: '[plugins."io.containerd.runtime.v1.linux"]'}`, "", ""},
	{"", "image: 075585003325/Flatcar-stable-3815.2.5-hvm", "containerd-of-image", "containerd-2.1-of-image"},
	{"", "containerd: {nri: {enabled: true, pluginRequestTimeout: 0s}}", "", "nri-timeout"},
	{"kubelet: {evictionHard: 'memory.available<1Gi,'}", "", "eviction-list", "eviction-list"},
	{"kubelet: {evictionHard: 'memory.available<1Gi, nodefs.available<5%', evictionSoft: ''}", "", "", ""},
	{"", "role: Master, kubelet: {featureGates: {ImageVolume: 'false'}}", "", "image-volume"},
	{"kubelet: {featureGates: {ImageVolume: 'false'}}", "", "", ""},
	{karpenter, "manager: Karpenter, minSize: 0", "karpenter-size", "karpenter-size karpenter-tags"},
	{"", "minSize: 0, maxSize: 0", "", ""},
	{"karpenter: {enabled: true, featureGates: NodeRepair=true}", "manager: Karpenter, minSize: 1", "karpenter-static-gate", "karpenter-static-gate karpenter-tags"},
	{"", "manager: Karpenter, role: Bastion", "karpenter-role", "karpenter-role karpenter-disabled"},
	{karpenter, "manager: Karpenter, mixedInstancesPolicy: {instanceRequirements: {cpu: {min: 1500m}}}", "", "karpenter-range karpenter-tags"},
	{karpenter, "manager: Karpenter, mixedInstancesPolicy: {instanceRequirements: {excludedInstanceTypes: ['t*']}}", "", "karpenter-excluded-types karpenter-tags"},
	{"networking: {kopeio: {}}", "", "", "kopeio"},
	{"networking: {kuberouter: {}}", "", "kube-router-cpu", "kube-router-cpu"},
	{"networking: {calico: {version: v3.29.0}}", "", "", "pinned-calico"},
	{"networking: {calico: {version: v3.32.1}}", "", "", ""},
	{"networking: {amazonvpc: {imageName: cni}}", "", "", "pinned-networking"},
	{"certManager: {enabled: true}", "", "", "cert-manager-role cert-manager-port"},
	{"certManager: {enabled: true, managed: false}", "", "", ""},
	{"", "kubelet: {clusterDNS: '169.254.20.10,100.64.0.10'}", "cluster-dns-list", "cluster-dns-list"},
	{"kubelet: {clusterDNS: '100.64.0.10,'}", "", "cluster-dns-list", "cluster-dns-list"},
	{"masterKubelet: {clusterDNS: '10.0.0.2,100.64.0.10'}", "role: Master", "cluster-dns-list", "cluster-dns-list"},
	{"kubelet: {clusterDNS: '10.0.0.2,100.64.0.10'}", "kubelet: {clusterDNS: 100.64.0.10}", "", ""},
	{"kubelet: {clusterDNS: 'fd00:5e4f:ce::a'}, kubeDNS: {upstreamNameservers: [10.0.0.2, 10.0.0.3]}", "", "", ""},
	{"", "role: Bastion, kubelet: {clusterDNS: '10.0.0.2,100.64.0.10'}", "", ""},
	{"kubelet: {tlsCipherSuites: ['TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384']}", "", "joined-kubelet-entries", "joined-kubelet-entries"},
	{"", "kubelet: {allowedUnsafeSysctls: ['net.core.somaxconn,kernel.msg*']}", "joined-kubelet-entries", "joined-kubelet-entries"},
	{"masterKubelet: {kubeReserved: {cpu: '100m,memory=1Gi'}}", "", "joined-kubelet-entries", "joined-kubelet-entries"},
	{"kubelet: {allowedUnsafeSysctls: [net.core.somaxconn, 'kernel.msg*'], enforceNodeAllocatable: 'pods,kube-reserved'}", "", "", ""},
	{"authorization: {}", "", "authorization", "authorization"},
	{"awsLoadBalancerController: {enabled: true, version: v2.4.0}", "", "pinned-addon load-balancer-controller", "pinned-addon load-balancer-controller"},
	{"hooks: [{manifest: ExecStart=/opt/kops/bin/channels apply}]", "", "channels-binary", "channels-binary"},
	{"hooks: [{manifest: ExecStart=/usr/sbin/conntrack -F}]", "", "dropped-program", "dropped-program"},
	{"", "additionalUserData: [{content: 'tar -I pigz -xf a.tgz'}]", "dropped-program", "dropped-program"},
	{"packages: [conntrack-tools], hooks: [{manifest: ExecStart=/usr/sbin/conntrack -F}]", "", "", ""},
	{"hooks: [{manifest: 'ExecStart=iptables -m conntrack --ctstate NEW'}]", "", "", ""},
	{"hooks: [{manifest: 'ExecStart=modprobe nf_conntrack -v'}]", "", "", ""},
	{"cloudProvider: hetzner", "", "hetzner-addons hetzner-min-size", "hetzner-addons hetzner-min-size"},
}

func TestCheckFindsEachDifferenceAndNotItsNearMisses(t *testing.T) {
	general := []string{"packages", "inotify", "components-1.37", "azure-addons", "gce-ssh-user"}
	found := map[string]bool{}
	for _, c := range checkCases {
		for version, want := range map[string]string{"1.34.3": "", "1.36.2": c.under136, "1.37.0": c.under137} {
			var ids []string
			for _, p := range CheckUpdate(specWith(t, c.cluster, c.group), "", version) {
				found[p.ID] = true
				if !slices.Contains(general, p.ID) {
					ids = append(ids, p.ID)
				}
			}
			if got := strings.Join(ids, " "); got != want {
				t.Errorf("cluster {%s}, group {%s}, kOps %s: got %q, want %q", c.cluster, c.group, version, got, want)
			}
		}
	}
	for _, d := range differences() {
		if !found[d.id] {
			t.Errorf("no case has %s", d.id)
		}
		if !strings.HasPrefix(d.source, "v"+d.since.String()+".") || d.impact != Changes && d.fix == "" {
			t.Errorf("%s needs a fix, and a source in kOps %s", d.id, d.since)
		}
	}
}

func TestTheProblemsFollowBothPatches(t *testing.T) {
	spec := specWith(t, `networking: {calico: {version: v3.31.3}}, certManager: {enabled: true}, etcdClusters: [{version: 3.6.16}],
		containerd: {registryMirrors: {a: ['https://m/v2/hub']}}`, "")
	general := []string{"packages", "inotify", "components-1.37"}

	for _, c := range []struct{ last, next, want string }{
		{"1.35.1", "1.36.2", "etcd-version mirror-path"},
		{"1.35.1", "1.36.3", "pinned-calico cert-manager-role cert-manager-port"},
		{"1.35.1", "1.36.99", "pinned-calico cert-manager-role cert-manager-port"},
		{"1.34.3", "1.36.3", "pinned-calico cert-manager-port"},
		{"1.36.2", "1.37.0", "pinned-calico cert-manager-role cert-manager-port"},
		{"1.36.3", "1.36.3", ""},
		{"1.36.3", "1.37.0", ""},
	} {
		var ids []string
		for _, p := range CheckUpdate(spec, c.last, c.next) {
			if p.IsNew && !slices.Contains(general, p.ID) {
				ids = append(ids, p.ID)
			}
			if p.Impact.Blocks() && !p.IsNew {
				t.Errorf("from %s to %s: %s", c.last, c.next, p)
			}
		}
		if got := strings.Join(ids, " "); got != c.want {
			t.Errorf("from %s to %s: got %q, want %q", c.last, c.next, got, c.want)
		}
	}
}

func firstBlocker(t *testing.T, clusterFields, groupFields string) SpecProblem {
	t.Helper()
	problems := CheckSpec(specWith(t, clusterFields, groupFields), Release136)
	at := slices.IndexFunc(problems, func(p SpecProblem) bool { return p.Impact.Blocks() })
	if at < 0 {
		t.Fatalf("cluster {%s}, group {%s}: no blocker", clusterFields, groupFields)
	}
	return problems[at]
}

func TestCommandsFixEveryFieldOfAProblemAtOnce(t *testing.T) {
	for _, c := range []struct{ cluster, group, want string }{
		{
			"etcdClusters: [{version: 3.4.13}, {version: 3.4.13}]", "",
			"kops edit cluster --name a '--set=spec.etcdClusters[0].version=3.5.21' '--set=spec.etcdClusters[1].version=3.5.21'",
		},
		{"", "manager: Karpenter, minSize: 0, maxSize: 0", "kops edit instancegroup nodes --name a --unset=spec.minSize --unset=spec.maxSize"},
		{"addons: [{manifest: 'file:///a'}, {manifest: 'file:///b'}]", "", "kops edit cluster --name a --unset=spec.addons"},
		{"", "kubelet: {clusterDNS: '169.254.20.10,100.64.0.10'}", "kops edit instancegroup nodes --name a --set=spec.kubelet.clusterDNS=100.64.0.10"},
		{
			"kubeDNS: {nodeLocalDNS: {enabled: true}}", "kubelet: {clusterDNS: '169.254.20.10,100.64.0.10'}",
			"kops edit instancegroup nodes --name a --set=spec.kubelet.clusterDNS=169.254.20.10",
		},
		{"masterKubelet: {clusterDNS: '10.0.0.2,10.0.0.3'}", "role: Master", "kops edit cluster --name a --set=spec.controlPlaneKubelet.clusterDNS=10.0.0.2"},
		{"addons: [{manifest: 'file:///a'}, {manifest: 's3://stays'}]", "", "kops edit cluster --name a"},
	} {
		if got := firstBlocker(t, c.cluster, c.group).EditCommand(shell.Target{Name: "a"}).String(); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

func TestMovedContainerdSettingsAreNamedWithoutTheirValues(t *testing.T) {
	for old, want := range map[string]string{
		`registry.configs."r.example.com".auth.password`: `plugins."io.containerd.cri.v1.images".registry.configs."r.example.com".auth.password`,
		"sandbox_image":                         `plugins."io.containerd.cri.v1.images".pinned_images.sandbox`,
		"containerd.snapshotter":                `plugins."io.containerd.cri.v1.images".snapshotter`,
		"containerd.runtimes.kata.runtime_type": `plugins."io.containerd.cri.v1.runtime".containerd.runtimes.kata.runtime_type`,
	} {
		p := firstBlocker(t, `containerd: {configAdditions: {'plugins."io.containerd.grpc.v1.cri".`+old+`': hunter2}}`, "")
		if !strings.HasSuffix(p.Fix, ": "+want) || strings.Contains(fmt.Sprintf("%#v", p), "hunter2") {
			t.Errorf("%s: %#v; want the key %s and no value", old, p, want)
		}
	}
}
