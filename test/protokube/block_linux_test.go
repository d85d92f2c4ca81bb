//go:build protokube

package protokube

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/testing/realpeer"
)

const (
	clusterName = "atlas.k8s.local"
	api         = "api.internal." + clusterName
	shop        = "shop." + clusterName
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

func TestTheAPIStaysWhenOnlyAnotherNameIsAccepted(t *testing.T) {
	for name, write := range map[string]func(*realpeer.Mesh){
		"unpublished": func(*realpeer.Mesh) {},
		"outside":     func(p *realpeer.Mesh) { p.Put(key(api), "203.0.113.9") },
		"empty":       func(p *realpeer.Mesh) { p.Put(key(api), "") },
		"withdrawn":   func(p *realpeer.Mesh) { p.Withdraw(key(api)) },
	} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(n *network) {
				peer, m := n.mesh(one), n.newMachine()
				write(peer)
				peer.Put(key("api."+clusterName), two)
				m.block(one + "\t" + api)
				m.start(m.flags(one))
				m.awaitHosts("api."+clusterName, two)
				m.keeps(api, one)
			})
		})
	}
}

func TestASecondTakeOverDoesNotGoBack(t *testing.T) {
	inNetwork(t, func(n *network) {
		peer, m := n.mesh(one), n.newMachine()
		peer.Put(key(api), one)
		kill := m.start(m.flags(one))
		m.awaitHosts(api, one)
		kill()

		// protokube had its place back while the control plane moved.
		nextSecond()
		peer.Put(key(api), two)
		m.block(two + "\t" + api)
		kill = m.start(m.flags("10.0.16.9"))
		m.awaitStatus("it is alone", problem("no peer on another node is reachable"))
		m.keeps(api, two)
		kill()
		m.start(m.flags(one))
		m.keeps(api, two)
		m.awaitStatus("it has a peer", func(r status.Report) bool { return len(r.Mesh.Members) == 1 })
	})
}

// The golden unit of 1.35 is of a cluster with DNS. Package takeover tests add-ons and node labels on a real control plane.
func TestAControlPlaneNodeGossipsAsItsUnitSpecifiesEvenIfAddonsFail(t *testing.T) {
	inNetwork(t, func(n *network) {
		const name = "api.internal.minimal.example.com"
		peer, m := n.mesh(one), n.newMachine()
		peer.Put(key(name), one)
		flags := n.unitFlags("1.35") + " --status=/var/lib/muster/status"
		undone := func(r status.Report) bool {
			return strings.Contains(r.AddonsAndLabels, "/var/lib/kops/kubeconfig: no such file") && slices.Contains(r.Problems, r.AddonsAndLabels)
		}
		kill := m.start(flags)
		m.awaitStatus("it reports what the add-ons lack", undone)
		if conn, err := dial(n.Context(), meshAt(m.addr)); err == nil || m.resolve(name) != "" {
			n.Errorf("it gossips: connection %v, and the API is %q", conn, m.resolve(name))
		}
		kill()
		m.start(flags + " --gossip=true --seeds=" + one)
		m.awaitHosts(name, one)
		m.awaitStatus("it reports what the add-ons lack", undone)
	})
}

func TestNamesOfServicesStayAndFollow(t *testing.T) {
	inNetwork(t, func(n *network) {
		peer, m := n.mesh(one), n.newMachine()
		m.block(one+"\t"+api, "10.0.16.70\told."+clusterName)
		peer.Put(key("bank.example.com"), two)
		peer.Put(key("far."+clusterName), "203.0.113.9")
		m.start(m.flags(one))
		for _, addr := range []string{"10.0.16.80", "10.0.16.81"} {
			nextSecond()
			peer.Put(key(shop), addr)
			m.awaitHosts(shop, addr)
		}
		if m.resolve("old."+clusterName) != "10.0.16.70" || m.resolve("bank.example.com")+m.resolve("far."+clusterName) != "" {
			n.Errorf("want the name that stood there, and none beyond the bounds:\n%s", m.read("etc/hosts"))
		}
	})
}

func TestMembersAdvertiseAReachableAddress(t *testing.T) {
	for name, route := range map[string]func(*machine){"private": func(*machine) {}, "public": (*machine).routeByPublicAddress} {
		t.Run(name, func(t *testing.T) {
			inNetwork(t, func(n *network) {
				member, m := realpeer.StartMember(n, "real", memberAt(one)), n.newMachine()
				route(m)
				m.start(m.flags(one) + "--networks=10.0.0.0/16")
				n.await("it joins", func() bool { return member.Members() == 2 })
				if got := member.Addrs(); !slices.Contains(got, memberAt(m.addr).String()) {
					n.Errorf("members are at %v; want %s among them", got, m.addr)
				}
			})
		})
	}
}

// Real members end if no seed answers at their start. Ours waits, is a seed to them, and passes on what one of them tells a few.
func TestOneOfOursCarriesAChangeToAllRealMembers(t *testing.T) {
	inNetwork(t, func(n *network) {
		m := n.newMachine()
		m.start(m.flags("10.0.16.99") + "--gossip-protocol=memberlist --gossip-listen=0.0.0.0:4000 --gossip-protocol-secondary=")
		m.awaitStatus("it is alone", problem("no peer on another node is reachable"))
		n.await("it listens", func() bool { return strings.Contains(n.gossip("inspect "+m.addr+":4000"), "alive") })
		var members []*realpeer.Member
		for i := range 12 {
			members = append(members, realpeer.StartMember(n, fmt.Sprint("real-", i), memberAt(fmt.Sprint("10.0.16.", i+1)), memberAt(m.addr)))
		}
		m.awaitStatus("it knows all", func(r status.Report) bool { return len(r.Mesh.Members) == len(members) })
		n.await("ours is among the few who are told", func() bool {
			members[0].Put(key(api), two)
			nextSecond()
			return m.resolve(api) == two
		})
		began := time.Now()
		for _, member := range members {
			n.await("all have it", func() bool { return member.Value(key(api)) == two })
		}
		if took := time.Since(began); took > 5*time.Second {
			n.Errorf("it took %v", took)
		}
	})
}

func TestKopsConnectionLimitIsEnforced(t *testing.T) {
	inNetwork(t, func(n *network) {
		peers, m := []*realpeer.Mesh{n.mesh(one), n.mesh(two), n.mesh("10.0.16.3")}, n.newMachine()
		m.env = []string{"GOSSIP_DNS_CONN_LIMIT=2"}
		m.start(m.flags(one))
		for i, p := range peers {
			p.Put(key(fmt.Sprint(i, shop)), one)
			p.Join(meshAt(m.addr), dial)
			if i < 2 {
				m.awaitHosts(fmt.Sprint(i, shop), one)
			}
		}
		m.keeps("2"+shop, "")
		peers[1].Stop()
		m.awaitHosts("2"+shop, one)
	})
}

func TestBesideARunningProtokubeItEnds(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.mesh(one)
		realpeer.StartMember(n, "real", memberAt(one))
		m := n.newMachine()
		n.sh("umount %s/net; mount --bind /proc/$PPID/ns/net %[1]s/net", m.root) // it is their machine
		m.refuses(m.flags(two), 2, "stop protokube")
		m.refuses(m.flags(two)+"--gossip-protocol-secondary=", 2, "stop protokube")
	})
}
