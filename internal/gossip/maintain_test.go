package gossip_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/weave"
	"github.com/muster-dev/muster/internal/testing/porttest"
	"github.com/muster-dev/muster/internal/testing/realpeer"
)

func quiet() *log.Logger { return log.New(io.Discard, "", 0) }

func certificate(t *testing.T, names ...string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: names, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// recorder collects events of something that runs.
type recorder struct {
	mu     sync.Mutex // guards events
	events []gossip.Event
}

func (r *recorder) emit(e gossip.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, e)
}

func (r *recorder) count(match func(gossip.Event) bool) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		if match(e) {
			n++
		}
	}
	return n
}

func (r *recorder) saw(kind gossip.EventKind, parts ...string) func() bool {
	return func() bool {
		return r.count(func(e gossip.Event) bool {
			return e.Kind == kind && !slices.ContainsFunc(parts, func(p string) bool { return !strings.Contains(e.String(), p) })
		}) > 0
	}
}

// running runs f until the returned function is called, which gives its error.
func running(t *testing.T, f func(context.Context) error) (stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- f(ctx) }()
	stop = sync.OnceValue(func() error { cancel(); return <-ended })
	t.Cleanup(func() { stop() })
	return stop
}

func TestMaintainRestoresWhatAnotherWriterReplaced(t *testing.T) {
	t.Parallel()
	lab := newWeaveLab(t, 3, "")
	lab.publish(2, apiKey, "10.0.0.1")
	side := lab.side("", 0)
	changes := mustChanges(t, gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}, side)
	var seen recorder
	stop := running(t, func(ctx context.Context) error {
		return gossip.Maintain(ctx, []gossip.Connector{side}, gossip.MaintainOptions{Changes: changes, Timeout: testTimeout}, seen.emit)
	})
	lab.until(func() bool { return lab.allHave(apiKey, "10.0.0.9") })
	for _, value := range []string{"10.0.0.2", "10.0.0.3"} {
		if err := lab.nodes[1].Publish(apiKey, value); err != nil {
			t.Fatal(err)
		}
		lab.until(seen.saw(gossip.Replaced, api, "10.0.0.9 -> "+value, "node-"))
		lab.until(func() bool { return lab.allHave(apiKey, "10.0.0.9") })
	}
	// A withdrawal by another is no reason to leave nothing.
	if err := lab.nodes[1].Delete(apiKey); err != nil {
		t.Fatal(err)
	}
	lab.until(seen.saw(gossip.Replaced, "10.0.0.9 -> withdrawn"))
	lab.until(func() bool { return lab.allHave(apiKey, "10.0.0.9") })
	if err := stop(); err != nil {
		t.Errorf("interrupted: %v", err)
	}
	if !lab.allHave(apiKey, "10.0.0.9") {
		t.Error("the value went with its holder")
	}
}

