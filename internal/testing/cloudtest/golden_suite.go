package cloudtest

import (
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Recognise checks that a provider recognises a cluster as kOps rendered it: who the control plane is, which groups there
// are and what they are for, both ports of the load balancer, and the roles that are bound. It returns the observation.
func (g Golden) Recognise(t *testing.T, connect func(t testing.TB, url string) cloud.Provider) *cloud.Observation {
	t.Helper()
	srv := httptest.NewServer(g.Build(t, fixture.KopsSource(t, "1.36").Version))
	defer srv.Close()
	p := connect(t, srv.URL)
	seeds, err := p.Seeds(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	o, err := p.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	type group struct {
		Role  cluster.Role
		Nodes int
	}
	want, got := map[string]group{}, map[string]group{}
	for _, s := range g.Spec.Groups {
		want[s.Name] = group{s.Role, s.Size()}
	}
	controlPlane := []netip.Addr{}
	for _, s := range o.Groups {
		got[s.Name] = group{s.Role, len(s.Living())}
		for _, in := range s.Instances {
			if want[s.Name].Role == cluster.RoleControlPlane {
				controlPlane = append(controlPlane, in.Addr)
			}
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("groups (-as the manifest has them +as observed):\n%s", diff)
	}
	if diff := cmp.Diff(controlPlane, seeds, Addrs); diff != "" {
		t.Errorf("seeds (-control plane +got):\n%s", diff)
	}
	ports := map[int]bool{}
	for _, lb := range o.LoadBalancers {
		for _, l := range lb.Listeners {
			ports[l.Port] = ports[l.Port] || len(l.Targets) > 0
		}
	}
	if !ports[443] || !ports[3988] {
		t.Errorf("ports with targets at the load balancers: %v, want 443 and 3988", ports)
	}
	if want := len(g.all("google_project_iam_binding")) + len(g.all("azurerm_role_assignment")); want > 0 {
		var bindings []string
		for _, r := range o.Roles {
			bindings = append(bindings, r.Bindings...)
		}
		if len(bindings) != want {
			t.Errorf("roles that are bound: %q, want %d", bindings, want)
		}
	}
	return o
}
