package labgate

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
)

// fakeObserver is a fake cluster, healthy until a test changes it.
type fakeObserver struct {
	layout      lab.Layout
	observation lab.Observation
	observeErr  error
	running     map[string][]lab.Running
	runningErr  error
	agent       status.Report
	agentErr    error
	callErr     error
	ready       []string
	nodesErr    error
	waits       string // what a worker's boot waits for
}

func (w *fakeObserver) Layout() lab.Layout                      { return w.layout }
func (w *fakeObserver) Observe(string) (lab.Observation, error) { return w.observation, w.observeErr }
func (w *fakeObserver) Running(name string) ([]lab.Running, error) {
	return w.running[name], w.runningErr
}
func (w *fakeObserver) NodesReady(context.Context) ([]string, error) { return w.ready, w.nodesErr }
func (w *fakeObserver) Report(context.Context, string, lab.Component) (status.Report, error) {
	return w.agent, w.agentErr
}
func (w *fakeObserver) Call(context.Context, string, netip.AddrPort, string, string) error {
	return w.callErr
}

func (w *fakeObserver) BootStatus(string) (string, error) { return w.waits, nil }
func (w *fakeObserver) RunningComponents(string) ([]lab.Component, error) {
	return []lab.Component{lab.Agent}, nil
}

// healthy is a cluster of two control-plane nodes and three workers in two
// groups, in which every gate passes.
func healthy(t *testing.T) *fakeObserver {
	t.Helper()
	c := &cluster.Cluster{
		Name:    "t.k8s.local",
		DNSType: cluster.DNSPrivate,
		Cloud:   cluster.AWS,
		API:     cluster.API{LoadBalancer: &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}},
		Groups: []cluster.Group{
			{Name: "cp", Role: cluster.RoleControlPlane, MinSize: 2},
			{Name: "a", Role: cluster.RoleNode, MinSize: 2},
			{Name: "b", Role: cluster.RoleNode, MinSize: 1},
		},
	}
	layout, err := lab.NewLayout(c, netip.MustParsePrefix("127.9.0.0/16"))
	if err != nil {
		t.Fatal(err)
	}
	w := &fakeObserver{layout: layout, running: make(map[string][]lab.Running)}
	w.observation.Streak = map[probe.Path]int{probe.ByName: requiredProbes, probe.LocalBalancer: requiredProbes}
	serving := status.ServiceView{Name: "api.internal.t.k8s.local"}
	for _, n := range layout.ControlPlane() {
		serving.Serving = append(serving.Serving, endpoint.Endpoint{Addr: netip.AddrPortFrom(n.Addr, lab.APIPort), Sources: []endpoint.Source{endpoint.Stream}})
	}
	w.agent = status.Report{Binary: "muster-agent", Hosts: "ok", Stream: "127.9.1.1:7947", Services: []status.ServiceView{serving}}
	for _, n := range layout.Nodes {
		w.ready = append(w.ready, n.Name)
	}
	return w
}

