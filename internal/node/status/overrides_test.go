package status

import (
	"net/netip"
	"testing"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
)

func TestALineWithAKnownServerIsStaleOnlyWhileThatIsDown(t *testing.T) {
	server := netip.MustParseAddrPort("10.0.0.3:443")
	for health, want := range map[endpoint.Health]int{endpoint.Up: 0, endpoint.Unknown: 0, endpoint.Down: 1} {
		r := Report{Services: []ServiceView{
			{Name: "api", Known: Servers([]endpoint.Endpoint{{Addr: server, Health: health}})},
			{Name: "kops-controller", Known: Servers([]endpoint.Endpoint{{Addr: server, Health: endpoint.Up}})},
		}}
		if r.AddHostsOverrides([]hosts.Override{{Name: "api", Addr: server.Addr(), InBlock: true}}); len(r.Problems) != want {
			t.Errorf("%s: %q", health, r.Problems)
		}
	}
}
