package legacy

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// Names of Services come and go for as long as a node lives.
func TestNamesBelowTheClustersAreBounded(t *testing.T) {
	p := Policy{Names: []string{"api.c.k8s.local"}, Domain: "c.k8s.local", Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}
	now := time.Unix(1000, 0)
	service := func(i int, gone bool) Entry {
		e := Entry{Key: fmt.Sprintf("dns/local/A/s%04d.c.k8s.local", i), Record: Record{Value: "10.0.0.1", Version: 1}}
		if gone {
			e.Record = Record{Tombstone: true, Version: 2}
		}
		return e
	}
	var all []Entry
	for i := range maxExtraNames + 10 {
		all = append(all, service(i, false))
	}
	_, good := p.Evaluate(nil, all, now)
	if len(good) != maxExtraNames {
		t.Fatalf("%d names accepted; want %d", len(good), maxExtraNames)
	}
	for i := range 5 {
		all[i] = service(i, true)
	}
	verdicts, good := p.Evaluate(good, all, now)
	if len(good) != maxExtraNames || verdicts[0].Accepted || !verdicts[maxExtraNames+4].Accepted || verdicts[maxExtraNames+5].Accepted {
		t.Errorf("%d names after five were withdrawn: the last are %v", len(good), verdicts[maxExtraNames:])
	}
	// Without a need for their room, withdrawn names stay.
	if _, kept := p.Evaluate(LastGood{{Zone, TypeA, "s0000.c.k8s.local"}: {Addrs: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}}, all[:2], now); len(kept) != 1 {
		t.Errorf("kept %v", kept)
	}
	for _, name := range []string{"x.other.k8s.local", "c.k8s.local", "a b.c.k8s.local", "-a.c.k8s.local", "A.c.k8s.local", "a..c.k8s.local", "*.c.k8s.local"} {
		if verdicts, _ := p.Evaluate(nil, []Entry{{Key: "dns/local/A/" + name, Record: Record{Value: "10.0.0.1"}}}, now); verdicts[0].Accepted {
			t.Errorf("%q is accepted", name)
		}
	}
}
