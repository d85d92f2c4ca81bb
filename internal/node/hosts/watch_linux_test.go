package hosts

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// keeping runs a Keeper of one address on a hosts file, until the test ends.
func keeping(t *testing.T, cfg Config) *Keeper {
	t.Helper()
	cfg.Watch = true
	var w wanted
	w.set(Entry{Addr: netip.MustParseAddr("10.0.0.1"), Names: []string{"api.internal.t"}})
	k := NewKeeper(cfg, w.get)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := k.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		stop()
		running.Wait()
	})
	return k
}

// awaitBlock returns how long it takes until the file has the address, at most limit.
func awaitBlock(t *testing.T, cfg Config, limit time.Duration) time.Duration {
	t.Helper()
	began := time.Now()
	for !strings.Contains(content(t, cfg), "10.0.0.1\tapi.internal.t\n") {
		if time.Since(began) > limit {
			t.Fatalf("no address after %v", limit)
		}
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(began)
}

func TestAFileThatIsReplacedHasTheBlockAgainAtOnce(t *testing.T) {
	cfg := newHosts(t, "127.0.0.1 localhost\n")
	keeping(t, cfg)
	awaitBlock(t, cfg, 5*time.Second)
	for i := range 5 {
		text := fmt.Sprintf("127.0.0.1 localhost\n# %d\n", i)
		if i%2 == 0 {
			setContent(t, cfg, text) // in place
		} else {
			if err := os.WriteFile(cfg.Path+".new", []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(cfg.Path+".new", cfg.Path); err != nil {
				t.Fatal(err)
			}
		}
		// Far less than the poll interval, and enough for a busy machine.
		awaitBlock(t, cfg, checkInterval/2)
		if got := content(t, cfg); !strings.HasPrefix(got, text) {
			t.Errorf("lines of others are lost:\n%s", got)
		}
		time.Sleep(touchPause + 50*time.Millisecond)
	}
}

func TestABlockListOfTenMegabytesGetsTheBlock(t *testing.T) {
	list := bytes.Repeat([]byte("0.0.0.0 ads.tracker.example\n"), 10<<20/28)
	cfg := newHosts(t, string(list))
	k := keeping(t, cfg)
	awaitBlock(t, cfg, 20*time.Second)
	if got := content(t, cfg); !strings.HasPrefix(got, string(list)) {
		t.Error("the list was changed")
	}
	for end := time.Now().Add(10 * time.Second); k.Status().State != "ok"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("state %q", k.Status().State)
		}
	}
}
