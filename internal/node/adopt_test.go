package node

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/hosts"
)

const kopsBlock = `127.0.0.1	localhost
203.0.113.9	api.internal.home.example

# Begin host entries managed by kops - do not edit
192.0.2.7	api.internal.home.example kops-controller.internal.home.example
192.0.2.8	api.internal.home.example kops-controller.internal.home.example
127.0.0.1	api.internal.home.example
192.0.2.9	www.home.example
# End host entries managed by kops
`

func TestOnlyTheBlockIsAdoptedAndNothingOfTheMachineItself(t *testing.T) {
	got := adoptableAddrs([]byte(kopsBlock), "API.internal.home.example", 443)
	want := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.7:443"), netip.MustParseAddrPort("192.0.2.8:443")}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if half := adoptableAddrs([]byte(strings.Split(kopsBlock, "# End")[0]), "api.internal.home.example", 443); half != nil {
		t.Errorf("half a block gave %v; want nothing: its writer is at it", half)
	}
}

func TestTheBlockChangesHandsOnlyWithTheAddressesThatStoodInIt(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	hostsFile := write("hosts", "127.0.0.1\tlocalhost\n")
	// Without a CA nothing is ever checked, so nothing here leaves the machine.
	path := write("node.yaml", `cluster: home.example
role: worker
caPin: sha256:00ff000000000000000000000000000000000000000000000000000000000000
stateDir: state
services:
- {name: api.internal, adoptPort: 443, addresses: ["192.0.2.66:443"]}
- {name: kops-controller.internal, adoptPort: 3988}
hosts: {path: hosts}
status: {socket: status}
`)
	cfg, err := config.LoadConfig(path)
	if err != nil {
		t.Fatal(err)
	}
	if host, _ := os.Hostname(); cfg.Node != strings.ToLower(host) {
		t.Errorf("node %q; want the machine's name, %q, in lower case", cfg.Node, host)
	}
	live := func(run func(hosts func() string)) {
		n, err := New(cfg, Options{Binary: "muster-agent"})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- n.Run(ctx) }()
		run(func() string {
			content, err := os.ReadFile(hostsFile)
			if err != nil {
				t.Fatal(err)
			}
			return string(content)
		})
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	within := func(hosts func() string, wants ...string) {
		t.Helper()
		var now string
		for range 500 {
			now = hosts()
			missing := false
			for _, w := range wants {
				missing = missing || !strings.Contains(now, w)
			}
			if !missing {
				return
			}
			time.Sleep(10 * time.Millisecond)
		}
		t.Fatalf("after 5 s the hosts file is\n%s\nwant %q", now, wants)
	}
	live(func(hosts func() string) {
		// Two polls: the configured address alone must not create a block.
		time.Sleep(adoptInterval + adoptInterval/2)
		if got := hosts(); strings.Contains(got, "192.0.2") {
			t.Fatalf("a block was written before there was one to adopt:\n%s", got)
		}
		write("hosts", kopsBlock)
		within(hosts, "192.0.2.66\t", "192.0.2.7\t", "192.0.2.8\t")
	})
	// A later life remembers what was adopted, whatever has become of the block.
	write("hosts", "127.0.0.1\tlocalhost\n")
	live(func(hosts func() string) { within(hosts, "192.0.2.66\t", "192.0.2.7\t", "192.0.2.8\t") })
}

// All known servers are dead, and an operator fixes that by writing the new one into the block.
func TestAManualEntryIsTriedAndKeptWhileAllServersAreDown(t *testing.T) {
	const name = "api.internal"
	dead, right, wrong := netip.MustParseAddrPort("10.0.0.1:443"), netip.MustParseAddrPort("10.0.0.2:443"), netip.MustParseAddrPort("10.0.0.3:443")
	fixture := newAwaiting(t)
	cfg := fixture.load("10.0.0.1:6443", "10.0.0.1:443", `, "[fd00::1]:6443"`, "")
	block := func(addr string) string {
		return "127.0.0.1 localhost\n" + hosts.GuardBegin + "\n" + addr + "\tapi.internal.home.example\n" + hosts.GuardEnd + "\n"
	}
	synctest.Test(t, func(t *testing.T) {
		n, err := New(cfg, Options{Binary: "muster-agent"})
		if err != nil {
			t.Fatal(err)
		}
		n.seedView()
		close(n.adopted)
		close(n.settled)
		b := &hostsBlock{path: cfg.Hosts.Path, view: n.view, adopted: n.adopted, settled: n.settled, last: make(map[string][]hosts.Entry),
			services: []hostsService{{service: name, names: []string{"api.internal.home.example"}}}}
		wants := func(when, want string) {
			t.Helper()
			entries, _ := b.desiredEntries()
			if len(entries) != 1 || entries[0].Addr.String() != want {
				t.Errorf("%s: the block should have %v, want %s alone", when, entries, want)
			}
		}
		var tried sync.Map // of addresses
		h := &hostsFallback{service: cfg.Services[0], names: b.services[0].names, path: cfg.Hosts.Path, view: n.view, cache: n.cache, log: n.log,
			verify: func(_ context.Context, servers []netip.AddrPort, found func(netip.AddrPort)) error {
				for _, s := range servers {
					tried.Store(s, true)
				}
				if slices.Contains(servers, right) {
					found(right)
				}
				return nil
			}}
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- h.run(ctx) }()
		see := func(addr netip.AddrPort, is endpoint.Health) {
			n.view.RecordHealth(name, map[netip.AddrPort]health.Result{addr: {Health: is}})
		}

		see(dead, endpoint.Up)
		wants("while the server is up", "10.0.0.1")
		fixture.write("hosts", block("10.0.0.2"), 0o644)
		wants("an edit while the server is up", "10.0.0.1")
		time.Sleep(3 * adoptInterval)
		synctest.Wait() // for the poll at this very instant
		for s := range tried.Range {
			t.Errorf("tried %v though a server is up", s)
		}
		see(dead, endpoint.Down)
		fixture.write("hosts", block("10.0.0.3"), 0o644)
		wants("an edit while all is dead", "10.0.0.3")
		time.Sleep(3 * adoptInterval)
		synctest.Wait() // for the poll at this very instant
		if _, was := tried.Load(wrong); len(n.view.AllEndpoints(name)) != 1 || !was {
			t.Errorf("tried: %v, knows %v; want the wrong address tried and not learned", was, n.view.AllEndpoints(name))
		}
		fixture.write("hosts", block("10.0.0.2"), 0o644)
		time.Sleep(2 * adoptInterval)
		synctest.Wait() // for the poll at this very instant
		see(right, endpoint.Up)
		wants("once it has proven itself", "10.0.0.2")
		fixture.write("hosts", block("10.0.0.3"), 0o644)
		wants("another edit then", "10.0.0.2")
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		later, err := New(cfg, Options{Binary: "muster-agent"})
		if err != nil {
			t.Fatal(err)
		}
		later.seedView()
		if !slices.ContainsFunc(later.view.AllEndpoints(name), func(e endpoint.Endpoint) bool { return e.Addr == right }) {
			t.Error("forgotten by the next life")
		}
	})
}
