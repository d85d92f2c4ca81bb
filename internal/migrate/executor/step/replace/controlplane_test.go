package replace

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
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

func TestAnEmptyListenerIsLeftOverOnlyIfNoWorkerNeedsIt(t *testing.T) {
	gossip, addresses := &cloud.BootConfig{ConfigBase: "s3://kops-state"}, &cloud.BootConfig{Servers: []string{"https://172.20.0.250:3988/"}}
	empty := cloud.Listener{Port: 3988, Targets: []cloud.Target{}}
	for name, tt := range map[string]struct {
		listener cloud.Listener
		template *cloud.BootConfig
		worker   cloud.Generation
		want     bool
	}{
		"after a rollback":              {empty, gossip, cloud.GenerationNew, true},
		"a migrated worker is left":     {empty, gossip, cloud.GenerationOld, false},
		"new workers need it":           {empty, addresses, cloud.GenerationNew, false},
		"the template is unknown":       {empty, nil, cloud.GenerationNew, false},
		"its targets could not be read": {cloud.Listener{Port: 3988}, gossip, cloud.GenerationNew, false},
		"it is the API's":               {cloud.Listener{Port: 443, Targets: []cloud.Target{}}, gossip, cloud.GenerationNew, false},
	} {
		workers := cloud.Group{Role: cluster.RoleNode, Template: cloud.Template{Boot: tt.template}, Instances: []cloud.Instance{{Generation: tt.worker}}}
		w := step.Snapshot{Cluster: &observe.Cluster{Cloud: &cloud.Observation{Cloud: cluster.AWS, Groups: []cloud.Group{workers}}}}
		if got := isLeftOver(w, cloud.LoadBalancer{}, tt.listener); got != tt.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
