//go:build binaries

package protokube

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/testing/realpeer"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const (
	clusterName = "atlas.k8s.local"
	api         = "api.internal." + clusterName
	// Addresses of real peers.
	one, two = "10.0.16.1", "10.0.16.2"
)

func key(name string) string { return "dns/local/A/" + name }

// nextSecond waits for the beginning of a second, and so for a new version.
func nextSecond() { time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) }

func (n *network) mesh(addr string) *realpeer.Mesh {
	return realpeer.StartMesh(n, "real-"+addr, meshAt(addr), "")
}

func problem(text string) func(status.Report) bool {
	return func(r status.Report) bool { return strings.Contains(strings.Join(r.Problems, "\n"), text) }
}

var published = []string{api, "api." + clusterName}

func (n *network) apiServer(ca *testca.Authority, addr string) io.Closer {
	return n.serve(addr+":443", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ca.Issue(n, published...))
}

// publishing returns the flags with which a machine publishes a server under both names.
func (m *machine) publishing(ca *testca.Authority, addr string) string {
	m.write("etc/srv/kubernetes/ca.crt", string(ca.PEM()))
	return fmt.Sprintf("--publish=api.internal=%s --publish=api=%[1]s ", addr)
}

// Half-way through a change of the secret there are two meshes, and one memberlist, which has no secret. A real peer listens in each,
// while servers come and go so that there is always something to write.
func TestThreePublishersWriteOnceASecondInAll(t *testing.T) {
	inNetwork(t, func(n *network) {
		ca, addrs := testca.New(n), []string{one, two, "10.0.16.3"}
		old, changed := realpeer.StartMesh(n, "old", meshAt(one), "old"), realpeer.StartMesh(n, "new", meshAt(two), "new")
		member := realpeer.StartMember(n, "real", memberAt(one))
		// No record loses its last address, so each has one that stays.
		const lasting = "10.0.16.9"
		n.apiServer(ca, lasting)
		for _, name := range published {
			old.Put(key(name), lasting)
			changed.Put(key(name), lasting)
		}
		for i, secret := range []string{"old", "old", "new"} {
			m := n.newMachine()
			m.start(m.flags(addrs...) + m.publishing(ca, addrs[i]) + "--gossip-secret=" + secret)
		}
		agree := func(inOld, inChanged string) {
			for _, name := range published {
				n.await(name+" is right in both halves", func() bool { return old.Value(key(name)) == inOld && changed.Value(key(name)) == inChanged })
			}
		}
		for range 2 {
			servers := []io.Closer{n.apiServer(ca, addrs[0]), n.apiServer(ca, addrs[1]), n.apiServer(ca, addrs[2])}
			agree(one+","+two+","+lasting, addrs[2]+","+lasting)
			for _, s := range servers {
				s.Close()
			}
			agree(lasting, lasting)
		}
		rest := time.Now()
		time.Sleep(7 * time.Second)

		writes := make(map[uint64]legacy.Entry) // one write is the same entry in both gossip meshes
		for _, name := range published {
			for _, h := range slices.Concat(old.Heard(key(name)), changed.Heard(key(name)), member.Heard(key(name))) {
				if other, ok := writes[h.Version]; ok && other != h.Entry {
					n.Errorf("two writes in one second: %v and %v", other, h.Entry)
				}
				if h.Ahead(h.At) > 0 || h.Ahead(rest) > 0 {
					n.Errorf("%v is ahead of the clock, or was written at rest", h)
				}
				writes[h.Version] = h.Entry
			}
		}
		if len(writes) < 20 || member.Value(key(api)) == "" || old.Dead() || changed.Dead() {
			n.Errorf("%d writes; want about 24, in the secondary too, and no real peer ended", len(writes))
		}
	})
}

// tie has two real peers that know nothing of each other write in one second.
func tie(a, b interface{ Put(key, value string) }) {
	nextSecond()
	a.Put(key(api), "10.0.16.71")
	b.Put(key(api), "10.0.16.72")
}

func TestATieInTheSecondaryStaysThere(t *testing.T) {
	inNetwork(t, func(n *network) {
		ca, peer, m := testca.New(n), n.mesh(one), n.newMachine()
		a, b := realpeer.StartMember(n, "a", memberAt(one)), realpeer.StartMember(n, "b", memberAt(two))
		tie(a, b)
		peer.Put(key(api), one)
		n.apiServer(ca, one)
		m.start(m.flags(one, two) + m.publishing(ca, one))
		m.awaitStatus("it has heard both overlays", problem(key(api)+" is different or missing in the secondary gossip mesh"))
		m.awaitHosts(api, one)
		m.keeps(api, one)
	})
}

func TestStatusAndInspectTellOfATie(t *testing.T) {
	inNetwork(t, func(n *network) {
		tie(n.mesh(one), n.mesh(two))
		out := n.gossip("inspect " + one + " " + two)
		if !strings.Contains(out, "has two values with version") || !strings.Contains(out, "but not on") {
			n.Error("inspect does not say that peers keep different values")
		}
		m := n.newMachine()
		m.start(m.flags(one, two))
		m.awaitStatus("the tie", problem("peers disagree on "+key(api)))
	})
}

func TestMaintainBesideAPublisherReportsTheWriter(t *testing.T) {
	inNetwork(t, func(n *network) {
		ca, m := testca.New(n), n.newMachine()
		n.mesh(one)
		n.apiServer(ca, one)
		n.apiServer(ca, two)
		m.start(m.flags(one) + m.publishing(ca, one))
		m.awaitHosts(api, one)
		if out := n.gossip("publish " + api + " " + two + " --hold --for 8s --yes --at " + m.addr + "," + one); !strings.Contains(out, " by node-"+m.addr) {
			n.Error("it does not name the other writer")
		}
	})
}
