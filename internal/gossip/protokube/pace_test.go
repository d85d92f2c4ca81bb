package protokube

import (
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestNodesThatHearNothingOfOneAnotherWriteOnceASecondInAll(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var seeds []netip.AddrPort
		for _, n := range rapid.SliceOfNDistinct(rapid.IntRange(1, 250), 1, maxSlots, rapid.ID).Draw(t, "nodes") {
			seeds = append(seeds, netip.AddrPortFrom(address(n), 0))
		}
		const seconds = 60
		written := make(map[int64]bool)
		for _, own := range seeds {
			var p writePacer
			p.assignSlot(own.Addr(), rapid.Permutation(seeds).Draw(t, "its seeds"))
			for now := time.Unix(1000, rapid.Int64Range(0, int64(tickInterval)).Draw(t, "phase")); now.Unix() < 1000+seconds; now = now.Add(tickInterval) {
				if !p.tryAcquire(now) {
					continue
				}
				if written[now.Unix()] {
					t.Fatalf("%s makes another write in second %d", own.Addr(), now.Unix())
				}
				written[now.Unix()] = true
			}
		}
		if len(written) != seconds {
			t.Fatalf("%d of %d seconds were somebody's", len(written), seconds)
		}
	})
}
