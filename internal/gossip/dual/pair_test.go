package dual

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/gossip/legacy"
)

func TestAWriteIsNeverAheadOfTheClock(t *testing.T) {
	for _, tc := range []struct {
		name    string
		ahead   [2]int64 // seconds, of the primary's and the secondary's records
		written [2]bool
		err     error
	}{
		{"both are older", [2]int64{-1, -100}, [2]bool{true, true}, nil},
		{"the primary was written in this second", [2]int64{0, -1}, [2]bool{}, legacy.ErrAheadOfClock},
		{"the secondary was", [2]int64{-1, 0}, [2]bool{}, legacy.ErrAheadOfClock},
		{"the secondary is too far ahead to wait for", [2]int64{-1, 100}, [2]bool{true, false}, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			running(t, func(t *testing.T, p *Pair, primary, secondary *fakes) {
				now := time.Now().Unix()
				both := []*fake{primary.last(), secondary.last()}
				for i, f := range both {
					f.hear(t, entry(apiKey, "10.0.0.9", uint64(now+tc.ahead[i])))
				}
				if err := p.Put(apiKey, "10.0.0.1"); !errors.Is(err, tc.err) {
					t.Errorf("error %v, want %v", err, tc.err)
				}
				for i, f := range both {
					want := legacy.Record{Value: "10.0.0.9", Version: uint64(now + tc.ahead[i])}
					if tc.written[i] {
						want = legacy.Record{Value: "10.0.0.1", Version: uint64(now)}
					}
					if got, _ := get(f.State(), apiKey); got != want {
						t.Errorf("overlay %d holds %+v, want %+v", i, got, want)
					}
				}
			})
		})
	}
}

func TestWriteRefusedByOneMeshReachesTheOther(t *testing.T) {
	p, primary, secondary := newPair(t)
	primary.last().refuse = legacy.ErrMaxVersion
	err := p.Put(apiKey, "10.0.0.1")
	if !errors.Is(err, legacy.ErrMaxVersion) || !strings.Contains(err.Error(), "one mesh") {
		t.Errorf("error %v, want one that names the overlay", err)
	}
	if got, _ := get(secondary.last().State(), apiKey); got.Value != "10.0.0.1" {
		t.Errorf("the other holds %+v", got)
	}
}

func TestReadsComeFromThePrimaryAndDifferencesAreReported(t *testing.T) {
	p, primary, secondary := newPair(t)
	primary.last().hear(t, entry(apiKey, "10.0.0.1", 5), entry("dns/local/A/same.test.k8s.local", "10.0.0.3", 5))
	if _, err := p.Differences(); !errors.Is(err, ErrNotSynced) || !strings.Contains(err.Error(), "two") {
		t.Errorf("compared with an overlay that has heard nobody: %v", err)
	}
	secondary.last().hear(t, entry(apiKey, "10.0.0.2", 9), entry("dns/local/A/same.test.k8s.local", "10.0.0.3", 7))
	if got, _ := get(p.Entries(), apiKey); got.Value != "10.0.0.1" {
		t.Errorf("read %+v, want the primary's", got)
	}
	got, err := p.Differences()
	if err != nil {
		t.Fatal(err)
	}
	want := []legacy.Difference{{Key: apiKey, Primary: &legacy.Record{Value: "10.0.0.1", Version: 5}, Secondary: &legacy.Record{Value: "10.0.0.2", Version: 9}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("differences (-want +got):\n%s", diff)
	}
}

func TestAPairOfOneHasNoDifferences(t *testing.T) {
	var only fakes
	p, err := New(Config{Primary: only.side("one")})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := p.Differences(); len(got) != 0 || err != nil {
		t.Errorf("differences %v, error %v", got, err)
	}
	if err := p.Put(apiKey, "10.0.0.1"); err != nil {
		t.Error(err)
	}
}

// running runs a pair in a bubble until the test function returns.
func running(t *testing.T, test func(t *testing.T, p *Pair, primary, secondary *fakes)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		p, primary, secondary := newPair(t)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- p.Run(ctx) }()
		synctest.Wait()
		test(t, p, primary, secondary)
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
}

func TestOneThatFailsIsTriedAgainWhileTheOtherGoesOn(t *testing.T) {
	running(t, func(t *testing.T, p *Pair, primary, secondary *fakes) {
		busy := errors.New("address in use")
		primary.failNext(busy, busy)
		primary.last().hear(t, entry(apiKey, "10.0.0.1", 5))
		primary.last().end <- busy
		synctest.Wait()
		status := p.Status()
		if !errors.Is(status[0].Err, busy) || status[0].Failures != 1 || status[1].Err != nil || status[0].Name != "one" {
			t.Errorf("status %+v", status)
		}
		if got, _ := get(p.Entries(), apiKey); got.Value != "10.0.0.1" {
			t.Errorf("holds %+v after the failure, want what was heard before", got)
		}
		time.Sleep(3*time.Second - time.Millisecond) // 1 s, and 2 s after the first attempt fails
		if primary.made() != 1 {
			t.Errorf("made %d times", primary.made())
		}
		synctest.Sleep(4*time.Second + time.Millisecond)
		status = p.Status()
		if primary.made() != 2 || status[0].Err != nil || status[0].Failures != 3 {
			t.Errorf("made %d times, status %+v", primary.made(), status)
		}
		if got, _ := get(p.Entries(), apiKey); got.Value != "10.0.0.1" {
			t.Errorf("holds %+v after the restart, want what was heard before", got)
		}
		primary.last().hear(t, entry(apiKey, "10.0.0.2", 6))
		if got, _ := get(p.Entries(), apiKey); got.Value != "10.0.0.2" {
			t.Errorf("holds %+v, want the newer", got)
		}
		if secondary.made() != 1 {
			t.Errorf("the other was made %d times", secondary.made())
		}
	})
}

