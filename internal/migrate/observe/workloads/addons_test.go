package workloads

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestWhichWorkloadsAreDownWithTheOnlyControlPlaneNode(t *testing.T) {
	const (
		role   = "node-role.kubernetes.io/control-plane"
		pinned = "nodeSelector: {" + role + ": ''}"
		// As in kOps v1.36.2:upup/models/cloudup/resources/addons/aws-ebs-csi-driver.addons.k8s.io/k8s-1.17.yaml.template.
		affinity = "tolerations: [{operator: Exists}], affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
			"{nodeSelectorTerms: [{matchExpressions: [{key: " + role + ", operator: Exists}]}]}}}"
	)

	for name, tt := range map[string]struct {
		pod          string
		workerTaint  string
		secondMaster bool
		want         []string
	}{
		"a selector":             {pod: "{spec: {" + pinned + "}}", want: []string{"addon"}},
		"an affinity":            {pod: "{spec: {" + affinity + "}}", want: []string{"addon"}},
		"another namespace":      {pod: "{metadata: {namespace: shop}, spec: {" + pinned + "}}", want: []string{"shop/addon"}},
		"dedicated workers":      {pod: "{}", workerTaint: "dedicated", want: []string{"addon"}},
		"only a toleration":      {pod: "{spec: {tolerations: [{operator: Exists}]}}"},
		"a cordoned worker":      {pod: "{}", workerTaint: corev1.TaintNodeUnschedulable},
		"a Job":                  {pod: "{spec: {restartPolicy: Never, " + pinned + "}}"},
		"dns-controller":         {pod: "{metadata: {labels: {k8s-app: dns-controller}}, spec: {" + pinned + "}}"},
		"a larger control plane": {pod: "{spec: {" + pinned + "}}", secondMaster: true},
	} {
		master, worker := kubetest.ReadyNode("master", "a"), kubetest.ReadyNode("worker", "a")
		master.Labels = map[string]string{role: ""}
		if tt.workerTaint != "" {
			worker.Spec.Taints = []corev1.Taint{{Key: tt.workerTaint, Effect: corev1.TaintEffectNoSchedule}}
		}

		groups := map[string]cluster.Group{"master": {Role: cluster.RoleControlPlane}, "worker": {Role: cluster.RoleNode}}
		if tt.secondMaster {
			groups["worker"] = groups["master"]
		}

		p := kubetest.RunningPod("kube-system", "addon-1", "master", "addon", nil)
		if err := yaml.Unmarshal([]byte(tt.pod), &p); err != nil {
			t.Fatal(err)
		}

		x := newAddonIndex(nodesByInstance{"master": {&master}, "worker": {&worker}}, groups)
		x.recordPod(&p)
		if got := x.names(); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
