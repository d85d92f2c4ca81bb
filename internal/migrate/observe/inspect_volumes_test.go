package observe_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestAVolumeOnANodesOwnDiskIsABlocker(t *testing.T) {
	type volume = corev1.PersistentVolumeSpec
	requires := func(key, value string) *corev1.VolumeNodeAffinity {
		expression := corev1.NodeSelectorRequirement{Key: key, Operator: corev1.NodeSelectorOpIn, Values: []string{value}}
		return &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{expression}}}}}
	}
	const blocks = "MU719: PersistentVolume disk of the claim shop/db-0-data has its data on i-nodes"
	for name, tt := range map[string]struct {
		change func(*liveCluster, *volume)
		want   string
	}{
		"by hostname":       {func(_ *liveCluster, v *volume) { v.NodeAffinity = requires(corev1.LabelHostname, "ip-10-0-0-1") }, blocks},
		"by a driver's key": {func(_ *liveCluster, v *volume) { v.NodeAffinity = requires("topology.topolvm.io/node", "i-nodes") }, blocks},
		"a host's path":     {func(_ *liveCluster, v *volume) { v.HostPath = &corev1.HostPathVolumeSource{Path: "/data"} }, blocks},
		"in a zone":         {func(_ *liveCluster, v *volume) { v.NodeAffinity = requires(corev1.LabelTopologyZone, "a") }, ""},
		"on a foreign node": {func(_ *liveCluster, v *volume) { v.NodeAffinity = requires(corev1.LabelHostname, "metal") }, ""},
		"never claimed": {func(_ *liveCluster, v *volume) {
			v.NodeAffinity, v.ClaimRef = requires(corev1.LabelHostname, "i-nodes"), nil
		}, ""},
		"ephemeral": {func(l *liveCluster, v *volume) {
			v.NodeAffinity = requires(corev1.LabelHostname, "i-nodes")
			l.pods[0].Spec.Volumes[0].VolumeSource = corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}
		}, ""},
		"forbidden": {func(l *liveCluster, _ *volume) { l.denied = "persistentvolumes" }, "not checked: PersistentVolumes: "},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLiveCluster(t)
			l.nodes[1].Labels = map[string]string{corev1.LabelHostname: "ip-10-0-0-1"}
			l.pods = []corev1.Pod{kubetest.RunningPod("shop", "db-0", "i-nodes", "db", nil)}
			claim := &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "db-0-data"}
			l.pods[0].Spec.Volumes = []corev1.Volume{{Name: "data", PersistentVolumeClaim: claim}}
			v := volume{ClaimRef: &corev1.ObjectReference{Namespace: "shop", Name: claim.ClaimName}}
			tt.change(l, &v)
			l.persistentVolumes = []corev1.PersistentVolume{{Name: "disk", Spec: v}}
			l.wantReport(t, cluster.Hybrid, []string{"MU719", "not checked: PersistentVolumes"}, tt.want)
		})
	}
}