func TestRetriesGrowRarerUpToAMinuteAndAnewAfterARunOfOne(t *testing.T) {
	running(t, func(t *testing.T, p *Pair, primary, secondary *fakes) {
		var waits []time.Duration
		failed := func() {
			start, made := time.Now(), primary.made()
			primary.last().end <- errors.New("lost")
			for primary.made() == made {
				synctest.Sleep(time.Second)
			}
			waits = append(waits, time.Since(start))
		}
		for range 8 {
			failed()
		}
		time.Sleep(maxBackoff + time.Second)
		failed()
		want := []time.Duration{1, 2, 4, 8, 16, 32, 60, 60, 1}
		for i := range want {
			want[i] *= time.Second
		}
		if diff := cmp.Diff(want, waits); diff != "" {
			t.Errorf("waits (-want +got):\n%s", diff)
		}
	})
}

func TestRestartedMeshGetsOnlyOurOwnRecords(t *testing.T) {
	const otherName = "kops-controller.internal.test.k8s.local"
	const downName = "api.test.k8s.local"
	running(t, func(t *testing.T, p *Pair, primary, secondary *fakes) {
		for _, name := range []string{apiName, otherName} {
			if err := p.Put("dns/local/A/"+name, "10.0.0.1"); err != nil {
				t.Fatal(err)
			}
		}
		future := uint64(time.Now().Add(time.Minute).Unix())
		primary.last().hear(t, entry("dns/local/A/"+otherName, "10.0.0.9", future)) // somebody else's now
		primary.last().end <- errors.New("lost")
		synctest.Wait()
		if err := p.Put("dns/local/A/"+downName, "10.0.0.2"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if n := len(primary.last().State()); n != 0 || primary.made() != 2 {
			t.Fatalf("%d records written before anybody was heard, made %d times", n, primary.made())
		}
		primary.last().hear(t)
		synctest.Wait()
		for name, want := range map[string]string{apiName: "10.0.0.1", downName: "10.0.0.2", otherName: ""} {
			if got, _ := get(primary.last().State(), "dns/local/A/"+name); got.Value != want {
				t.Errorf("%s: written %+v, want %q", name, got, want)
			}
		}
		if got, _ := get(p.Entries(), "dns/local/A/"+otherName); got.Value != "10.0.0.9" {
			t.Errorf("reads %+v, want what was heard before", got)
		}
		// Somebody wrote over it while we were away.
		primary.last().end <- errors.New("lost")
		time.Sleep(5 * time.Second)
		primary.last().hear(t, entry(apiKey, "10.0.0.8", future))
		synctest.Wait()
		if got, _ := get(p.Entries(), apiKey); got.Value != "10.0.0.8" {
			t.Errorf("reads %+v, want what was written while we were away", got)
		}
	})
}

func TestChangeInEitherMeshIsSignaled(t *testing.T) {
	running(t, func(t *testing.T, p *Pair, primary, secondary *fakes) {
		for _, f := range []*fake{primary.last(), secondary.last()} {
			changed := p.Changed()
			f.hear(t, entry(apiKey, "10.0.0.1", 5))
			select {
			case <-changed:
			case <-time.After(time.Second):
				t.Error("not told")
			}
		}
		if !p.Synced() {
			t.Error("not synced")
		}
	})
}

func TestConfigErrorsAreReportedTogether(t *testing.T) {
	one, two := fakes{errs: []error{errors.New("fault A")}}, fakes{errs: []error{errors.New("fault B")}}
	_, err := New(Config{Primary: one.side("one"), Secondary: two.side("two")})
	if err == nil || !strings.Contains(err.Error(), "one mesh: fault A") || !strings.Contains(err.Error(), "two mesh: fault B") {
		t.Errorf("error %v", err)
	}
	if _, err := New(Config{}); err == nil {
		t.Error("no overlay at all is accepted")
	}
}

func TestWithBothPortsTakenThereIsNothingToWaitFor(t *testing.T) {
	first, second := newFake(), newFake()
	p, err := New(Config{
		Primary:   MeshFactory{Name: "mesh", Make: func() (Mesh, error) { return first, nil }},
		Secondary: MeshFactory{Name: "memberlist", Make: func() (Mesh, error) { return second, nil }},
	})
	if err != nil {
		t.Fatal(err)
	}
	first.end <- fmt.Errorf("listen: %w", syscall.EADDRINUSE)
	second.end <- fmt.Errorf("listen: %w", syscall.EADDRINUSE)
	if err := p.Run(t.Context()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("Run: %v", err)
	}
}
