package labgate

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// Observer is the read-only view of a lab that gates check.
type Observer interface {
	Layout() lab.Layout
	// Observe returns what a worker's prober has measured.
	Observe(node string) (lab.Observation, error)
	// Running returns the processes on a node, as the kernel lists them.
	Running(node string) ([]lab.Running, error)
	// RunningComponents returns the lab's own components that run on a node.
	RunningComponents(node string) ([]lab.Component, error)
	// BootStatus returns what a kOps worker waits for; empty once its kubelet runs.
	BootStatus(node string) (string, error)
	// Report asks a node daemon for its status.
	Report(ctx context.Context, node string, p lab.Component) (status.Report, error)
	// Call makes one HTTPS request from a node. The certificate is verified against
	// serverName, whatever the address.
	Call(ctx context.Context, from string, to netip.AddrPort, serverName, path string) error
	// NodesReady returns the names of the nodes that the API reports as ready.
	NodesReady(ctx context.Context) ([]string, error)
}

// gates makes the gates of a lab.
type gates struct {
	observer Observer
	cluster  string
}

// requiredProbes is the number of consecutive successful probes that verify a path: at ten per second and path, two
// seconds without a failure.
const requiredProbes = 20

// pollInterval is the pause between two checks of a gate.
const pollInterval = 100 * time.Millisecond

// Time limits of gates. A fault that is repaired after ten seconds must fit in
// the first.
const (
	gateTimeout  = 30 * time.Second
	shortTimeout = 10 * time.Second
)

// pass returns the result of a check that passed, with the formatted reason.
func pass(format string, args ...any) (journal.Verdict, string) {
	return journal.Pass, fmt.Sprintf(format, args...)
}

// fail returns the result of a check that failed, with the formatted reason.
func fail(format string, args ...any) (journal.Verdict, string) {
	return journal.Fail, fmt.Sprintf(format, args...)
}

// unknown is the verdict if the observation itself failed.
func unknown(err error) (journal.Verdict, string) { return journal.Unknown, err.Error() }

// nodeReport returns the status of a node's daemon: the agent's where both run, since the agent stays.
func (g gates) nodeReport(ctx context.Context, name string) (status.Report, error) {
	r, err := g.observer.Report(ctx, name, lab.Agent)
	if err != nil {
		return g.observer.Report(ctx, name, lab.Peer)
	}
	return r, nil
}

// servesWorkersGate checks that a control-plane node's worker-facing service answers and its daemon reports no problem.
func (g gates) servesWorkersGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: n.Name + " accepts requests from new workers", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		at := netip.AddrPortFrom(g.currentNode(n).Addr, config.DiscoveryPort)
		if err := g.observer.Call(ctx, n.Name, at, enrol.ServerName(g.cluster), "/healthz"); err != nil {
			return fail("%v", err)
		}
		r, err := g.nodeReport(ctx, n.Name)
		if err != nil {
			return unknown(err)
		}
		if p := blockingProblems(r); len(p) > 0 {
			return fail("%s", strings.Join(p, "; "))
		}
		return pass("at %s", at)
	}}
}

// blockingProblems returns the problems that a daemon reports, except that another process still owns the hosts block:
// that process is about to be replaced.
func blockingProblems(r status.Report) []string {
	return slices.DeleteFunc(slices.Clone(r.Problems), func(p string) bool { return strings.Contains(p, hosts.Waiting) })
}

// currentNode returns the current layout of a node: its address may have changed.
func (g gates) currentNode(n lab.Node) lab.Node {
	for _, now := range g.observer.Layout().Nodes {
		if now.Name == n.Name {
			return now
		}
	}
	return n
}

// healthyGate checks that every API server is ready and every control-plane node knows every other, so that none is
// down when the next is replaced.
func (g gates) healthyGate() reconcile.Gate {
	return reconcile.Gate{Name: "the control plane is healthy", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		nodes := g.observer.Layout().ControlPlane()
		for _, n := range nodes {
			if err := g.observer.Call(ctx, n.Name, netip.AddrPortFrom(n.Addr, lab.APIPort), g.apiInternalDNSName(), "/readyz"); err != nil {
				return fail("API server on %s: %v", n.Name, err)
			}
		}
		for _, n := range nodes {
			r, err := g.nodeReport(ctx, n.Name)
			if err != nil {
				return unknown(err)
			}
			for _, other := range nodes {
				if !reportsAPIEndpoint(r, netip.AddrPortFrom(other.Addr, lab.APIPort)) {
					return fail("%s does not know the API server on %s", n.Name, other.Name)
				}
			}
		}
		return pass("%d of %d API servers are ready and known to every control-plane node", len(nodes), len(nodes))
	}}
}

func (g gates) apiInternalDNSName() string { return kops.APIInternalPrefix + g.cluster }

// reportsAPIEndpoint reports whether a node daemon's status lists addr among the API servers that it uses.
func reportsAPIEndpoint(r status.Report, addr netip.AddrPort) bool {
	return len(r.Services) > 0 && slices.ContainsFunc(r.Services[0].Serving, func(e endpoint.Endpoint) bool { return e.Addr == addr })
}

