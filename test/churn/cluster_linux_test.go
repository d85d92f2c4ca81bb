//go:build binaries && full

package churn

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/testing/realpeer"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// Of the nodes the first run muster-peer, and the first of those an API server. The last fake writes as dns-controller does.
const (
	allNodes     = 60
	ourNodes     = 20
	controlPlane = 3
)

// Both names lead to the API servers.
const (
	clusterName = "churn.k8s.local"
	ourName     = "api.internal." + clusterName // by muster-peer --publish
	theirName   = "api." + clusterName          // by the fake dns-controller
)

var names = []string{ourName, theirName}

// A testCluster is a cluster in two zones. One goroutine uses it.
type testCluster struct {
	*testing.T
	binary, ca  string
	certificate tls.Certificate
	zones       [2]zone
	nodes       []*node
	counts      map[string]int // of what happened, by kind
	observedAt  time.Time      // when the last read of all hosts files began
	parted      bool
	joinedAt    time.Time // when the last partition ended
}

type node struct {
	index       int
	zone        zone
	addr        netip.Addr
	dir, secret string

	ours     *exec.Cmd               // while it runs
	theirs   *realpeer.Mesh          // while it runs
	server   *http.Server            // while it runs
	listener net.Listener            // the server's
	backAt   time.Time               // when the server last came back
	entries  map[string][]netip.Addr // in the hosts file at the last read
}

