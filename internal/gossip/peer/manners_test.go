package peer

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/testing/realpeer"
)

// Half-way through a change of the secret there are two meshes with different records, and one memberlist, which has no secret and gets
// both. A real peer in each of the three hears what is written.
func TestThreePublishersWithAHalfChangedSecret(t *testing.T) {
	t.Parallel()
	const key = "dns/local/A/" + testName
	g := newThreeNodes(t)
	old := realpeer.StartMesh(t, "i-old", netip.AddrPortFrom(g.addr(3), g.ports[0]), "quite secret")
	changed := realpeer.StartMesh(t, "i-new", netip.AddrPortFrom(g.addr(4), g.ports[0]), "another")
	member := realpeer.StartMember(t, "member", netip.AddrPortFrom(g.addr(3), g.ports[1]))
	if err := os.WriteFile(g.path(2, "secret"), []byte("another"), 0o600); err != nil {
		t.Fatal(err)
	}
	g.flags = []string{"--seeds", g.addr(2).String() + "," + g.addr(3).String() + "," + g.addr(4).String()}
	g.own[2] = []string{
		"--gossip-secret-file", g.path(2, "secret"),
		"--publish", fmt.Sprintf("api.internal=%s:%d", g.addr(2), g.ports[2]), "--ca", filepath.Join(g.dir, "pki", "ca.crt"),
	}
	began := time.Now()
	for i := range g.peers {
		g.startServer(i)
		g.startPeer(i)
	}
	// One write is the same record in both meshes.
	writes := make(map[legacy.Record]bool)
	for last := time.Now(); time.Since(last) < 5*time.Second; time.Sleep(20 * time.Millisecond) {
		for _, h := range slices.Concat(old.Heard(key), changed.Heard(key), member.Heard(key)) {
			if h.Ahead(h.At) > 0 {
				t.Fatalf("version %d was heard at %d", h.Version, h.At.Unix())
			}
			if !writes[h.Record] {
				writes[h.Record], last = true, time.Now()
			}
		}
		if !strings.Contains(old.Value(key), g.addr(0).String()+","+g.addr(1).String()) ||
			!strings.Contains(changed.Value(key), g.addr(2).String()) || member.Value(key) == "" {
			last = time.Now()
		}
		if time.Since(began) > 3*time.Minute {
			t.Fatalf("the records are not whole, or do not come to rest: %v", writes)
		}
	}
	t.Logf("%d writes in %v: %v", len(writes), time.Since(began).Round(time.Second), writes)
	seconds := make(map[uint64]bool)
	for w := range writes {
		seconds[w.Version] = true
	}
	if len(writes) > len(seconds) || old.Dead() || changed.Dead() {
		t.Error("two writes in one second, or a real peer has ended under a burst")
	}
}
