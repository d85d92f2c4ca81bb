package failover

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/testing/testca"
)

const recoveryTimeout = 20 * time.Second

const (
	apiPort    = 6443
	serverName = "kubernetes"
	balancer   = "127.0.0.1:6444"
)

// testbed is a worker with muster-agent and clients, and API servers, each in its own network namespace.
type testbed struct {
	t       testing.TB
	dir     string
	self    string
	agent   string
	sup     *proc.Supervisor
	net     *netns.Network
	worker  *netns.Node
	servers []*machine
	running *proc.Process // muster-agent
	manager *manager      // of the worker's services
	clients *proc.Process
	lasting int // number of long-lived connections
	rivals  []*rival

	rivalsStarted time.Time // when last
}

type machine struct {
	*netns.Node
	testbed *testbed
	proc    *proc.Process
	life    string // what proc calls itself
	mode    mode
}

func (m *machine) addr() netip.AddrPort { return netip.AddrPortFrom(m.IPv4, apiPort) }

// newTestbed starts everything: API servers, of which the agent knows the first three, and long-lived connections.
func newTestbed(t testing.TB, servers, lasting int) *testbed {
	t.Helper()
	w := emptyTestbed(t)
	w.lasting = lasting
	w.worker = w.node("worker")
	// When a lost request is sent again must not depend on this machine's choice: under BBR, TCP_THIN_LINEAR_TIMEOUTS has no
	// effect on a quiet connection. Reno is what every namespace may choose.
	argv := w.worker.Wrap([]string{"/bin/sh", "-c", "echo reno > /proc/sys/net/ipv4/tcp_congestion_control"})
	if err := run(t.Context(), argv[0], argv[1:]...); err != nil {
		t.Log("the worker keeps this machine's congestion control:", err)
	}
	for i := range servers {
		m := &machine{Node: w.node(fmt.Sprintf("server-%d", i+1)), testbed: w}
		w.servers = append(w.servers, m)
	}
	for _, m := range w.servers {
		m.mode.Slice = w.addrs(w.servers[:3])
		m.start()
	}
	w.manager = newManager(t, w.path("manager.sock"))
	w.startAgent(w.config(w.addrs(w.servers[:3]), nil))
	w.startClients()
	return w
}

// emptyTestbed starts a network without nodes, and writes the certificates of API servers.
func emptyTestbed(t testing.TB) *testbed {
	t.Helper()
	bin := binariesDir(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	w := &testbed{t: t, dir: t.TempDir(), self: self, agent: filepath.Join(bin, "muster-agent"), sup: proc.New(nil)}
	w.background(w.sup.Run)
	if w.net, err = netns.New(netns.Config{Supervisor: w.sup, Self: self, LogDir: w.dir}); err != nil {
		t.Fatal(err)
	}
	w.background(w.net.Run)
	testca.Write(t, w.dir, serverName)
	return w
}

// background runs a function until the test ends, in reverse order of starting.
func (w *testbed) background(run func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- run(ctx) }()
	w.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			w.t.Errorf("%v", err)
		}
	})
}

func (w *testbed) node(name string) *netns.Node {
	w.t.Helper()
	n, err := w.net.AddNode(w.t.Context(), netns.NodeSpec{Name: name, HostsFile: filepath.Join(w.dir, name+".hosts")})
	if err != nil {
		w.t.Fatal(err)
	}
	return n
}

func (w *testbed) path(name string) string { return filepath.Join(w.dir, name) }

func (w *testbed) start(name, path string, node *netns.Node, args ...string) *proc.Process {
	w.t.Helper()
	p, err := w.sup.Start(w.t.Context(), proc.Spec{Name: name, Path: path, Args: args, Wrap: node.Wrap, LogFile: w.path(name + ".log")})
	if err != nil {
		w.t.Fatal(err)
	}
	return p
}

func (w *testbed) addrs(machines []*machine) (addrs []netip.AddrPort) {
	for _, m := range machines {
		addrs = append(addrs, m.addr())
	}
	return addrs
}

