//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package hosts

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAKeeperOutlivesItsStateDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := newHosts(t, foreign)
		var w wanted
		w.set()
		k := NewKeeper(cfg, w.get)
		change := func(when, addr, state string) {
			t.Helper()
			w.set(Entry{Addr: netip.MustParseAddr(addr), Names: []string{"api.example"}})
			synctest.Wait()
			content, err := os.ReadFile(cfg.Path)
			if got := Lookup(content, "api.example"); err != nil || len(got) != 1 || got[0].String() != addr || !strings.Contains(k.Status().State, state) {
				t.Errorf("%s: the file has %v, %v, and the state is %q; want %s and %q", when, got, err, k.Status().State, addr, state)
			}
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(errors.Join(os.RemoveAll(cfg.StateDir), os.WriteFile(cfg.StateDir, nil, 0o600)))
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { k.Run(ctx) })
		defer running.Wait()
		defer stop()
		change("where no lock can be made", "10.0.0.1", "not a directory")
		change("and the address changes", "10.0.0.2", "not a directory")

		must(os.Remove(cfg.StateDir))
		time.Sleep(checkInterval + lockPoll)
		change("once one can", "10.0.0.3", "ok")

		must(os.RemoveAll(cfg.StateDir))
		time.Sleep(checkInterval + lockPoll)
		change("after somebody removed the directory", "10.0.0.4", "ok")
		if _, err := tryOpen(cfg); !errors.Is(err, ErrLocked) {
			t.Errorf("a second writer gets %v; want ErrLocked", err)
		}
	})
}