// endpointsGate checks that a worker can reach the API and the worker-facing service at each address that it will be
// given.
func (g gates) endpointsGate(n lab.Node) reconcile.Gate {
	name := n.Name + " can reach the API and the bootstrap port at every address"
	return reconcile.Gate{Name: name, Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		layout := g.observer.Layout()
		hosts := []netip.Addr{}
		if layout.LoadBalancer.IsValid() {
			hosts = append(hosts, layout.LoadBalancer)
		}
		for _, c := range layout.ControlPlane() {
			hosts = append(hosts, c.Addr)
		}
		for _, h := range hosts {
			api, discovery := netip.AddrPortFrom(h, lab.APIPort), netip.AddrPortFrom(h, config.DiscoveryPort)
			if err := g.observer.Call(ctx, n.Name, api, g.apiInternalDNSName(), "/readyz"); err != nil {
				return fail("API at %s: %v", api, err)
			}
			if err := g.observer.Call(ctx, n.Name, discovery, enrol.ServerName(g.cluster), "/healthz"); err != nil {
				return fail("bootstrap port at %s: %v", discovery, err)
			}
		}
		return pass("both ports respond at %d of %[1]d addresses", len(hosts))
	}}
}

// loadBalancerGate checks that a worker can reach the worker-facing service through the load balancer.
func (g gates) loadBalancerGate() reconcile.Gate {
	return reconcile.Gate{Name: "the load balancer forwards requests from new workers", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		layout := g.observer.Layout()
		from, at := layout.Workers()[0].Name, netip.AddrPortFrom(layout.LoadBalancer, config.DiscoveryPort)
		if err := g.observer.Call(ctx, from, at, enrol.ServerName(g.cluster), "/healthz"); err != nil {
			return fail("%v", err)
		}
		return pass("%s, from %s", at, from)
	}}
}

// reportsAPIAddr reports whether a node daemon's status lists addr for the API, on any port: kOps's records have none.
func reportsAPIAddr(r status.Report, addr netip.Addr) bool {
	return len(r.Services) > 0 && slices.ContainsFunc(r.Services[0].Serving, func(e endpoint.Endpoint) bool { return e.Addr.Addr() == addr })
}

// bootedGate checks that a kOps worker has booted and its kubelet runs.
func (g gates) bootedGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: n.Name + " has booted", Within: gateTimeout, Every: pollInterval, Check: func(context.Context) (journal.Verdict, string) {
		waits, err := g.observer.BootStatus(n.Name)
		switch {
		case err != nil:
			return unknown(err)
		case waits != "":
			return fail("%s", waits)
		}
		return pass("its kubelet runs")
	}}
}

// ownsHostsGate checks that muster-agent has taken over the node's managed block of /etc/hosts.
func (g gates) ownsHostsGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: "/etc/hosts no longer depends on gossip on " + n.Name, Within: shortTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		r, err := g.observer.Report(ctx, n.Name, lab.Agent)
		if err != nil {
			return unknown(err)
		}
		if r.Hosts != "ok" {
			return fail("%s", r.Hosts)
		}
		return pass("written without gossip")
	}}
}

// checkProbeStreak checks that the last requiredProbes probes of a node succeeded on each of the paths.
func (g gates) checkProbeStreak(n lab.Node, paths []probe.Path) (journal.Verdict, string) {
	o, err := g.observer.Observe(n.Name)
	if err != nil {
		return unknown(err)
	}
	for _, p := range paths {
		if o.Streak[p] < requiredProbes {
			return fail("path %s: only %d consecutive probes succeeded, and %d are required", p, o.Streak[p], requiredProbes)
		}
	}
	return pass("%d consecutive probes succeeded on %s", requiredProbes, humanize.Count(len(paths), "path"))
}

func (g gates) nodeReadyGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: "Node " + n.Name + " is Ready", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		ready, err := g.observer.NodesReady(ctx)
		if err != nil {
			return unknown(err)
		}
		if !slices.Contains(ready, n.Name) {
			return fail("the API does not list it as Ready")
		}
		return pass("the API has received its heartbeat")
	}}
}

// noGossipGate checks that the kernel lists no gossip process and no gossip port on the nodes.
func (g gates) noGossipGate(nodes []lab.Node) reconcile.Gate {
	what := fmt.Sprintf("no gossip on %d nodes", len(nodes))
	if len(nodes) == 1 {
		what = "no gossip on " + nodes[0].Name
	}
	return reconcile.Gate{Name: what, Within: shortTimeout, Every: pollInterval, Check: func(context.Context) (journal.Verdict, string) {
		for _, n := range nodes {
			found, err := GossipOn(g.observer, n.Name)
			if err != nil {
				return unknown(err)
			}
			if found.Any() {
				return fail("%s: %s", n.Name, strings.Join(append(found.Processes, found.Ports...), ", "))
			}
		}
		return pass("no gossip process and no open gossip port")
	}}
}

// GossipOn returns the gossip processes and ports on a node.
func GossipOn(w Observer, name string) (evidence.Gossip, error) {
	g := evidence.Gossip{Processes: []string{}, Ports: []string{}}
	running, err := w.Running(name)
	if err != nil {
		return g, err
	}
	for _, r := range running {
		if r.Gossips() {
			g.Processes = append(g.Processes, fmt.Sprintf("%s (pid %d)", r.Component.Display(), r.PID))
		}
		for _, s := range r.GossipSockets() {
			g.Ports = append(g.Ports, fmt.Sprintf("%s %s", s.Network, s.Local))
		}
	}
	return g, nil
}

// floatingIPsGate checks that an API server answers at each floating IP. A new owner first waits for its predecessor's
// lease to end.
func (g gates) floatingIPsGate() reconcile.Gate {
	return reconcile.Gate{Name: "the API responds at every floating IP", Within: gateTimeout + time.Minute, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		nodes := g.observer.Layout().ControlPlane()
		for _, n := range nodes {
			if err := g.observer.Call(ctx, nodes[0].Name, netip.AddrPortFrom(n.Held, lab.APIPort), g.apiInternalDNSName(), "/readyz"); err != nil {
				return fail("%s of %s: %v", n.Held, n.Name, err)
			}
		}
		return pass("%d of %d", len(nodes), len(nodes))
	}}
}
