//go:build binaries

package peers

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
)

// statusFlag serves muster-peer's status where the test can reach it.
const statusFlag = "--status=/var/lib/muster/status"

func (n *node) awaitStatus(what string, condition func(status.Report) bool) {
	n.Helper()
	n.await(what, func() bool {
		r, err := status.FetchReport(n.Context(), config.Status{Socket: n.dir + "/var/lib/muster/status"})
		return err == nil && condition(r)
	})
}

func TestTheAPIStaysInTheHostsFileWithoutAUsableRecord(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave)
	seed, n := c.launch(controlPlane).start(protokube135), c.launch(worker)
	external, standing := "api."+c.name, c.address(1)
	n.writeHostsBlock(standing + "\t" + c.api)
	c.addPod(external, seed.addr)
	c.startDNSController(seed, "1.35")
	n.start(musterPeer).awaitHosts(external, seed.addr)

	t.Log("the name was never published")
	n.checkHostsKeep(c.api, standing)

	t.Log("its address is outside the cluster's networks")
	const outside = "203.0.113.9"
	c.addPod(c.api, outside)
	seed.awaitHosts(c.api, outside)
	n.checkHostsKeep(c.api, standing)

	t.Log("it is deleted")
	c.deletePod(c.api, outside)
	c.addPod(external, c.address(2)) // published no earlier than the deletion, which protokube's hosts file does not show
	n.awaitHosts(external, seed.addr+","+c.address(2))
	n.checkHostsKeep(c.api, standing)
}

func TestASecondTakeoverDoesNotRestoreOlderAddresses(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave)
	seed, moved := c.startControlPlane(protokube135), c.address(1)
	n := c.launch(worker).start(musterPeer)
	n.awaitHosts(c.api, seed.addr)

	n.start(protokube135)
	c.movePod(c.api, seed.addr, moved)
	n.awaitHosts(c.api, moved)

	n.start(musterPeer, statusFlag, "--seeds="+c.address(2), "--gossip-listen=0.0.0.0:3990") // no peer finds it there
	n.awaitStatus("it is alone", func(r status.Report) bool { return len(r.Mesh.Members) == 0 })
	n.checkHostsKeep(c.api, moved)
	n.start(musterPeer, statusFlag)
	n.checkHostsKeep(c.api, moved)
	n.awaitStatus("it has a peer", func(r status.Report) bool { return len(r.Mesh.Members) > 0 })
}

// Package takeover tests what the control-plane tasks do, on a real control plane.
func TestAControlPlaneNodeGossipsAsItsUnitSpecifiesEvenWithoutAKubeconfig(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave)
	seed, n := c.startControlPlane(protokube135), c.launch(controlPlane)
	n.env = append(n.env, "KUBECONFIG=/var/lib/kops/missing")
	reportsKubeconfig := func(r status.Report) bool {
		return strings.Contains(r.AddonsAndLabels, "/var/lib/kops/missing: no such file") && slices.Contains(r.Problems, r.AddonsAndLabels)
	}
	n.peer = n.run(musterPeer.path, strings.Replace(n.unitFlags("1.35"), "--gossip=true", statusFlag, 1))
	n.awaitStatus("it reports the missing kubeconfig", reportsKubeconfig)
	if n.listens(3999) || n.resolve(c.api) != "" {
		t.Errorf("it gossips without --gossip; its hosts file:\n%s", n.readHosts())
	}
	n.start(musterPeer, statusFlag).awaitHosts(c.api, seed.addr)
	n.awaitStatus("it reports the missing kubeconfig", reportsKubeconfig)
}

func TestOtherNamesOfTheClusterStayAndFollow(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave)
	old, shop, far, foreign := "old."+c.name, "shop."+c.name, "far."+c.name, "bank.example.local"
	c.addPod(foreign, c.address(9))
	c.addPod(far, "203.0.113.9")
	c.addPod(shop, c.address(2))
	seed, n := c.startControlPlane(protokube135), c.launch(worker)
	seed.awaitHosts(foreign, c.address(9))
	n.writeHostsBlock(seed.addr+"\t"+c.api, c.address(1)+"\t"+old)
	n.start(musterPeer).awaitHosts(shop, c.address(2))
	c.movePod(shop, c.address(2), c.address(3))
	n.awaitHosts(shop, c.address(3))
	if n.resolve(old) != c.address(1) || n.resolve(foreign)+n.resolve(far) != "" {
		t.Errorf("want the name that was in the file, and no name or address outside the cluster:\n%s", n.readHosts())
	}
}

func TestMusterPeerExitsBesideARunningProtokube(t *testing.T) {
	t.Parallel()
	c := newCluster(t, bothProtocols)
	n := c.startControlPlane(protokube135)
	before := n.readHosts()
	for _, flags := range []string{"", weave.peerFlags} {
		p := n.run(musterPeer.path, n.unitFlags("1.35")+" "+flags)
		c.await("muster-peer exits", func() bool { return !p.running() })
		p.kill()
		if p.cmd.ProcessState.ExitCode() != 2 || !strings.Contains(p.log(), "stop protokube") {
			t.Errorf("%v; want exit status 2 and the advice to stop protokube", p.cmd.ProcessState)
		}
	}
	c.await("the hosts file is as protokube wrote it", func() bool { return bytes.Equal(n.readHosts(), before) })
}