func TestGates(t *testing.T) {
	broken := errors.New("cannot look")
	gossip := lab.Running{Component: lab.Peer, PID: 7}
	hidden := lab.Running{Component: lab.Kubelet, PID: 8, Sockets: []proc.Socket{{Network: "udp", Local: netip.MustParseAddrPort("127.9.2.1:4000")}}}
	for _, tt := range []struct {
		name  string
		gate  func(gates, lab.Node) reconcile.Gate
		spoil func(*fakeObserver)
		want  journal.Verdict
	}{
		{"proven passes when every address answers", gates.endpointsGate, nil, journal.Pass},
		{"proven fails when one does not", gates.endpointsGate, func(w *fakeObserver) { w.callErr = broken }, journal.Fail},
		{"the balancer's gate passes when it answers", func(g gates, _ lab.Node) reconcile.Gate { return g.loadBalancerGate() }, nil, journal.Pass},
		{"the balancer's gate fails when it does not", func(g gates, _ lab.Node) reconcile.Gate { return g.loadBalancerGate() }, func(w *fakeObserver) { w.callErr = broken }, journal.Fail},
		{"an agent that serves all is ready", gates.daemonReadyGate, nil, journal.Pass},
		{"an agent that waits for the hosts block is ready", gates.daemonReadyGate, func(w *fakeObserver) { w.agent.Problems = []string{"hosts block: waiting for the lock of /etc/hosts"} }, journal.Pass},
		{"an agent with another problem is not", gates.daemonReadyGate, func(w *fakeObserver) { w.agent.Problems = []string{"not enrolled yet"} }, journal.Fail},
		{"an agent that lacks a server is not", gates.daemonReadyGate, func(w *fakeObserver) { w.agent.Services[0].Serving = w.agent.Services[0].Serving[:1] }, journal.Fail},
		{"an agent that reports no service at all is not", gates.daemonReadyGate, func(w *fakeObserver) { w.agent.Services = nil }, journal.Fail},
		{"an agent that does not answer is unknown", gates.daemonReadyGate, func(w *fakeObserver) { w.agentErr = broken }, journal.Unknown},
		{"hosts handed over", gates.ownsHostsGate, nil, journal.Pass},
		{"hosts still waited for", gates.ownsHostsGate, func(w *fakeObserver) { w.agent.Hosts = "waiting for the lock" }, journal.Fail},
		{"hosts not to be seen", gates.ownsHostsGate, func(w *fakeObserver) { w.agentErr = broken }, journal.Unknown},
		{"paths proven", gates.reachesAPIGate, nil, journal.Pass},
		{"one probe short of proof", gates.reachesAPIGate, func(w *fakeObserver) { w.observation.Streak[probe.LocalBalancer]-- }, journal.Fail},
		{"paths not to be seen", gates.reachesAPIGate, func(w *fakeObserver) { w.observeErr = broken }, journal.Unknown},
		{"every worker steady", func(g gates, _ lab.Node) reconcile.Gate { return g.allReachAPIGate() }, nil, journal.Pass},
		{"no worker is not every worker", func(g gates, _ lab.Node) reconcile.Gate { return g.allReachAPIGate() }, func(w *fakeObserver) { w.layout.Nodes = w.layout.ControlPlane() }, journal.Fail},
		{"a boot that is over", gates.bootedGate, nil, journal.Pass},
		{"a boot that waits", gates.bootedGate, func(w *fakeObserver) { w.waits = "it finds no seed" }, journal.Fail},
		{"node ready", gates.nodeReadyGate, nil, journal.Pass},
		{"node not ready", gates.nodeReadyGate, func(w *fakeObserver) { w.ready = nil }, journal.Fail},
		{"nodes not to be listed", gates.nodeReadyGate, func(w *fakeObserver) { w.nodesErr = broken }, journal.Unknown},
		{"no gossip", func(g gates, n lab.Node) reconcile.Gate { return g.noGossipGate([]lab.Node{n}) }, nil, journal.Pass},
		{"a gossip process", func(g gates, n lab.Node) reconcile.Gate { return g.noGossipGate([]lab.Node{n}) }, func(w *fakeObserver) { w.running["a-1"] = []lab.Running{gossip} }, journal.Fail},
		{"a gossip port under another name", func(g gates, n lab.Node) reconcile.Gate { return g.noGossipGate([]lab.Node{n}) }, func(w *fakeObserver) { w.running["a-1"] = []lab.Running{hidden} }, journal.Fail},
		{"processes not to be seen", func(g gates, n lab.Node) reconcile.Gate { return g.noGossipGate([]lab.Node{n}) }, func(w *fakeObserver) { w.runningErr = broken }, journal.Unknown},
		{"control plane healthy", func(g gates, _ lab.Node) reconcile.Gate { return g.healthyGate() }, nil, journal.Pass},
		{"an API server that is not ready", func(g gates, _ lab.Node) reconcile.Gate { return g.healthyGate() }, func(w *fakeObserver) { w.callErr = broken }, journal.Fail},
		{"a control-plane node that does not know its fellow", func(g gates, _ lab.Node) reconcile.Gate { return g.healthyGate() }, func(w *fakeObserver) { w.agent.Services[0].Serving = w.agent.Services[0].Serving[1:] }, journal.Fail},
		{"a control-plane daemon that does not answer", func(g gates, _ lab.Node) reconcile.Gate { return g.healthyGate() }, func(w *fakeObserver) { w.agentErr = broken }, journal.Unknown},
		{"the worker-facing service", gates.servesWorkersGate, nil, journal.Pass},
		{"the worker-facing service beside a program that owns the hosts block", gates.servesWorkersGate, func(w *fakeObserver) { w.agent.Problems = []string{"hosts block: waiting for the lock of /etc/hosts"} }, journal.Pass},
		{"the worker-facing service with a problem", gates.servesWorkersGate, func(w *fakeObserver) { w.agent.Problems = []string{"x"} }, journal.Fail},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := healthy(t)
			worker := w.layout.Workers()[0]
			if tt.spoil != nil {
				tt.spoil(w)
			}
			got, reason := tt.gate(gates{observer: w, cluster: "t.k8s.local"}, worker).Check(t.Context())
			if got != tt.want || reason == "" {
				t.Errorf("got %s, %q; want %s and a reason", got, reason, tt.want)
			}
		})
	}
}

