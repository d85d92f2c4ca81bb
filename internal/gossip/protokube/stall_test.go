package protokube

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

// starved is the checker of a node that hardly runs for a while. Meanwhile its checks time out, unless they are refused.
type starved struct {
	fakeChecker
	from, until time.Time
	vanished    netip.Addr // is silent afterwards, too
}

func starvedFor(d time.Duration, s servers, vanished netip.Addr) *starved {
	return &starved{fakeChecker{servers: s}, time.Now(), time.Now().Add(d), vanished}
}

func (s *starved) Results() map[netip.AddrPort]health.Result {
	first, starves := time.Now().Equal(s.from), time.Now().Before(s.until)
	if starves {
		time.Sleep(time.Second)
	}
	if first {
		return nil
	}
	results := s.fakeChecker.Results()
	for at, r := range results {
		if starves && r.Health == endpoint.Up || at.Addr() == s.vanished {
			results[at] = health.Result{Health: endpoint.Down, Silent: true}
		}
	}
	return results
}

func TestAStarvedNodeKeepsLeaversThatItCannotJudge(t *testing.T) {
	const hunger = 2 * time.Minute
	s := servers{address(1): endpoint.Up, address(2): endpoint.Down}
	for server, want := range map[netip.Addr]time.Duration{address(1): maxRetention, address(2): 0, address(3): hunger + omittedCheckDuration} {
		synctest.Test(t, func(t *testing.T) {
			d := daemon{table: newTestPublisher(t, t.TempDir(), new(fabric).join("n"), s, 9).table}
			d.newChecker = func(string) (checker, error) { return starvedFor(hunger, s, address(3)), nil }
			began := time.Now()
			d.watchOmitted(t.Context(), omittedServer{testName, netip.AddrPortFrom(server, 443)})
			if stayed := time.Since(began); (stayed - want).Abs() > 3*time.Second {
				t.Errorf("%s stayed for %v; want %v", server, stayed, want)
			}
		})
	}
}

func TestAStarvedPublisherRemovesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const all = "10.0.0.1,10.0.0.2,10.0.0.3"
		o := new(fabric).join("n1")
		if err := o.Publish(testKey.String(), all); err != nil {
			t.Fatal(err)
		}
		p := newTestPublisher(t, t.TempDir(), o, nil, 1)
		p.checker = starvedFor(time.Minute, servers{address(1): endpoint.Up, address(2): endpoint.Up}, address(3))
		begin := make(chan struct{})
		close(begin)
		var got []string
		for range 2 {
			ctx, stop := context.WithTimeout(t.Context(), 45*time.Second)
			if err := p.run(ctx, begin); err != nil {
				t.Error(err)
			}
			stop()
			got = append(got, valueOf(o))
		}
		if want := []string{all, "10.0.0.1,10.0.0.2"}; !slices.Equal(got, want) {
			t.Errorf("the record meanwhile and afterwards: %q; want %q", got, want)
		}
	})
}