// config writes the agent's configuration.
func (w *testbed) config(addresses, loadBalancer []netip.AddrPort) string {
	w.t.Helper()
	list := func(addrs []netip.AddrPort) string {
		texts := make([]string, len(addrs))
		for i, a := range addrs {
			texts[i] = strconv.Quote(a.String())
		}
		return "[" + strings.Join(texts, ", ") + "]"
	}
	text := fmt.Sprintf(`cluster: failover.test
node: worker
role: worker
stateDir: state
ca: ca.crt
services:
- name: api.internal
  ca: ca.crt
  serverName: %s
  addresses: %s
  loadBalancer: %s
  balance: %s
endpointSlice: {tokenFile: token}
hosts: {disabled: true}
status: {socket: status}
`, serverName, list(addresses), list(loadBalancer), balancer)
	for name, content := range map[string]string{"node.yaml": text, "token": "none\n"} {
		if err := os.WriteFile(w.path(name), []byte(content), 0o600); err != nil {
			w.t.Fatal(err)
		}
	}
	return w.path("node.yaml")
}

func (w *testbed) startAgent(config string) {
	w.t.Helper()
	sockets := w.manager.sockets()
	p, err := w.sup.Start(w.t.Context(), proc.Spec{
		Name: "agent", Path: w.self, Args: []string{"activated", w.manager.path, strconv.Itoa(len(sockets)), w.agent, "--config", config},
		Files: sockets, Wrap: w.worker.Wrap, LogFile: w.path("agent.log"),
	})
	if err != nil {
		w.t.Fatal(err)
	}
	w.running = p
}

func (w *testbed) startClients() {
	w.clients = w.start("clients", w.self, w.worker, "clients", balancer, w.path(testca.CA), strconv.Itoa(w.lasting), w.path("clients.sock"))
	w.waitHealthy(time.Minute)
}

// restartClients spreads the connections over the first three servers again.
func (w *testbed) restartClients() {
	w.t.Helper()
	w.stopClients()
	w.waitBalancing(w.servers[:3])
	for _, r := range w.rivals {
		r.restart()
	}
	w.rivalsStarted = time.Now()
	w.startClients()
	for _, r := range w.rivals {
		r.waitServed()
	}
}

// waitBalancing waits until the agent prefers some servers: a fault of one without connections would show nothing.
func (w *testbed) waitBalancing(over []*machine) {
	w.t.Helper()
	want := w.addrs(over)
	var got []netip.AddrPort
	for began := time.Now(); time.Since(began) < recoveryTimeout; time.Sleep(50 * time.Millisecond) {
		report, err := status.FetchReport(w.t.Context(), config.Status{Socket: w.path("status")})
		if err != nil || len(report.Services) != 1 {
			continue
		}
		got = nil
		for _, e := range report.Services[0].Serving {
			got = append(got, e.Addr)
		}
		first := slices.Clone(got[:min(len(want), len(got))])
		slices.SortFunc(first, netip.AddrPort.Compare)
		if slices.Equal(first, want) {
			return
		}
	}
	w.t.Fatalf("the agent balances over %v and not over %v", got, want)
}

func (w *testbed) stopClients() {
	w.t.Helper()
	if err := w.clients.Kill(); err != nil {
		w.t.Fatal(err)
	}
	<-w.clients.Exited()
}

// report returns the clients' report.
func (w *testbed) report(s since) (report, error) {
	var r report
	return r, post(w.t.Context(), w.path("clients.sock"), "/report", s, &r)
}

// waitHealthy waits until all long-lived connections work and new ones succeed.
func (w *testbed) waitHealthy(timeout time.Duration) {
	w.t.Helper()
	var r report
	var err error
	began := time.Now()
	for time.Since(began) < timeout {
		second := time.Now()
		time.Sleep(time.Second)
		if r, err = w.report(since{Moment: second, After: second}); err == nil && r.Unusable == 0 && r.New > 0 && r.FailedNew == 0 && r.Recovery <= 0 {
			return
		}
	}
	w.t.Fatalf("after %s: %+v, %v; the agent says:\n%s", timeout, r, err, w.running.Tail(15))
}

