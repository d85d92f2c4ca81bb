package node

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// The daemon can be killed at any moment, so the block must always be good enough for a node without it.
func TestAnAdoptedAddressThatIsDownStaysInTheBlockBehindTheOthers(t *testing.T) {
	const name = "api.internal"
	a, b, learned := netip.MustParseAddrPort("10.0.0.1:443"), netip.MustParseAddrPort("10.0.0.2:443"), netip.MustParseAddrPort("10.0.0.3:443")
	n, err := New(newAwaiting(t).load(), Options{Binary: "muster-agent"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.cache.adopt(name, []netip.AddrPort{a, b}); err != nil {
		t.Fatal(err)
	}
	n.view.SetAddresses(name, endpoint.Boot, []netip.AddrPort{a, b, learned})
	close(n.adopted)
	close(n.settled)
	block := &hostsBlock{view: n.view, cache: n.cache, adopted: n.adopted, settled: n.settled, last: make(map[string][]hosts.Entry),
		services: []hostsService{{service: name, names: []string{"api.internal.home.example"}, adopts: true}}}

	for _, want := range [][]netip.AddrPort{{a, b}, {b, a}} {
		n.view.RecordHealth(name, map[netip.AddrPort]health.Result{want[0]: {Health: endpoint.Up}, want[1]: {Health: endpoint.Down}, learned: {Health: endpoint.Down}})
		got, _ := block.desiredEntries()
		if !slices.EqualFunc(got, want, func(e hosts.Entry, w netip.AddrPort) bool { return e.Addr == w.Addr() }) {
			t.Errorf("with only %v up, the block has %v, want %v", want[0], got, want)
		}
	}
}
