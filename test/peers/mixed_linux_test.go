//go:build binaries

package peers

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestMixedClustersAgreeOnTheirHostsFiles(t *testing.T) {
	t.Parallel()
	for _, p := range []protocol{weave, memberlist, bothProtocols.withSecret("hush")} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, p)
			first := c.startControlPlane(protokube135)
			second := c.launch(controlPlane).start(musterPeer)
			for _, k := range []kind{protokube135, protokube136, musterPeer, musterPeer136} {
				c.launch(worker).start(k)
			}
			c.awaitAllHosts(c.api, first.addr)

			t.Log("a second API server starts")
			c.addPod(c.api, second.addr)
			c.awaitAllHosts(c.api, first.addr, second.addr)

			t.Log("dns-controller moves to the node with muster-peer, and is upgraded")
			kopsController := "kops-controller.internal." + c.name
			c.startDNSController(second, "1.36")
			c.addPod(kopsController, second.addr)
			c.deletePod(c.api, first.addr)
			c.awaitAllHosts(c.api, second.addr)
			c.awaitAllHosts(kopsController, second.addr)
		})
	}
}

func TestARestartedDNSControllerPublishesThroughMusterPeer(t *testing.T) {
	t.Parallel()
	for _, p := range []protocol{weave, memberlist} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, p)
			n := c.startControlPlane(musterPeer)
			c.launch(worker).start(protokube135).awaitHosts(c.api, n.addr)
			c.startDNSController(n, "1.35")
			c.addPod(c.api, c.address(1))
			c.awaitAllHosts(c.api, n.addr, c.address(1))
		})
	}
}

func TestAPeerWithAnotherSecretLearnsNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave.withSecret("hush"))
	n := c.startControlPlane(protokube135)
	outsider := c.launch(worker).start(musterPeer, "--gossip-secret=another")
	c.launch(worker).start(musterPeer).awaitHosts(c.api, n.addr)
	outsider.awaitListening()
	outsider.checkHostsKeep(c.api, "")
}

// dns-controller tells only a few members of a change, and protokube passes nothing on until its next full state exchange.
func TestMusterPeerRelaysAChangeToProtokubeOnMemberlist(t *testing.T) {
	t.Parallel()
	c := newCluster(t, memberlist)
	n := c.startControlPlane(musterPeer)
	for range 8 {
		c.launch(worker).start(protokube135).awaitListening()
	}
	c.awaitAllHosts(c.api, n.addr)
	added := c.expectChange(c.address(1), c.nodes)
	c.addPod(c.api, added.addr)
	awaitChanges(timeout, added)
	if delay := added.delay(); !added.complete() || delay > 3*kopsInterval {
		t.Errorf("the last hosts file had the address after %v", delay)
	}
}

func TestMembersAdvertiseAReachableAddress(t *testing.T) {
	t.Parallel()
	c := newCluster(t, memberlist)
	seed, n := c.launch(controlPlane).start(protokube135), c.launch(worker)
	// As on Hetzner, the default route has a public address. A container bridge has a private one.
	check(t, shell(`nsenter --net=%s/net ip -batch - <<-END
		link add docker0 up type bridge
		address add 172.17.0.1/16 dev docker0
		link add public up type bridge
		address add 198.51.100.7/32 dev public
		route add 10.0.0.0/8 via %s dev eth0 onlink
		route replace default dev public
	END`, n.dir, router))
	seed.awaitListening()
	n.start(musterPeer)
	c.await("protokube lists the node's address", func() bool {
		return strings.Contains(c.gossip("inspect "+seed.addr+":4000"), n.addr+":4000")
	})
}

func TestTheConnectionLimitOfKopsIsEnforced(t *testing.T) {
	t.Parallel()
	const limit = 2
	c := newCluster(t, weave)
	seed := c.startControlPlane(protokube135) // and dns-controller, which is a peer as well
	for range limit {
		c.launch(worker).start(protokube135).awaitListening()
	}
	n := c.launch(worker)
	n.env = append(n.env, fmt.Sprint("GOSSIP_DNS_CONN_LIMIT=", limit))
	n.start(musterPeer).awaitHosts(c.api, seed.addr)
	time.Sleep(kopsInterval) // for all peers to dial it
	// A refused connection is open for a moment.
	if !poll(kopsInterval, func() bool { return n.countConnections(3998, 3999) <= limit }) {
		t.Errorf("%d connections; want at most %d", n.countConnections(3998, 3999), limit)
	}
}
