package protokube

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
)

const testName = "api.internal.t.k8s.local"

var testKey = legacy.Key{Zone: legacy.Zone, Type: legacy.TypeA, Name: testName}

// servers is the health of servers as seen from every node.
type servers map[netip.Addr]endpoint.Health

// fakeChecker implements checker for one node.
type fakeChecker struct {
	servers     servers
	unreachable map[netip.Addr]bool // look down from this node regardless
	targets     []netip.AddrPort
}

func (l *fakeChecker) Run(context.Context) error       { return nil }
func (l *fakeChecker) Changed() <-chan struct{}        { return nil }
func (l *fakeChecker) SetTargets(all []netip.AddrPort) { l.targets = all }
func (l *fakeChecker) Results() map[netip.AddrPort]health.Result {
	results := make(map[netip.AddrPort]health.Result)
	for _, t := range l.targets {
		h := l.servers[t.Addr()]
		if l.unreachable[t.Addr()] {
			h = endpoint.Down
		}
		results[t] = health.Result{Health: h}
	}
	return results
}

func address(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

// newTestPublisher is the publisher of node n of a fabric.
func newTestPublisher(t testing.TB, dir string, o *fake, s servers, n int) *publisher {
	t.Helper()
	cfg := Config{Node: o.name, Cluster: "t.k8s.local", StateDir: dir, Networks: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}.withDefaults()
	b := newAddressTable(cfg, slog.New(slog.DiscardHandler))
	return &publisher{
		publication: Publication{Name: testName, Addr: netip.AddrPortFrom(address(n), 443)},
		key:         testKey,
		policy:      b.policy,
		table:       b,
		mesh:        o,
		checker:     &fakeChecker{servers: s, unreachable: make(map[netip.Addr]bool)},
		writes:      new(writePacer),
		log:         slog.New(slog.DiscardHandler),
		suspects:    make(map[netip.Addr]suspect),
	}
}

func valueOf(o *fake) string {
	for _, e := range o.State().Entries {
		if e.Key == testKey.String() {
			return e.Value
		}
	}
	return ""
}

func TestDesired(t *testing.T) {
	one, two, three := address(1), address(2), address(3)
	for _, tt := range []struct {
		name          string
		current       []netip.Addr
		health        endpoint.Health
		overdue, want []netip.Addr
	}{
		{"a server that is up puts itself beside others", []netip.Addr{two}, endpoint.Up, nil, []netip.Addr{two, one}},
		{"it is there already", []netip.Addr{one, two}, endpoint.Up, nil, []netip.Addr{one, two}},
		{"and removes overdue ones", []netip.Addr{one, two, three}, endpoint.Up, []netip.Addr{two}, []netip.Addr{one, three}},
		{"one that is down removes itself", []netip.Addr{one, two}, endpoint.Down, nil, []netip.Addr{two}},
		{"but removes nobody else", []netip.Addr{one, two, three}, endpoint.Down, []netip.Addr{two}, []netip.Addr{two, three}},
		{"the last one stays", []netip.Addr{one}, endpoint.Down, nil, nil},
		{"one that is down and not recorded writes nothing", []netip.Addr{two, three}, endpoint.Down, []netip.Addr{two}, nil},
		{"before its first check it writes nothing", []netip.Addr{one, two}, endpoint.Unknown, []netip.Addr{two}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := desiredAddrs(tt.current, one, tt.health, tt.overdue); !slices.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestWhenAPublisherDoesNotWrite(t *testing.T) {
	var f fabric
	o := f.join("n1")
	s := servers{address(1): endpoint.Down, address(2): endpoint.Up}
	p := newTestPublisher(t, t.TempDir(), o, s, 1)
	p.reconcile(time.Now())
	if o.writes != 0 {
		t.Errorf("a server that is down was published: %q", valueOf(o))
	}
	s[address(1)] = endpoint.Up
	p.reconcile(time.Now())
	if got := valueOf(o); got != "10.0.0.1" {
		t.Fatalf("published %q", got)
	}
	s[address(1)] = endpoint.Down
	p.reconcile(time.Now())
	if got := valueOf(o); got != "10.0.0.1" || o.writes != 1 {
		t.Errorf("the last address was removed: %q", got)
	}
}

func TestAPublisherReplacesInvalidValues(t *testing.T) {
	for _, garbage := range []string{"", "not an address", "192.0.2.1", "10.0.0.1,192.0.2.1,x"} {
		f := fabric{now: time.Unix(1000, 0)}
		o := f.join("n1")
		if err := o.Publish(testKey.String(), garbage); err != nil {
			t.Fatal(err)
		}
		p := newTestPublisher(t, t.TempDir(), o, servers{address(1): endpoint.Up}, 1)
		for range 2 { // the first sets the targets
			f.now = f.now.Add(time.Second)
			p.reconcile(f.now)
		}
		if got := valueOf(o); got != "10.0.0.1" {
			t.Errorf("%q was replaced by %q; want 10.0.0.1", garbage, got)
		}
	}
}

// A server that looks down from one node only is put back by its own node each time, and
// removed less and less often.
func TestAServerThatOneNodeCannotReachIsRemovedLessAndLessOften(t *testing.T) {
	f := fabric{now: time.Unix(1000, 0)}
	s := servers{address(1): endpoint.Up, address(2): endpoint.Up}
	one := newTestPublisher(t, t.TempDir(), f.join("n1"), s, 1)
	two := newTestPublisher(t, t.TempDir(), f.join("n2"), s, 2)
	one.checker.(*fakeChecker).unreachable[address(2)] = true
	var removals []int
	for second := range 3600 {
		f.now = f.now.Add(time.Second)
		before := one.mesh.(*fake).writes
		two.reconcile(f.now)
		one.reconcile(f.now)
		if one.mesh.(*fake).writes > before && !strings.Contains(valueOf(f.peers[0]), "10.0.0.2") {
			removals = append(removals, second)
		}
	}
	if len(removals) < 3 || len(removals) > 14 {
		t.Fatalf("removed %d times in an hour, at %v", len(removals), removals)
	}
	for i := 2; i < len(removals); i++ {
		before, after := removals[i-1]-removals[i-2], removals[i]-removals[i-1]
		if after < before && before < 600 {
			t.Errorf("removed again after %d s, and then after %d s", before, after)
		}
	}
}

// Records are anybody's to write, and control-plane nodes get new addresses as they are replaced.
func TestRemovedAddressesAreForgottenAfterAWhile(t *testing.T) {
	f := fabric{now: time.Unix(1000, 0)}
	s := servers{address(1): endpoint.Up}
	o := f.join("n1")
	p := newTestPublisher(t, t.TempDir(), o, s, 1)
	for n := range 20 {
		gone := address(2 + n)
		s[gone] = endpoint.Down
		if err := o.Publish(testKey.String(), "10.0.0.1,"+gone.String()); err != nil {
			t.Fatal(err)
		}
		for range 6 {
			f.now = f.now.Add(time.Second)
			p.reconcile(f.now)
		}
	}
	if got := valueOf(o); got != "10.0.0.1" || len(p.suspects) != 20 {
		t.Fatalf("record %q with %d addresses remembered; want 10.0.0.1 and 20", got, len(p.suspects))
	}
	f.now = f.now.Add(suspectExpiry + time.Second)
	p.reconcile(f.now)
	if len(p.suspects) != 0 {
		t.Errorf("%d addresses still remembered", len(p.suspects))
	}
}

// Whatever servers come and go and whichever nodes are cut off: the record never loses its last
// address, and once all are connected it lists exactly the servers that are up.
func TestPublishersAgree(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		f := fabric{now: time.Unix(1_000_000, 0)}
		nodes := rapid.IntRange(1, 5).Draw(r, "nodes")
		s := make(servers)
		dir := filepath.Join(t.TempDir(), fmt.Sprint(time.Now().UnixNano()))
		var all []*publisher
		for n := 1; n <= nodes; n++ {
			s[address(n)] = endpoint.Up
			all = append(all, newTestPublisher(t, filepath.Join(dir, fmt.Sprint(n)), f.join(fmt.Sprint("n", n)), s, n))
		}
		reconcile := func(p *publisher) {
			o := p.mesh.(*fake)
			was := valueOf(o)
			p.reconcile(f.now)
			if is := valueOf(o); was != "" && is == "" {
				r.Fatalf("%s emptied the record, which was %q", o.name, was)
			}
		}
		for range rapid.IntRange(0, 60).Draw(r, "events") {
			n := rapid.IntRange(0, nodes-1).Draw(r, "node")
			switch rapid.IntRange(0, 5).Draw(r, "event") {
			case 0:
				s[address(n+1)] = endpoint.Down
			case 1:
				s[address(n+1)] = endpoint.Up
			case 2:
				f.peers[n].part(true)
			case 3:
				f.peers[n].part(false)
			case 4:
				f.now = f.now.Add(time.Duration(rapid.IntRange(0, 5000).Draw(r, "ms")) * time.Millisecond)
			default:
				reconcile(all[n])
			}
		}
		var up []netip.Addr
		for n := range nodes {
			f.peers[n].part(false)
			if s[address(n+1)] == endpoint.Up {
				up = append(up, address(n+1))
			}
		}
		if len(up) == 0 {
			return // whatever stands there stays
		}
		// Doubts may have to grow old first.
		for range 60 {
			f.now = f.now.Add(30 * time.Second)
			for _, p := range all {
				reconcile(p)
			}
		}
		for _, o := range f.peers {
			if got, want := valueOf(o), legacy.FormatAddrs(up); got != want {
				r.Fatalf("%s holds %q; up are %q", o.name, got, want)
			}
		}
	})
}

// A real peer that one returns to within a moment, under its old name, sends no state for 25 to 28 seconds.
func TestSilenceIsNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f fabric
		if err := f.join("dns-controller").Publish(testKey.String(), "10.0.0.1,10.0.0.2"); err != nil {
			t.Fatal(err)
		}
		m := newTestNode(t)
		f.silent = true
		o := f.join("n3")
		d, err := newDaemon(m.config("n3"), func(MeshConfig) (Mesh, error) { return o, nil }, func(string) {}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		p := newTestPublisher(t, t.TempDir(), o, servers{address(1): endpoint.Up, address(2): endpoint.Up, address(3): endpoint.Up}, 3)
		p.table = d.table
		d.publishers = []*publisher{p}
		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() {
			if err := d.run(ctx); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(26 * time.Second)
		m.expect(t, "while nobody speaks", testName, "10.0.0.3")
		f.speak()
		time.Sleep(3 * time.Second)
		if got := valueOf(f.peers[0]); got != "10.0.0.1,10.0.0.2,10.0.0.3" {
			t.Errorf("the record is %q", got)
		}
		stop()
		running.Wait()
	})
}

// An original peer ends under a burst, and versions count seconds.
func TestANodeWritesOnceASecondAndNeverAheadOfTheClock(t *testing.T) {
	f := fabric{now: time.Unix(1000, 0)}
	o := f.join("n1")
	s := servers{address(1): endpoint.Up}
	writes := new(writePacer)
	var all []*publisher
	for _, name := range []string{"api.internal.t.k8s.local", "api.t.k8s.local", "kops-controller.internal.t.k8s.local"} {
		p := newTestPublisher(t, t.TempDir(), o, s, 1)
		p.publication.Name, p.key.Name, p.writes = name, name, writes
		all = append(all, p)
	}
	for tick := range 100 {
		f.now = f.now.Add(100 * time.Millisecond)
		for _, p := range all {
			// Somebody else writes nonsense all the time.
			if current, _ := o.state.Get(p.key.String()); tick%7 == 0 && current.Ahead(f.now) < 0 {
				if _, err := o.state.Put(p.key.String(), fmt.Sprint("nonsense ", tick), f.now); err != nil {
					t.Fatal(err)
				}
			}
			p.reconcile(f.now)
		}
		if seconds := int(f.now.Unix()-1000) + 1; o.writes > seconds {
			t.Fatalf("%d writes within %d s", o.writes, seconds)
		}
		for _, e := range o.State().Entries {
			if e.Version > uint64(f.now.Unix()) {
				t.Fatalf("%s has version %d at %d", e.Key, e.Version, f.now.Unix())
			}
		}
	}
	if o.writes < 8 {
		t.Errorf("%d writes in 10 s", o.writes)
	}
}

func TestARecordFromTheFutureIsLeftAndReported(t *testing.T) {
	f := fabric{now: time.Unix(1000, 0)}
	o := f.join("n1")
	if _, err := o.state.Put(testKey.String(), "10.0.0.9", f.now.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	p := newTestPublisher(t, t.TempDir(), o, servers{address(1): endpoint.Up}, 1)
	for range 3 {
		f.now = f.now.Add(time.Second)
		p.reconcile(f.now)
	}
	if got := p.lastErr.problem("x"); o.writes != 0 || !strings.Contains(got, "ahead of this node's clock") {
		t.Errorf("%d writes, problem %q", o.writes, got)
	}
}
