package node

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

func TestAControlPlaneNodeThatIsAddedLearnsRevocationsFromItsSeeds(t *testing.T) {
	const cluster = "atlas.k8s.local"
	dir := t.TempDir()
	if _, err := enrol.InitControlPlane(dir, cluster, []enrol.ControlPlaneNode{{Name: "old"}, {Name: "added"}}, time.Now()); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	start := func(name string, at netip.AddrPort, seeds ...netip.AddrPort) *Node {
		ln, err := net.Listen("tcp", at.String())
		if err != nil {
			t.Fatal(err)
		}
		cfg := config.Config{
			Cluster: cluster, Node: name, Role: identity.ControlPlane, StateDir: filepath.Join(dir, "nodes", name),
			Mesh: &config.Mesh{Seeds: seeds}, Discovery: &config.Discovery{Listen: config.AddrPort{AddrPort: netip.MustParseAddrPort(ln.Addr().String())}},
		}
		n := &Node{cfg: cfg, log: slog.New(slog.DiscardHandler), identity: newIdentityStore(), ledger: newLedger(cfg)}
		creds, err := enrol.LoadCredentials(cfg.StateDir, cfg.Identity(), n.log)
		if err != nil {
			t.Fatal(err)
		}
		n.identity.set(creds)
		running.Go(func() {
			if err := n.serveDiscovery(ctx, ln); err != nil {
				t.Error(err)
			}
		})
		return n
	}

	old := start("old", netip.MustParseAddrPort("127.77.6.1:0"))
	if err := old.ledger.Revoke(enrol.Revocation{Node: "stolen", Until: time.Now()}); err != nil {
		t.Fatal(err)
	}
	at := old.cfg.Discovery.Listen
	added := start("added", netip.AddrPortFrom(at.Addr().Next(), at.Port()), netip.AddrPortFrom(at.Addr(), config.MeshPort))
	for ctx.Err() == nil {
		if got, _ := added.ledger.Revocations(); len(got) == 1 && got[0].Node == "stolen" {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the added node has not learned of the revocation")
}
