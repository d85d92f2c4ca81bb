package protokube

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
)

// bootReal runs a daemon in real time, as its flags have it.
func bootReal(t *testing.T, m testNode, o Mesh, flags ...string) *daemon {
	t.Helper()
	args := append([]string{"--cloud=metal", "--node-name=n1", "--cluster=t.k8s.local", "--seeds=10.9.9.9", "--networks=10.0.0.0/8",
		"--hosts-file=" + m.hosts(), "--state-dir=" + m.dir}, flags...)
	cfg, err := parseArgs(t.Context(), args, nil)
	if err != nil {
		t.Fatal(err)
	}
	d, err := newDaemon(cfg, func(MeshConfig) (Mesh, error) { return o, nil }, func(string) {}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- d.run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Errorf("the daemon ended with %v", err)
		}
	})
	return d
}

// await waits until ok, for as long as a loaded machine may need.
func await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not within 30 s", what)
		}
	}
}

func TestATakenStatusPortCostsTheNodeNothingElse(t *testing.T) {
	other, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	var f fabric
	m := newTestNode(t)
	if err := f.join("writer").Publish(testKey.String(), "10.0.0.1"); err != nil {
		t.Fatal(err)
	}
	d := bootReal(t, m, f.join("n1"), "--status="+other.Addr().String())
	await(t, "the block, while another program has the port", func() bool { return len(m.lookup(t, testName)) == 1 })
	problem := func() bool {
		return strings.Contains(strings.Join(d.report().Problems, "\n"), "cannot serve the status endpoint: ")
	}
	await(t, "a problem in the report", problem)
	other.Close()
	await(t, "the status, once the port is free", func() bool {
		_, err := status.FetchReport(t.Context(), config.Status{Listen: config.AddrPort{AddrPort: netip.MustParseAddrPort(other.Addr().String())}})
		return err == nil
	})
	if problem() {
		t.Errorf("still a problem: %q", d.report().Problems)
	}
}

// Without the watch a change is noticed within five seconds, at the next poll.
func TestTheHostsFileIsWatched(t *testing.T) {
	var f fabric
	m := newTestNode(t)
	if err := f.join("writer").Publish(testKey.String(), "10.0.0.1"); err != nil {
		t.Fatal(err)
	}
	d := bootReal(t, m, f.join("n1"), "--status=off")
	repaired := func() bool { return len(m.lookup(t, testName)) == 1 }
	await(t, "the block", repaired)
	// Polls are five seconds apart, and so would be the repairs; the rest is for a loaded machine.
	const repairs = 5
	began := time.Now()
	for i := range repairs {
		if err := os.WriteFile(m.hosts(), []byte("127.0.0.1\tlocalhost\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		await(t, "the block after another program wrote the file", func() bool { return repaired() && d.report().Repairs > i })
	}
	if took := time.Since(began); took > (repairs-1)*5*time.Second-time.Second {
		t.Errorf("%d repairs took %v", repairs, took)
	}
}
