package audit

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
)

func legacyKarpenterGroup(in *Input) {
	in.Spec.Groups = append(in.Spec.Groups, cluster.Group{Name: "burst", Role: cluster.RoleNode, Karpenter: true})
	in.Inspection.Karpenter.Legacy = []string{"burst"}
}

func instanceWithoutGroup(in *Input) {
	in.Cloud.Groups = append(in.Cloud.Groups, cloud.Group{Name: "(no group)", Instances: []cloud.Instance{{ID: "i-vpn", State: "running"}}})
}

func withManifest(t *testing.T, in *Input, clusterSpec, groupSpec string) {
	t.Helper()
	var err error
	in.Manifest.Spec, err = cluster.ParseKopsSpec([]byte("apiVersion: kops.k8s.io/v1alpha2\nkind: Cluster\nspec: {" + clusterSpec +
		"}\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: burst}\nspec: {" + groupSpec + "}\n"))
	if err != nil {
		t.Fatal(err)
	}
}

// wantOnly fails unless a check finds exactly one thing, whose description contains want, or nothing if that is empty.
func wantOnly(t *testing.T, check func(Input, *Report), in Input, want string) {
	t.Helper()
	var r Report
	check(in, &r)
	if want == "" && len(r.Findings) > 0 || want != "" && (len(r.Findings) != 1 || !strings.Contains(r.Findings[0].Observed, want)) {
		t.Errorf("findings %+v, want %q", r.Findings, want)
	}
}

func TestInstancesThatNothingWouldReplaceAreBlockers(t *testing.T) {
	add := func(i cloud.Instance) change {
		return func(in *Input) { in.Cloud.Groups[1].Instances = append(in.Cloud.Groups[1].Instances, i) }
	}
	for name, c := range map[string]struct {
		change change
		want   string
	}{
		"detached by a surge":          {add(cloud.Instance{ID: "i-9", Detached: true}), ""},
		"launched by hand":             {instanceWithoutGroup, "no Auto Scaling group launches 1 instance of the cluster (i-vpn)"},
		"a Cluster API machine":        {add(cloud.Instance{ID: "i-9", Detached: true, Manager: "Cluster API"}), "Cluster API launched 1 instance"},
		"the operator's own Karpenter": {add(cloud.Instance{ID: "i-9", Detached: true, Manager: cloud.ManagerKarpenter}), "outside any instance group"},
		"an unknown manager":           {func(in *Input) { withManifest(t, in, "", "manager: Ocean") }, `spec.manager "Ocean"`},
		"the default manager":          {func(in *Input) { withManifest(t, in, "", "manager: CloudGroup") }, ""},
		"Spotinst":                     {func(in *Input) { withManifest(t, in, "cloudConfig: {spotinstProduct: Linux/UNIX}", "") }, "configures Spotinst"},
		"groups that were not listed":  {both(instanceWithoutGroup, func(in *Input) { in.Cloud.Gaps = []cloud.Gap{{What: cloud.GapScalingGroups, Why: "denied"}} }), ""},
	} {
		t.Run(name, func(t *testing.T) {
			in := healthy()
			both(gossiping, c.change)(&in)
			wantOnly(t, checkOtherManagers, in, c.want)
		})
	}
}

func TestKarpenterObjectsThatCannotBeMigratedAreBlockers(t *testing.T) {
	const script = "#!/bin/bash\nNODEUP_URL_AMD64=a\necho \"== nodeup node config done ==\"\n"
	userData := func(text string) func(*Karpenter) {
		return func(k *Karpenter) { k.Objects.Classes[0].Spec.UserData = text }
	}
	outdated := userData(strings.Replace(script, "=a", "=b", 1))
	for title, c := range map[string]struct {
		change func(*Karpenter)
		want   string
	}{
		"as kOps documents it": {func(*Karpenter) {}, ""},
		"with commands around": {userData("--part\n" + script + "echo more\n"), ""},
		"not read":             {func(k *Karpenter) { k.Objects = nil }, ""},
		"an outdated script":   {outdated, "differs from the one in the state store"},
		"an interrupted run": {func(k *Karpenter) {
			outdated(k)
			k.Objects.Pools[0].Annotations = map[string]string{karpenter.PausedAnnotation: "true"}
		}, ""},
		"another script":      {userData("#!/bin/bash\ncurl example.net | sh\n"), "does not contain kOps's nodeup script"},
		"no EC2NodeClass":     {func(k *Karpenter) { k.Objects.Classes = nil }, "no EC2NodeClass"},
		"no cluster tag":      {func(k *Karpenter) { delete(k.Objects.Classes[0].Spec.Tags, karpenter.ClusterTag) }, "does not tag its instances"},
		"the group's name":    {func(k *Karpenter) { k.Objects.Pools[0].Name = "burst" }, "would overwrite your NodePool burst"},
		"another API version": {func(k *Karpenter) { k.Objects, k.NotServed = nil, true }, "does not serve karpenter.sh/v1"},
		"kOps before 1.34":    {func(k *Karpenter) { k.Legacy = []string{"burst"} }, "kOps before 1.34"},
	} {
		t.Run(title, func(t *testing.T) {
			in := healthy()
			gossiping(&in)
			withManifest(t, &in, "karpenter: {enabled: true}", "manager: Karpenter")
			in.Spec.Groups = append(in.Spec.Groups, cluster.Group{Name: "burst", Role: cluster.RoleNode, Karpenter: true})
			class, pool := karpenter.NodeClass{}, karpenter.NodePool{}
			class.Name, class.Spec.UserData, class.Spec.Tags = "own", script, map[string]string{karpenter.ClusterTag: name, karpenter.GroupTag: "burst"}
			pool.Name, pool.Spec.Template.Spec = "own", map[string]json.RawMessage{"nodeClassRef": []byte(`{"name": "own"}`)}
			in.Inspection.Karpenter = Karpenter{
				Scripts: map[string]string{"burst": script}, Objects: &karpenter.Objects{Classes: []karpenter.NodeClass{class}, Pools: []karpenter.NodePool{pool}},
			}
			c.change(&in.Inspection.Karpenter)
			wantOnly(t, checkKarpenterGroups, in, c.want)
		})
	}
}
