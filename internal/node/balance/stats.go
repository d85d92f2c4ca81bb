package balance

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
)

// Stats is what a Balancer has done since it was made.
type Stats struct {
	// Servers has the backends in the order of the set, then removed servers that still have connections. A server that
	// comes back starts at zero.
	Servers []ServerStats

	Active       int    // clients joined to a server now
	Accepted     uint64 // connections from clients
	Failed       uint64 // clients for whom no server was found
	DialFailures uint64 // dials that failed or were overtaken after hanging
}

// ServerStats is one server's part of Stats.
type ServerStats struct {
	Addr         netip.AddrPort
	Active       int    // connections now
	Total        uint64 // connections ever
	DialFailures uint64
	// BytesIn and BytesOut are counted as they are passed on.
	BytesIn, BytesOut uint64
}

// Stats returns the balancer's counts of connections, dial failures and bytes, in total and for each server.
func (b *Balancer) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := Stats{
		Accepted:     b.accepted.Load(),
		Failed:       b.failed.Load(),
		DialFailures: b.failures,
	}
	for _, s := range b.servers {
		out.Active += len(s.links)
		out.Servers = append(out.Servers, ServerStats{
			Addr:         s.addr,
			Active:       len(s.links),
			Total:        s.total,
			DialFailures: s.failures,
			BytesIn:      s.bytesIn.Load(),
			BytesOut:     s.bytesOut.Load(),
		})
	}
	place := make(map[netip.AddrPort]int)
	for i, addr := range b.set.Addrs() {
		place[addr] = i
	}
	slices.SortFunc(out.Servers, func(x, y ServerStats) int {
		px, xInSet := place[x.Addr]
		py, yInSet := place[y.Addr]
		return cmp.Or(lists.TrueFirst(xInSet, yInSet), cmp.Compare(px, py), x.Addr.Compare(y.Addr))
	})
	return out
}
