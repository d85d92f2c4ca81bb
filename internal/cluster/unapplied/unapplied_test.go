package unapplied

import (
	"fmt"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

func texts(changes []Change) (all []string) {
	for _, c := range changes {
		all = append(all, c.String())
	}
	return all
}

func TestSpecIsComparedWithCompletedSpec(t *testing.T) {
	for _, tt := range []struct {
		name, spec, completed string
		want                  []string
	}{
		{"defaults", `kubelet: {anonymousAuth: false}`, `kubelet: {anonymousAuth: false, logLevel: 2}, containerd: {version: 2.2.4}`, nil},
		{"canonical forms", `kubernetesVersion: v1.34.2, a: 60s, b: 1000m, c: 1024Mi, d: yes`, `kubernetesVersion: 1.34.2, a: 1m0s, b: "1", c: 1Gi, d: true`, nil},
		{"omitted zero values", `a: false, b: 0, c: "", d: [], e: {}`, `z: 1`, nil},
		{"dropped fields", `masterInternalName: x, topology: {masters: private}, etcdClusters: [{name: main, enableEtcdTLS: true}]`, `etcdClusters: [{name: main}]`, nil},
		{"the migration's edits", `topology: {dns: {type: None}}, api: {loadBalancer: {class: Network}}, hooks: [{name: muster-agent}]`,
			`topology: {dns: {type: Private}}, api: {loadBalancer: {class: Classic}}`, nil},
		{"reordered items", `subnets: [{name: b}, {name: a}]`, `subnets: [{name: a, cidr: 10.0.0.0/24}, {name: b}]`, nil},
		{"version", `kubernetesVersion: 1.35.1, a: {version: "1.10"}`, `kubernetesVersion: 1.34.2, a: {version: "1.1"}`,
			[]string{"spec.kubernetesVersion 1.34.2 -> 1.35.1", "spec.a.version 1.1 -> 1.10"}},
		{"new field", `kubelet: {maxPods: 50}, kubeProxy: {enabled: false}`, `kubeProxy: {enabled: true}`,
			[]string{"spec.kubelet.maxPods unset -> 50", "spec.kubeProxy.enabled true -> false"}},
		{"empty choice", `networking: {calico: {}}`, `networking: {cilium: {version: v1}}`, []string{"spec.networking.calico added"}},
		{"lists", `sshAccess: [10.0.0.0/8], hooks: [{name: a}]`, `sshAccess: [0.0.0.0/0], hooks: [{name: b}]`,
			[]string{"spec.sshAccess changed", "spec.hooks[a] added", "spec.hooks[b] removed"}},
		{"removed fields", `cloudLabels: {a: b}`, `cloudLabels: {a: b, c: d}, certManager: {enabled: true}, kubelet: {maxPods: 5, logLevel: 2}`,
			[]string{"spec.cloudLabels.c removed", "spec.certManager removed", "spec.kubelet.maxPods removed"}},
		{"secrets", `gossipConfig: {secret: new}, fileAssets: [{name: a, content: new}], a: {env: {DB_TYPE: new}, image: "u:p@host/x"}`,
			`gossipConfig: {secret: old}, fileAssets: [{name: a, content: old}]`,
			[]string{"spec.gossipConfig.secret changed", "spec.fileAssets[a].content changed", "spec.a.env.DB_TYPE added", "spec.a.image added"}},
	} {
		completed, err := ParseCompleted(fmt.Appendf(nil, "apiVersion: kops.k8s.io/v1alpha2\nspec: {%s}", tt.completed))
		if err != nil {
			t.Fatal(err)
		}
		changes, err := completed.Compare(parseObject([]byte("{" + tt.spec + "}")))
		if got := texts(changes); err != nil || !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, %v; want %q", tt.name, got, err, tt.want)
		}
	}
}

func TestAnotherAPIVersionIsComparedByKubernetesVersionOnly(t *testing.T) {
	completed, err := ParseCompleted([]byte("apiVersion: kops.k8s.io/v1alpha3\nspec: {kubernetesVersion: 1.34.2, cloudProvider: {aws: {}}}"))
	if err != nil {
		t.Fatal(err)
	}
	changes, err := completed.Compare(parseObject([]byte("{kubernetesVersion: 1.35.0, cloudProvider: aws}")))
	if got := texts(changes); err == nil || !slices.Equal(got, []string{"spec.kubernetesVersion 1.34.2 -> 1.35.0"}) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestGroupsAreComparedWithWhatWasBuilt(t *testing.T) {
	group := func(name, spec string) kops.InstanceGroup {
		return kops.InstanceGroup{Name: name, Spec: parseObject([]byte(spec))}
	}
	built := func(name string) cloud.Group {
		return cloud.Group{Name: name, ID: name, Min: 3, Max: 3, Template: cloud.Template{MachineType: "m5.large", Image: "ami-1"}}
	}
	config := []byte("KubeletConfig: {maxPods: 50, nodeLabels: {team: a}, taints: [a=b:NoSchedule]}")
	got := texts(CompareGroups([]kops.InstanceGroup{
		group("same", `{machineType: "m5.large,m5.xlarge", image: owner/name, minSize: 3, kubelet: {maxPods: 50}, nodeLabels: {team: a}, taints: [a=b:NoSchedule]}`),
		group("edited", `{machineType: m5.4xlarge, image: ami-2, minSize: 3, maxSize: 5, nodeLabels: {team: b}, taints: [c=d:NoSchedule]}`),
		group("karpenter", `{manager: Karpenter, maxSize: 9}`),
		group("bastions", `{role: Bastion}`),
		group("new", `{role: Node}`),
	}, map[string][]byte{"same": config, "edited": config, "karpenter": config, "deleted": config, "deleted-by-kops": config},
		&cloud.Observation{Cloud: cluster.AWS, Groups: []cloud.Group{built("same"), built("edited"), built("bastions"), built("deleted"), built("foreign")}}))
	want := []string{
		"instance group edited: spec.image ami-1 -> ami-2", "instance group edited: spec.machineType m5.large -> m5.4xlarge",
		"instance group edited: spec.maxSize 3 -> 5", "instance group edited: spec.nodeLabels.team changed", "instance group edited: spec.taints changed",
		"instance group new added", "instance group deleted removed",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}
