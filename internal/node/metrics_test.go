package node

import (
	"testing"
	"time"
)

func TestMetricsAreGatheredFromANodeThatHasSeenNothingYet(t *testing.T) {
	a := newAwaiting(t)
	n, err := New(a.load(), Options{Binary: "muster-agent", Version: "v1.2.3"})
	if err != nil {
		t.Fatal(err)
	}
	n.started = time.Now()
	n.seedView()
	set, _ := n.view.ServingSet("api.internal")
	if err := n.services[0].balancer.Update(set); err != nil {
		t.Fatal(err)
	}
	families, err := n.registry().Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]int)
	for _, f := range families {
		got[f.GetName()] = len(f.GetMetric())
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				// One name for a service everywhere, so that series can be joined.
				if want := n.cfg.FullName("api.internal"); l.GetName() == "service" && l.GetValue() != want {
					t.Errorf("%s has service %q, want %q", f.GetName(), l.GetValue(), want)
				}
			}
		}
	}
	for name, want := range map[string]int{
		"muster_build_info": 1, "muster_endpoints": 4, "muster_serving_endpoints": 1, "muster_problems": 1, "muster_stream_connected": 1,
		"muster_balancer_clients_reset_total": 1, "muster_balancer_connections": 2, "muster_balancer_bytes_total": 4,
	} {
		if got[name] != want {
			t.Errorf("%d series of %s, want %d", got[name], name, want)
		}
	}
}
