package runner

import (
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// What kOps does not take for the API's may fail without anything being wrong with the cluster.
func TestALoadBalancerAsideIsNotProbed(t *testing.T) {
	api, own := netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.10")
	targets := balancerTargets(&cloud.Observation{LoadBalancers: []cloud.LoadBalancer{
		{Name: "own", Class: "network", Unmanaged: true, Addresses: []netip.Addr{own}}, {Name: "api", Class: "network", Addresses: []netip.Addr{api}},
	}})
	if len(targets) != 1 || targets[0].Addr.Addr() != api {
		t.Errorf("targets %+v; want %s alone", targets, api)
	}
}

func TestAGroupWithoutWorkersIsNotWaitedFor(t *testing.T) {
	r := &Runner{request: Request{Options: Options{ProbeImage: "muster"}}, stored: &observe.Cluster{Spec: &cluster.Cluster{Name: "atlas.k8s.local", Groups: []cluster.Group{
		{Name: "batch", Role: cluster.RoleNode}, {Name: "web", Role: cluster.RoleNode},
	}}}}
	all, missing := r.workerProbeSources(&rest.Config{Host: "https://127.0.0.1"}, &cloud.Observation{Groups: []cloud.Group{
		{Name: "batch", Instances: []cloud.Instance{{ID: "i-1", State: "warmed:stopped"}}},
		{Name: "web", Instances: []cloud.Instance{{ID: "i-2", State: "running"}}},
	}})
	if len(all) != 1 || all[0].Name() != "workers of web" || len(missing) != 1 || missing[0].ProbeSource != "workers of batch" {
		t.Errorf("measures from %v and not from %v; want the workers of web, and not those of batch", all, missing)
	}
}

func TestAvailabilityThatCannotBeMeasuredIsWarnedOf(t *testing.T) {
	var warnings notes
	r := &Runner{api: kube.Config{Kubeconfig: filepath.Join(t.TempDir(), "missing")}, reporter: &warnings}
	all, missing := r.probeSources(t.Context(), &cloud.Observation{})
	if len(all) > 0 || len(missing) == 0 || !strings.Contains(warnings.String(), "API availability is not measured") {
		t.Errorf("measures from %v and not from %v, and warns %q", all, missing, &warnings)
	}
}
