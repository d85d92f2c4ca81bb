package node

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// What a predecessor wrote is right until more is known than that servers were
// configured.
func TestTheBlockOfAnEarlierLifeStaysUntilTheServersAreChecked(t *testing.T) {
	const name = "api.internal"
	a, b := netip.MustParseAddrPort("10.0.0.1:6443"), netip.MustParseAddrPort("10.0.0.2:6443")
	block := "127.0.0.1 localhost\n# Begin host entries managed by kops - do not edit\n10.0.0.1\tapi.internal.home.example\n# End host entries managed by kops\n"
	for _, tt := range []struct {
		name, content string
		checked       map[netip.AddrPort]endpoint.Health // after a second
		want          time.Duration
	}{
		{"no block yet", "127.0.0.1 localhost\n", nil, 0},
		{"a block of other names", "# Begin host entries managed by kops - do not edit\n10.0.0.1\twww.home.example\n# End host entries managed by kops\n", nil, 0},
		{"a block, and every server is checked", block, map[netip.AddrPort]endpoint.Health{a: endpoint.Up, b: endpoint.Down}, time.Second},
		{"a block, and one server is not checked", block, map[netip.AddrPort]endpoint.Health{a: endpoint.Up}, initialCheckTimeout},
		{"a block, and nothing can be checked", block, nil, initialCheckTimeout},
		{"a block with loopback addresses, and nothing can be checked", strings.ReplaceAll(block, "10.0.0.1", "127.0.0.9"), nil, initialCheckTimeout},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "hosts")
			if err := os.WriteFile(path, []byte(tt.content), 0o644); err != nil {
				t.Fatal(err)
			}
			fixture := newAwaiting(t)
			cfg := fixture.load()
			cfg.Hosts.Path = path
			synctest.Test(t, func(t *testing.T) {
				n, err := New(cfg, Options{Binary: "muster-agent"})
				if err != nil {
					t.Fatal(err)
				}
				close(n.adopted)
				n.view.SetAddresses(name, endpoint.Boot, []netip.AddrPort{a, b})
				began := time.Now()
				done := make(chan error, 1)
				go func() { done <- n.awaitInitialChecks(context.Background()) }()
				time.Sleep(time.Second)
				results := make(map[netip.AddrPort]health.Result)
				for addr, h := range tt.checked {
					results[addr] = health.Result{Health: h}
				}
				n.view.RecordHealth(name, results)
				<-n.settled
				took := time.Since(began).Truncate(time.Second)
				if tt.want == 0 {
					took -= time.Second // which the test slept
				}
				if err := <-done; err != nil || took != tt.want {
					t.Errorf("settled after %v (%v), want %v", took, err, tt.want)
				}
			})
		})
	}
}

func TestTheOrderOfTheHostsFileStaysUntilAServerAnswers(t *testing.T) {
	const name, fullName = "api.internal", "api.internal.home.example"
	a, b := netip.MustParseAddrPort("10.0.0.1:6443"), netip.MustParseAddrPort("10.0.0.2:6443")
	for _, tt := range []struct {
		name          string
		first, second endpoint.Health // in the file
		wantFirst     int
	}{
		{"neither is checked", endpoint.Unknown, endpoint.Unknown, 0},
		{"both look down", endpoint.Down, endpoint.Down, 0},
		{"the first is down", endpoint.Down, endpoint.Unknown, 1},
		{"the second is up", endpoint.Unknown, endpoint.Up, 1},
	} {
		for _, order := range [][]netip.AddrPort{{a, b}, {b, a}} { // one of them is not the node's own
			fixture := newAwaiting(t)
			cfg := fixture.load()
			fixture.write("hosts", hosts.GuardBegin+"\n"+order[0].Addr().String()+" "+fullName+"\n"+order[1].Addr().String()+" "+fullName+"\n"+hosts.GuardEnd+"\n", 0o644)
			n, err := New(cfg, Options{Binary: "muster-agent"})
			if err != nil {
				t.Fatal(err)
			}
			close(n.settled)
			n.view.SetAddresses(name, endpoint.Boot, order)
			n.view.RecordHealth(name, map[netip.AddrPort]health.Result{order[0]: {Health: tt.first}, order[1]: {Health: tt.second}})
			block := &hostsBlock{path: cfg.Hosts.Path, view: n.view, adopted: n.settled, settled: n.settled, last: make(map[string][]hosts.Entry),
				services: []hostsService{{service: name, names: []string{fullName}}}}
			if entries, _ := block.desiredEntries(); len(entries) != 2 || entries[0].Addr != order[tt.wantFirst].Addr() {
				t.Errorf("%s of %v: the block is %v, want %v first", tt.name, order, entries, order[tt.wantFirst].Addr())
			}
		}
	}
}