func TestMaintainYieldsWhileItsAddressesDoNotAnswer(t *testing.T) {
	t.Parallel()
	w := newFakeWriter()
	changes, _, err := gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}.Changes(gossip.Weave, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	synctestRun(t, func(t *testing.T) {
		w.reset()
		var seen recorder
		var dead sync.Map
		check := func(context.Context) error {
			if _, is := dead.Load("lb"); is {
				return errors.New("10.0.0.9:443 does not answer")
			}
			return nil
		}
		stop := running(t, func(ctx context.Context) error {
			return gossip.Maintain(ctx, []gossip.Connector{w.side()}, gossip.MaintainOptions{Changes: changes, Check: check, Timeout: time.Second}, seen.emit)
		})
		settle(time.Second)
		w.expect(t, "10.0.0.9")
		dead.Store("lb", true)
		settle(time.Minute)
		w.write(apiKey, legacy.Record{Value: "10.0.0.1"})
		settle(time.Hour)
		w.expect(t, "10.0.0.1")
		dead.Delete("lb")
		settle(time.Minute)
		w.expect(t, "10.0.0.9")
		if !seen.saw(gossip.MaintainPaused, "will not be replaced until the address responds")() || !seen.saw(gossip.MaintainResumed)() {
			t.Errorf("events %v", seen.events)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// Two writers maintain different values: neither wins, and neither floods the cluster.
func TestTwoHoldersBackOff(t *testing.T) {
	t.Parallel()
	synctestRun(t, func(t *testing.T) {
		w := newFakeWriter()
		w.setPeers(gossip.Peer{ID: "node", State: gossip.Connected})
		changes, _, err := gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}.Changes(gossip.Weave, nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		var seen recorder
		stop := running(t, func(ctx context.Context) error {
			return gossip.Maintain(ctx, []gossip.Connector{w.side()}, gossip.MaintainOptions{Changes: changes, Timeout: time.Second}, seen.emit)
		})
		settle(time.Second)
		// The other has no manners: it writes at once whenever it is replaced.
		other := running(t, func(ctx context.Context) error {
			for {
				changed := w.Changed()
				if r, _ := w.get(apiKey); r.Value != "10.0.0.66" {
					w.write(apiKey, legacy.Record{Value: "10.0.0.66"})
				}
				select {
				case <-changed:
				case <-ctx.Done():
					return nil
				}
			}
		})
		settle(time.Hour)
		writes := seen.count(func(e gossip.Event) bool { return e.Kind == gossip.Republished })
		if writes < 60 || writes > 75 {
			t.Errorf("%d writes in an hour, want about one a minute", writes)
		}
		if n := seen.count(func(e gossip.Event) bool { return e.Kind == gossip.WriteConflict }); n != 1 {
			t.Errorf("told of the fight %d times, want once", n)
		}
		r, _ := w.get(apiKey)
		if ahead := int64(r.Version) - time.Now().Unix(); ahead > 5 {
			t.Errorf("the version has run %d s ahead of the clock", ahead)
		}
		if err := errors.Join(other(), stop()); err != nil {
			t.Error(err)
		}
	})
}

func TestMaintainResolvesATie(t *testing.T) {
	t.Parallel()
	synctestRun(t, func(t *testing.T) {
		w := newFakeWriter()
		peer := &stubborn{w: w}
		side := w.side()
		side.Reader = peer
		changes, _, err := gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}.Changes(gossip.Weave, nil, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		var seen recorder
		stop := running(t, func(ctx context.Context) error {
			return gossip.Maintain(ctx, []gossip.Connector{side}, gossip.MaintainOptions{Changes: changes, Timeout: time.Second}, seen.emit)
		})
		settle(10 * time.Second)
		if got := peer.value(); got != "10.0.0.9" {
			t.Errorf("a peer keeps %q", got)
		}
		if !seen.saw(gossip.Republished, "kept a different value that was written in the same second")() {
			t.Errorf("events %v", seen.events)
		}
		settle(time.Minute)
		if n := seen.count(func(e gossip.Event) bool { return e.Kind == gossip.Republished }); n != 2 {
			t.Errorf("written %d times, want twice", n)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
	})
}

// Another writer writes to a real peer in the second in which Maintain starts.
func TestMaintainAmongRealPeersResolvesATie(t *testing.T) {
	t.Parallel()
	at := porttest.Loopback(t)
	peer := realpeer.StartMesh(t, "i-real", at, "")
	side := gossip.Connector{
		Mesh: gossip.Weave, Seeds: []netip.AddrPort{at}, Reader: gossip.WeaveReader{Config: weave.Config{NodeName: "reader"}},
		NewLeaf: func(at []netip.AddrPort) (gossip.Leaf, error) {
			return gossip.NewWeaveLeaf(weave.Config{NodeName: "holder"}, at)
		},
	}
	changes, _, err := gossip.Publication{Name: api, Addrs: addrs("10.0.0.9")}.Changes(gossip.Weave, nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // a whole second for both
	stop := running(t, func(ctx context.Context) error {
		return gossip.Maintain(ctx, []gossip.Connector{side}, gossip.MaintainOptions{Changes: changes, Timeout: testTimeout}, func(gossip.Event) {})
	})
	until(t, func() bool { return peer.Value(apiKey) == "10.0.0.9" })
	peer.Put(apiKey, "10.0.0.66")
	until(t, func() bool { return peer.Value(apiKey) == "10.0.0.9" })
	if err := stop(); err != nil {
		t.Error(err)
	}
}