func (m *machine) start() {
	m.testbed.t.Helper()
	os.Remove(m.control())
	m.life = fmt.Sprintf("%s/%d", m.Name, time.Now().UnixNano())
	m.proc = m.testbed.start(m.Name, m.testbed.self, m.Node, "server", m.addr().String(), m.testbed.path(testca.Cert), m.testbed.path(testca.Key), m.control(), m.life)
	m.apply()
}

func (m *machine) control() string { return m.testbed.path(m.Name + ".sock") }

// apply sends the server its mode.
func (m *machine) apply() {
	m.testbed.t.Helper()
	var err error
	for range 200 {
		if err = post(m.testbed.t.Context(), m.control(), "/mode", m.mode, nil); err == nil {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	m.testbed.t.Fatalf("%s: %v\n%s", m.Name, err, m.proc.Tail(5))
}

func (m *machine) set(change func(*mode)) {
	m.testbed.t.Helper()
	change(&m.mode)
	m.apply()
}

func (m *machine) signal(s syscall.Signal) {
	m.testbed.t.Helper()
	if err := m.proc.Signal(s); err != nil {
		m.testbed.t.Fatal(err)
	}
}

func (m *machine) kill() {
	m.testbed.t.Helper()
	if err := m.proc.Kill(); err != nil {
		m.testbed.t.Fatal(err)
	}
	<-m.proc.Exited()
}

// killAtOnce kills servers so that no client of one gets to the next in between.
func killAtOnce(servers []*machine) {
	for _, m := range servers {
		m.signal(syscall.SIGSTOP)
	}
	for _, m := range servers {
		m.kill()
	}
}

func (w *testbed) cut(name string) {
	w.t.Helper()
	if err := w.net.Cut(w.t.Context(), name); err != nil {
		w.t.Fatal(err)
	}
}

func (w *testbed) restore(name string) {
	w.t.Helper()
	if err := w.net.Restore(w.t.Context(), name); err != nil {
		w.t.Fatal(err)
	}
}

// blackhole loses all packets from one node to another, by a neighbour entry with an unused MAC address.
func (w *testbed) blackhole(from *netns.Node, to netip.Addr) { w.neighbour(from, to, "replace") }

// clearNeighbour removes the entry again.
func (w *testbed) clearNeighbour(from *netns.Node, to netip.Addr) { w.neighbour(from, to, "del") }

// pinNeighbours makes the neighbour entries between the worker and servers permanent.
func (w *testbed) pinNeighbours(servers []*machine) {
	w.t.Helper()
	for _, m := range servers {
		w.neighbour(w.worker, m.IPv4, "change")
		w.neighbour(m.Node, w.worker.IPv4, "change")
	}
}

// unpinNeighbours undoes pinNeighbours.
func (w *testbed) unpinNeighbours(servers []*machine) {
	w.t.Helper()
	for _, m := range servers {
		w.clearNeighbour(w.worker, m.IPv4)
		w.clearNeighbour(m.Node, w.worker.IPv4)
	}
}

func (w *testbed) neighbour(from *netns.Node, to netip.Addr, verb string) {
	w.t.Helper()
	pid := strconv.Itoa(from.Holder().PID())
	link, err := exec.Command("nsenter", "-t", pid, "-n", "ip", "-o", "route", "get", to.String()).Output()
	if err != nil {
		w.t.Fatal(err)
	}
	fields := strings.Fields(string(link))
	dev := ""
	for i, f := range fields[:len(fields)-1] {
		if f == "dev" {
			dev = fields[i+1]
		}
	}
	args := []string{"-t", pid, "-n", "ip", "neigh", verb, to.String(), "dev", dev}
	switch verb {
	case "replace":
		args = append(args, "lladdr", "02:00:00:00:00:fe", "nud", "permanent")
	case "change":
		args = append(args, "nud", "permanent")
	}
	if out, err := exec.Command("nsenter", args...).CombinedOutput(); err != nil {
		w.t.Fatalf("ip neigh %s: %v: %s", verb, err, out)
	}
}