func newTestCluster(t *testing.T, binary string) *testCluster {
	ca := testca.New(t)
	w := &testCluster{T: t, binary: binary, ca: filepath.Join(t.TempDir(), "ca.crt"), certificate: ca.Issue(t, names...), zones: newZones(t)}
	w.counts = make(map[string]int)
	w.check(os.WriteFile(w.ca, ca.PEM(), 0o644))
	for i := range allNodes {
		n := &node{
			index: i, zone: w.zones[i%2], addr: netip.AddrFrom4([4]byte{10, 77, byte(i % 2), byte(i + 1)}),
			dir: t.TempDir(), secret: "old", entries: make(map[string][]netip.Addr),
		}
		w.check(os.WriteFile(n.dir+"/hosts", []byte("127.0.0.1\tlocalhost\n"), 0o644))
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (w *testCluster) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// start starts a node's peer, unless it runs.
func (w *testCluster) start(n *node) {
	switch {
	case n.ours != nil || n.theirs != nil:
	case n.index < ourNodes:
		w.startOurs(n)
	default:
		w.startTheirs(n)
	}
}

func (w *testCluster) startOurs(n *node) {
	cmd := exec.Command(w.binary, "--cloud=metal", "--cluster="+clusterName, "--node-name="+n.addr.String(),
		fmt.Sprintf("--gossip-listen=%s:3999", n.addr), fmt.Sprintf("--gossip-listen-secondary=%s:4000", n.addr), "--gossip-secret="+n.secret,
		fmt.Sprintf("--seeds=%s,%s,%s", w.nodes[0].addr, w.nodes[1].addr, w.nodes[2].addr),
		"--ca="+w.ca, "--hosts-file="+n.dir+"/hosts", "--state-dir="+n.dir, "--status=off")
	if n.index < controlPlane {
		cmd.Args = append(cmd.Args, "--publish="+ourName+"="+n.addr.String())
	} else {
		cmd.Args = append(cmd.Args, "--gossip-protocol-secondary=") // which only publishers act on
	}
	out, err := os.OpenFile(n.dir+"/log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	w.check(err)
	defer out.Close()
	cmd.Stderr, cmd.SysProcAttr = out, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	n.zone.must(w.T, cmd.Start)
	n.ours = cmd
}

// startTheirs starts a fake that dials the seeds, another of ours and another fake.
func (w *testCluster) startTheirs(n *node) {
	n.zone.must(w.T, func() error {
		n.theirs = realpeer.StartMesh(w.T, n.addr.String(), netip.AddrPortFrom(n.addr, 3999), n.secret)
		return nil
	})
	for _, i := range []int{0, 1, 2, controlPlane + n.index%(ourNodes-controlPlane), n.index - 2} {
		n.theirs.Join(netip.AddrPortFrom(w.nodes[i].addr, 3999), n.zone.dialFrom(n.addr))
	}
	if n.index == allNodes-1 {
		w.publish()
	}
}

// kill ends a node's peer without warning, and fails if it has ended by itself.
func (w *testCluster) kill(n *node) {
	if n.ours != nil {
		n.ours.Process.Kill()
		if n.ours.Wait(); n.ours.ProcessState.Exited() {
			w.Errorf("%s has ended with %s\n%s", n.addr, n.ours.ProcessState, n.log())
		}
	}
	if n.theirs != nil {
		if n.theirs.Dead() {
			w.Errorf("%s has ended under a burst", n.addr)
		}
		n.theirs.Stop()
	}
	n.ours, n.theirs = nil, nil
}

// freeze lets a muster-peer run for a moment, and then no more until it is thawed.
func (w *testCluster) freeze(n *node) {
	if w.thaw(n); n.ours != nil {
		time.Sleep(time.Millisecond)
		w.check(n.ours.Process.Signal(syscall.SIGSTOP))
	}
}

func (w *testCluster) thaw(n *node) {
	if n.ours != nil {
		w.check(n.ours.Process.Signal(syscall.SIGCONT))
	}
}

// serve starts or stops a node's API server.
func (w *testCluster) serve(n *node, up bool) {
	switch {
	case up && n.server == nil:
		n.server = &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ErrorLog: log.New(io.Discard, "", 0)}
		n.zone.must(w.T, func() (err error) {
			n.listener, err = tls.Listen("tcp4", n.addr.String()+":443", &tls.Config{Certificates: []tls.Certificate{w.certificate}})
			return err
		})
		go n.server.Serve(n.listener) // until Close
		n.backAt = time.Now()
	case !up && n.server != nil:
		n.server.Close()
		n.listener.Close() // Serve may not have begun
		n.server = nil
	}
}

// serving returns what the records should say.
func (w *testCluster) serving() string {
	var all []netip.Addr
	for _, n := range w.nodes[:controlPlane] {
		if n.server != nil {
			all = append(all, n.addr)
		}
	}
	return legacy.FormatAddrs(all)
}

// publish has the fake dns-controller write, if it runs.
func (w *testCluster) publish() {
	if writer := w.nodes[allNodes-1].theirs; writer != nil {
		writer.Put("dns/local/A/"+theirName, w.serving())
	}
}

func (w *testCluster) part(parted bool) {
	if parted == w.parted {
		return
	}
	for _, z := range w.zones {
		z.cut(w.T, parted)
	}
	w.parted, w.joinedAt = parted, time.Now()
}

// settling is how long a server must have been within a node's reach to count as one that answers: a check that began before may fail.
const settling = 25 * time.Second

func (w *testCluster) answers(server, to *node) bool {
	near := server.zone == to.zone || !w.parted && w.observedAt.Sub(w.joinedAt) > settling
	return near && server.server != nil && w.observedAt.Sub(server.backAt) > settling
}

// observe reads all hosts files, and fails if one has lost a server that answers, or its last.
func (w *testCluster) observe() {
	began := time.Now()
	for _, n := range w.nodes[:ourNodes] {
		for _, name := range names {
			was, is := n.entries[name], w.lookup(n, name)
			if !slices.Equal(was, is) {
				is = append(is, w.lookup(n, name)...) // a read beside a write may be torn
			}
			for _, s := range w.nodes[:controlPlane] {
				if slices.Contains(was, s.addr) && !slices.Contains(is, s.addr) {
					w.judge(n, s, name, is)
				}
			}
			n.entries[name] = is
		}
	}
	w.observedAt = began
}

func (w *testCluster) judge(n, lost *node, name string, left []netip.Addr) {
	if len(left) == 0 || w.answers(lost, n) {
		w.Fatalf("%s has lost %s for %s, and has %v\n%s", n.addr, lost.addr, name, left, n.log())
	}
	w.counts["removed-rightly"]++
}

func (w *testCluster) lookup(n *node, name string) []netip.Addr {
	content, err := os.ReadFile(n.dir + "/hosts")
	w.check(err)
	return hosts.Lookup(content, name)
}

// agree waits until every node has just the servers that run.
func (w *testCluster) agree(when string) {
	began := time.Now()
	w.observe()
	for _, n := range w.nodes {
		for _, name := range names {
			for ; n.resolve(name) != w.serving(); w.observe() {
				if time.Since(began) > 5*time.Minute {
					w.Fatalf("%s %s has %q for %s; want %s\n%s", when, n.addr, n.resolve(name), name, w.serving(), n.log())
				}
				time.Sleep(observeInterval)
			}
		}
	}
}

func (n *node) resolve(name string) string {
	if n.theirs != nil {
		return n.theirs.Value("dns/local/A/" + name)
	}
	return legacy.FormatAddrs(n.entries[name])
}

// log returns the end of a node's log; fakes have none.
func (n *node) log() []byte {
	all, _ := os.ReadFile(n.dir + "/log")
	return all[max(0, len(all)-4000):]
}
