//go:build binaries && full

package peers

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/systemdtest"
)

func TestTakeoverAndReleaseOnAWorker(t *testing.T) {
	t.Parallel()
	c := newCluster(t, bothProtocols)
	seed := c.startControlPlane(protokube135)
	n := c.boot(worker)
	n.awaitHosts(c.api, seed.addr)

	n.runCommand("takeover", protokubePath)
	n.runCommand("takeover --yes", musterPeerPath)
	n.checkHostsKeep(c.api, seed.addr)
	c.addPod(c.api, c.address(1))
	n.awaitHosts(c.api, seed.addr+","+c.address(1))

	n.runCommand("release --yes", protokubePath)
	c.movePod(c.api, c.address(1), c.address(2))
	n.awaitHosts(c.api, seed.addr+","+c.address(2))
}

// This is what muster install --via kops does on each new node.
func TestTakeoverOnAReplacedControlPlaneNodeKeepsTheWorkers(t *testing.T) {
	t.Parallel()
	for _, p := range []protocol{weave, memberlist} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, p)
			old := c.startControlPlane(protokube135)
			c.launch(worker).start(protokube135).awaitHosts(c.api, old.addr)
			old.terminate()

			n := c.boot(controlPlane)
			n.awaitHosts(c.api, old.addr)
			n.runCommand("takeover --yes", musterPeerPath)
			c.movePod(c.api, old.addr, n.addr)
			c.startDNSController(n, "1.35")
			c.awaitAllHosts(c.api, n.addr)
			n.runCommand("status", musterPeerPath)
		})
	}
}

// Paths on a node.
const (
	protokubePath  = "/opt/kops/bin/protokube"
	musterPeerPath = "/usr/bin/muster-peer"
)

// boot launches an instance on which systemd runs protokube by kOps's unit, and muster-peer is installed.
func (c *cluster) boot(r role) *node {
	c.Helper()
	m := systemdtest.New(c.T)
	m.Start(c.T)
	n := c.newNode(r)
	n.machine = m
	check(c.T, shell("mount -n --no-canonicalize --bind %s %s/net", m.Path("/proc/1/ns/net"), n.dir))
	n.connect()
	for path, content := range n.files() {
		m.Write(c.T, path, content)
	}
	m.Install(c.T, binary(protokube135.path), protokubePath)
	m.Install(c.T, binary(musterPeer.path), musterPeerPath)
	m.Write(c.T, "/etc/sysconfig/protokube", strings.Join(n.env, "\n")+"\n")
	m.Write(c.T, "/lib/systemd/system/protokube.service", "[Service]\nExecStart="+protokubePath+" "+n.unitFlags("1.35")+
		"\nEnvironmentFile=/etc/sysconfig/protokube\nRestart=always\nRestartSec=3s\nStartLimitInterval=0\n")
	m.Must(c.T, "systemctl", "daemon-reload")
	m.Must(c.T, "systemctl", "start", "protokube")
	return n
}

// runCommand runs a command of muster-peer, which has to succeed, and waits until protokube's unit runs a binary.
func (n *node) runCommand(args, wantRunning string) {
	n.Helper()
	n.Logf("$ muster-peer %s\n%s", args, n.machine.Must(n.T, strings.Fields("muster-peer "+args)...))
	want, err := os.Stat(n.machine.Path(wantRunning))
	check(n.T, err)
	n.await("protokube.service runs "+wantRunning, func() bool {
		pid := strings.TrimSpace(n.machine.Must(n.T, "systemctl", "show", "--value", "-p", "MainPID", "protokube"))
		running, err := os.Stat(n.machine.Path("/proc/" + pid + "/exe"))
		return err == nil && os.SameFile(running, want)
	})
}
