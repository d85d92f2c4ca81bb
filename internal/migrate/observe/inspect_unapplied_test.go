package observe

import (
	"context"
	"encoding/json"
	"maps"
	"net/url"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
)

// controlPlaneNodes is an API with a control-plane node of the cluster, and one that is no instance of it.
type controlPlaneNodes struct{ API }

func (controlPlaneNodes) Get(_ context.Context, _ string, _ url.Values, _ int64, answer any) error {
	return json.Unmarshal([]byte(`{"items": [
		{"spec": {"providerID": "aws:///us-east-1a/i-other"}, "status": {"nodeInfo": {"kubeletVersion": "v1.20.0"}}},
		{"spec": {"providerID": "aws:///us-east-1a/i-1"}, "status": {"nodeInfo": {"kubeletVersion": "v1.34.2"}}}]}`), answer)
}

func TestLastUpdateHasTheCompletedSpecAndTheControlPlanesKubelets(t *testing.T) {
	c := &Cluster{
		Version: "1.35.1",
		Spec:    &cluster.Cluster{Name: "a.k8s.local", Groups: []cluster.Group{{Role: cluster.RoleControlPlane}}},
		Cloud:   &cloud.Observation{Groups: []cloud.Group{{Role: cluster.RoleControlPlane, Instances: []cloud.Instance{{ID: "i-1", State: "running"}}}}},
	}
	from := Sources{Store: new(mem.Store), API: controlPlaneNodes{}}
	if c.inspectLastUpdate(t.Context(), from); len(c.Inspection.Gaps) != 1 {
		t.Errorf("without a completed spec, gaps: %v", c.Inspection.Gaps)
	}
	if _, err := from.Store.Put(t.Context(), "a.k8s.local/cluster-completed.spec", []byte("spec: {kubernetesVersion: 1.35.0}"), store.Any); err != nil {
		t.Fatal(err)
	}
	c.inspectLastUpdate(t.Context(), from)
	if last := c.Inspection.LastUpdate; last.Completed == nil || last.Completed.KubernetesVersion != "1.35.0" || !maps.Equal(last.Kubelets, map[string]string{"i-1": "v1.34.2"}) {
		t.Errorf("%+v", last)
	}
}