// A process gossips if it listens on a gossip port, Muster's own or one of kOps's
// four, and so does every muster-peer, whatever its ports.
func TestGossipIsGoneOnlyWithEveryProcessAndPort(t *testing.T) {
	listener := func(component lab.Component, network string, port uint16) lab.Running {
		return lab.Running{Component: component, Sockets: []proc.Socket{{Network: network, Local: netip.AddrPortFrom(netip.MustParseAddr("127.9.2.1"), port)}}}
	}
	for _, tt := range []struct {
		name    string
		running lab.Running
		want    journal.Verdict
	}{
		{"nothing at all", lab.Running{Component: lab.Kubelet}, journal.Pass},
		{"an agent and its balancer", listener(lab.Agent, "tcp", 6444), journal.Pass},
		{"a peer that listens nowhere", lab.Running{Component: lab.Peer}, journal.Fail},
		{"a peer on ports of its own", listener(lab.Peer, "tcp", 13999), journal.Fail},
		{"Muster's own overlay", listener(lab.Agent, "udp", config.MeshPort), journal.Fail},
		{"dns-controller's memberlist", listener(lab.UnknownProcess, "udp", 3993), journal.Fail},
		{"dns-controller's mesh", listener(lab.UnknownProcess, "tcp", 3998), journal.Fail},
		{"protokube's mesh", listener(lab.UnknownProcess, "tcp", 3999), journal.Fail},
		{"protokube's memberlist", listener(lab.UnknownProcess, "tcp", 4000), journal.Fail},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := healthy(t)
			n := w.layout.Workers()[0]
			w.running[n.Name] = []lab.Running{tt.running}
			if got, reason := (gates{observer: w}).noGossipGate([]lab.Node{n}).Check(t.Context()); got != tt.want {
				t.Errorf("%s: %s; want %s", got, reason, tt.want)
			}
		})
	}
}

func TestAGateIsPolledUntilItPassesOrTimesOut(t *testing.T) {
	for _, verdict := range []journal.Verdict{journal.Fail, journal.Unknown} {
		t.Run(string(verdict)+" at the end stops", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := reconcile.Gate{Name: "g", Within: 5 * time.Second, Every: pollInterval, Check: func(context.Context) (journal.Verdict, string) { return verdict, "because" }}
				began := time.Now()
				if got := g.Await(t.Context()); got.Verdict != verdict {
					t.Errorf("got %+v; want %s", got, verdict)
				}
				if took := time.Since(began); took != 5*time.Second {
					t.Errorf("took %v; want the gate's 5 s", took)
				}
			})
		})
	}
	t.Run("a look that the deadline cuts short hides no failure", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			checks := 0
			g := reconcile.Gate{Name: "g", Within: 5 * time.Second, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
				if checks++; checks == 1 {
					return journal.Fail, "it finds no seed"
				}
				<-ctx.Done()
				return journal.Unknown, ctx.Err().Error()
			}}
			r := g.Await(t.Context())
			want := "it finds no seed; the last attempt could not be evaluated: context deadline exceeded (after 5 s)"
			if r.Verdict != journal.Fail || r.Reason != want {
				t.Errorf("got %s, %q; want fail, %q", r.Verdict, r.Reason, want)
			}
		})
	})
	t.Run("a late pass is a pass", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			g := reconcile.Gate{Name: "g", Within: 5 * time.Second, Every: pollInterval, Check: func(context.Context) (journal.Verdict, string) {
				if time.Since(began) < 3*time.Second {
					return journal.Fail, "not yet"
				}
				return journal.Pass, "now"
			}}
			if r := g.Await(t.Context()); r.Verdict != journal.Pass || r.Took < 3*time.Second {
				t.Errorf("got %+v", r)
			}
		})
	})
}
