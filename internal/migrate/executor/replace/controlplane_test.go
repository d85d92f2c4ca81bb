package replace

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

func TestOnlyTheSpecsEtcdClustersAreWaitedFor(t *testing.T) {
	for clusters, want := range map[string][]string{
		"[{name: main}]": {"etcd-manager-main"},
		"[{name: main}, {name: events}, {name: cilium}]": {"etcd-manager-main", "etcd-manager-events", "etcd-manager-cilium"},
	} {
		w := step.Snapshot{Cluster: &observe.Cluster{Manifest: []byte("kind: Cluster\nspec:\n  etcdClusters: " + clusters + "\n")}}
		want = append([]string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}, want...)
		if got := staticPods(w); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", clusters, got, want)
		}
	}
}
