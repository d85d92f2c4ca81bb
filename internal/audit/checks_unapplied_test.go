package audit

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// withUnappliedEdits returns an inspected sample whose spec was edited, by pairs of old and new text, after its last update.
func withUnappliedEdits(t *testing.T, name string, edits ...string) Input {
	t.Helper()
	last := LastUpdate{NodeConfigs: map[string][]byte{}}
	in := edited(t, name, func(d *dump) {
		d.Spec = strings.NewReplacer(edits...).Replace(d.Spec)
		for key, text := range d.Store.Objects {
			switch path.Base(key) {
			case "nodeupconfig.yaml":
				last.NodeConfigs[path.Base(path.Dir(key))] = []byte(text)
			case "cluster-completed.spec":
				var err error
				if last.Completed, err = unapplied.ParseCompleted([]byte(text)); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
	in.Inspection.LastUpdate = last
	return in
}

// appliedKubernetes has the spec ask for Kubernetes 1.35.0, after an update with the given version.
func appliedKubernetes(version string) change {
	return func(in *Input) {
		in.Spec.KubernetesVersion = "1.35.0"
		in.Manifest.Spec, _ = cluster.ParseKopsSpec([]byte("kind: Cluster\nspec: {kubernetesVersion: 1.35.0}"))
		in.Inspection.LastUpdate.Completed, _ = unapplied.ParseCompleted([]byte("apiVersion: kops.k8s.io/v1alpha2\nspec: {kubernetesVersion: " + version + "}"))
	}
}

func pendingVersionBlocker(in Input) Finding {
	blockers := CheckUpgrade(in, cluster.None).Blockers
	if i := slices.IndexFunc(blockers, func(f Finding) bool { return f.ID == "MU704" }); i >= 0 {
		return blockers[i]
	}
	return Finding{}
}

func TestSamplesHaveNoUnappliedChanges(t *testing.T) {
	for _, name := range []string{"gossip-1.35", "gossip-1.35-no-lb", "gossip-1.35-classic-lb", "hybrid-1.36", "hybrid-1.36-empty-endpoints", "none-1.36"} {
		in := withUnappliedEdits(t, name)
		if changes, err := in.UnappliedChanges(); len(changes) > 0 || err != nil || in.Inspection.LastUpdate.Completed == nil || pendingVersionBlocker(in).ID != "" {
			t.Errorf("%s: %v, %v, %v", name, changes, err, pendingVersionBlocker(in))
		}
	}
}

func TestUnappliedChangesAreExpectedAndBlockNothing(t *testing.T) {
	got := CheckUpgrade(withUnappliedEdits(t, "gossip-1.35", "maxSize: 3", "maxSize: 5", "    dns:\n      type: Private", "    dns:\n      type: None"), cluster.None)
	want := Expectation{"Unapplied changes", "the next update also applies: instance group nodes-us-east-1a: spec.maxSize 3 -> 5"}
	if !slices.Contains(got.Expect, want) || slices.ContainsFunc(got.Blockers, func(f Finding) bool { return f.ID == "MU704" || f.ID == "MU705" }) {
		t.Errorf("%+v", got)
	}
}

func TestPendingKubernetesVersionBlocks(t *testing.T) {
	const revert = "revert it: kops edit cluster --name atlas.k8s.local --set spec.kubernetesVersion=1.34.2"
	apply := "apply it first, with kOps " + fixture.Sample(t, "gossip-1.35").KopsVersion() + ": kops reconcile cluster --name atlas.k8s.local --yes; or "
	for version, want := range map[string]string{"1.35.1": apply + revert, "1.34.3": apply + revert, "1.36.0": revert, "1.33.0": revert, "v1.34.2": ""} {
		if got := pendingVersionBlocker(withUnappliedEdits(t, "gossip-1.35", "1.34.2", version)).Next; got != want {
			t.Errorf("%s: got %q, want %q", version, got, want)
		}
	}
	if got := pendingVersionBlocker(withUnappliedEdits(t, "gossip-1.35", "1.34.2", "1.35.1", "type: Private", "type: None")).Next; got != revert {
		t.Errorf("with DNS type None in the spec, an update would start the migration: %q", got)
	}
	in := withUnappliedEdits(t, "gossip-1.35", "1.34.2", "1.35.1")
	if in.Inspection.LastUpdate.Completed.KubernetesVersion = "1.35.1"; pendingVersionBlocker(in).ID == "" {
		t.Error("a version that was applied to workers only does not block")
	}
	if r := Run(withUnappliedEdits(t, "none-1.36", "1.34.2", "1.35.1"), nil); slices.ContainsFunc(r.UnacceptedFindings(Low), func(f Finding) bool { return f.ID == "MU704" }) || !slices.Contains(ids(r), "MU705") {
		t.Errorf("a cluster that has migrated: %v", ids(r))
	}
}

func TestAPendingVersionIsNotAppliedByAKopsThatDeletesNodePools(t *testing.T) {
	const prunes = "1.36.2"
	latest := kops.MigrationRelease.LatestVersion()
	for _, tt := range []struct {
		last      string
		karpenter bool
		want      string
	}{
		{prunes, true, "would delete Karpenter's NodePools: kops-" + latest + " reconcile cluster"},
		{prunes, false, "with kOps " + prunes + ": kops reconcile cluster"}, // another patch has other add-ons
		{latest, true, "with kOps " + latest + ": kops reconcile cluster"},
		{"1.35.1", true, "with kOps 1.35.1: kops reconcile cluster"},
	} {
		in := Input{Version: tt.last, Spec: &cluster.Cluster{Name: name, Groups: []cluster.Group{{Karpenter: tt.karpenter}}}}
		if got := in.applyOrRevertAdvice("1.35.0", "1.34.2"); !strings.Contains(got, tt.want) {
			t.Errorf("%+v: the advice is %q", tt, got)
		}
	}
}

func TestControlPlaneThatWasNotRolledBlocks(t *testing.T) {
	in := withUnappliedEdits(t, "gossip-1.35")
	g := slices.IndexFunc(in.Cloud.Groups, func(g cloud.Group) bool { return g.Role == cluster.RoleControlPlane })
	old := &in.Cloud.Groups[g].Instances[0]
	old.Generation = cloud.GenerationOld
	if got := strings.Join(CheckUpgrade(in, cluster.None).NotChecked, "\n"); !strings.Contains(got, "Kubernetes version of control-plane instance "+old.ID) {
		t.Errorf("without the API, not checked: %q", got)
	}
	for kubelet, blocks := range map[string]bool{"v1.33.5": true, "v1.34.1": true, "v1.34.2": false, "v1.34.10": false} {
		in.Inspection.LastUpdate.Kubelets = map[string]string{old.ID: kubelet}
		if f := pendingVersionBlocker(in); strings.Contains(f.Next, "kops rolling-update cluster --name atlas.k8s.local") != blocks {
			t.Errorf("kubelet %s: %+v", kubelet, f)
		}
	}
}
