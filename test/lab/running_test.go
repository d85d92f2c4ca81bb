package lab

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// run runs a lab during a test. It sets the programs, the cluster and the directory in the configuration.
func run(t *testing.T, spec string, cfg lab.Config, use func(context.Context, *lab.Lab) error) {
	t.Helper()
	var err error
	if cfg.Binaries, err = lab.BinariesIn(bin(t)); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(spec)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Cluster, err = cluster.Parse(spec, data); err != nil {
		t.Fatal(err)
	}
	// Not t.TempDir: its paths are too long for Unix sockets.
	if cfg.Dir, err = os.MkdirTemp("", "muster-test-"); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if t.Failed() {
			t.Logf("logs kept in %s", cfg.Dir)
			return
		}
		os.RemoveAll(cfg.Dir)
	}()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := lab.Run(ctx, cfg, use); err != nil {
		t.Error(err)
	}
}

// pollUntil checks every 50 ms until the result is true, and returns how long it took.
func pollUntil(ctx context.Context, limit time.Duration, check func() (bool, error)) (time.Duration, error) {
	began := time.Now()
	var last error
	for time.Since(began) < limit {
		ok, err := check()
		if ok {
			return time.Since(began), nil
		}
		last = err
		select {
		case <-ctx.Done():
			return time.Since(began), ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return time.Since(began), fmt.Errorf("not within %v: %w", limit, last)
}

// serves reports whether a worker's daemon serves an API address.
func serves(r status.Report, addr netip.AddrPort) bool {
	for _, e := range r.Services[0].Serving {
		if e.Addr == addr {
			return true
		}
	}
	return false
}

func failures(t *testing.T, l *lab.Lab) (all []probe.Sample) {
	t.Helper()
	for _, w := range l.Layout().Workers() {
		o, err := l.Observe(w.Name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, o.Failures...)
	}
	return all
}

func consecutive(l *lab.Lab, worker string, n int) func() (bool, error) {
	return func() (bool, error) {
		o, err := l.Observe(worker)
		if err != nil {
			return false, err
		}
		return o.Streak[probe.ByName] >= n, fmt.Errorf("%s: %d probes in a row", worker, o.Streak[probe.ByName])
	}
}
