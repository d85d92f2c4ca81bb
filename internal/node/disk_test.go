package node

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/discovery"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/identity"
)

func TestWhatIsKeptOnDisk(t *testing.T) {
	const name = "api.internal"
	a, b, c, d := netip.MustParseAddrPort("10.0.0.1:6443"), netip.MustParseAddrPort("10.0.0.2:6443"), netip.MustParseAddrPort("10.0.0.3:6443"), netip.MustParseAddrPort("10.0.0.4:6443")
	dir := t.TempDir()
	v := discovery.NewView(config.Config{Cluster: "home.example", Node: "n", Role: identity.Worker, Services: []config.Service{{Name: name}}}, slog.New(slog.DiscardHandler))
	m, err := openEndpointCache(dir)
	if err != nil {
		t.Fatal(err)
	}
	observe := func(up ...netip.AddrPort) {
		results := make(map[netip.AddrPort]health.Result)
		for _, e := range v.AllEndpoints(name) {
			results[e.Addr] = health.Result{Health: endpoint.Down}
		}
		for _, addr := range up {
			results[addr] = health.Result{Health: endpoint.Up}
		}
		v.RecordHealth(name, results)
	}
	kept := func(when string, want ...netip.AddrPort) {
		t.Helper()
		sets, _, _ := v.Snapshot()
		if err := m.update(sets, v.IsTrustworthy); err != nil {
			t.Fatal(err)
		}
		again, err := openEndpointCache(dir)
		if err != nil {
			t.Fatal(err)
		}
		got := again.get(name)
		slices.SortFunc(got, netip.AddrPort.Compare)
		if !slices.Equal(got, want) {
			t.Errorf("%s: kept %v, want %v", when, got, want)
		}
	}

	v.SetAddresses(name, endpoint.Boot, []netip.AddrPort{a})
	observe(a)
	kept("with what the configuration says anyway")
	v.SetAddresses(name, endpoint.Stream, []netip.AddrPort{b})
	observe(a, b)
	kept("with a live list", b)
	v.SetAddresses(name, endpoint.DNS, []netip.AddrPort{c, d})
	observe(b)
	kept("with a live list that works, and DNS", b)
	observe()
	kept("with nothing that works", b)
	observe(c)
	kept("with a server that DNS listed and that works alone", b, c)
	observe(b, c)
	kept("with the live list back", b)
}

// A record that names a server is no server: until one answers, what a node kept and what its workers know is better.
func TestUncheckedServersReplaceNone(t *testing.T) {
	const name = "api.internal"
	a, b, x := netip.MustParseAddrPort("10.0.0.1:6443"), netip.MustParseAddrPort("10.0.0.2:6443"), netip.MustParseAddrPort("10.0.0.9:6443")
	v := discovery.NewView(config.Config{Cluster: "home.example", Node: "n", Role: identity.ControlPlane, Services: []config.Service{{Name: name}}}, slog.New(slog.DiscardHandler))
	m, err := openEndpointCache(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	check := func(is endpoint.Health, addrs ...netip.AddrPort) {
		for _, addr := range addrs {
			v.RecordHealth(name, map[netip.AddrPort]health.Result{addr: {Health: is}})
		}
	}
	published := func() []netip.AddrPort {
		t.Helper()
		ctx, stop := context.WithCancel(t.Context())
		stop() // after the first line
		answer := httptest.NewRecorder()
		discovery.ServeStream(deadlines{answer}, httptest.NewRequestWithContext(ctx, http.MethodGet, discovery.StreamPath, nil), v, 7947)
		var line struct{ Services map[string][]netip.AddrPort }
		if err := json.NewDecoder(answer.Body).Decode(&line); err != nil {
			t.Fatal(err)
		}
		return line.Services[name]
	}
	expect := func(when string, kept, streamed []netip.AddrPort) {
		t.Helper()
		sets, _, _ := v.Snapshot()
		if err := m.update(sets, v.IsTrustworthy); err != nil {
			t.Fatal(err)
		}
		for what, both := range map[string][2][]netip.AddrPort{"kept": {m.get(name), kept}, "streamed": {published(), streamed}} {
			got, want := slices.SortedFunc(slices.Values(both[0]), netip.AddrPort.Compare), both[1]
			if !slices.Equal(got, want) {
				t.Errorf("%s: %s %v, want %v", when, what, got, want)
			}
		}
	}
	addrs := func(all ...netip.AddrPort) []netip.AddrPort { return all }

	v.SetAddresses(name, endpoint.Mesh, addrs(a, b))
	expect("nothing kept and nothing checked", addrs(a, b), nil)
	check(endpoint.Up, a, b)
	expect("both up", addrs(a, b), addrs(a, b))
	v.SetAddresses(name, endpoint.Mesh, addrs(x))
	expect("another alone, unchecked", addrs(a, b, x), nil)
	check(endpoint.Down, x)
	expect("which is down", addrs(a, b, x), nil)
	v.SetAddresses(name, endpoint.Mesh, addrs(a, b))
	check(endpoint.Up, a, b)
	expect("the others back", addrs(a, b), addrs(a, b))
	v.SetAddresses(name, endpoint.Mesh, addrs(a, b, x))
	expect("another beside them, unchecked", addrs(a, b), addrs(a, b, x))
	check(endpoint.Unknown, b)
	expect("one of them to be checked again", addrs(a, b), addrs(a, b, x))
	check(endpoint.Draining, a)
	check(endpoint.Down, b)
	expect("one about to stop", addrs(a), addrs(a, x))
	v.SetAddresses(name, endpoint.Mesh, addrs(x, b))
	check(endpoint.Unknown, b)
	v.SetUnverifiable(name, true)
	expect("none can be checked here", addrs(b, x), addrs(b, x))
}

// deadlines is a recorder that takes the deadlines of a connection.
type deadlines struct{ *httptest.ResponseRecorder }

func (deadlines) SetWriteDeadline(time.Time) error { return nil }
