// Package labgate has the gates of a lab: conditions that are checked on its processes, sockets and probes. A gate changes
// nothing, and what it cannot see is unknown.
package labgate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// Kind names a gate of a lab. Most concern one node.
type Kind string

// The kinds of gates.
const (
	Healthy              Kind = "healthy"       // every API server is ready and known to every control-plane node
	ServesWorkers        Kind = "serves"        // a control-plane node serves workers
	LoadBalancerForwards Kind = "balanced"      // the worker-facing service answers on the load balancer
	EndpointsVerified    Kind = "proven"        // every endpoint answers a worker
	DaemonReady          Kind = "daemon-ready"  // a worker's daemon knows every control-plane node
	Booted               Kind = "booted"        // a kOps worker's kubelet runs
	FloatingIPsRespond   Kind = "held"          // the API answers at every floating IP
	NoGossipOnWorkers    Kind = "workers-quiet" // nothing gossips on any worker
	OwnsHosts            Kind = "owns-hosts"    // a node's agent writes the hosts block
	ReachesAPI           Kind = "ways-work"     // a worker calls the API on every path that it has
	AllReachAPI          Kind = "all-work"      // every worker does
	NodeReady            Kind = "node-ready"    // the API reports a worker's Node as ready
	NodeGone             Kind = "node-gone"     // the API no longer does
	NoGossip             Kind = "quiet"         // nothing gossips on a node
	GossipRuns           Kind = "gossips"       // something does
	NoGossipOnNodes      Kind = "all-quiet"     // nothing gossips on any node
)

// New returns a gate of a lab; node is empty for one about the cluster. Only its
// Check uses w: a remote caller takes name and limits from here, and the verdict
// from the process that runs the lab. The error means that there is no such gate,
// or that it needs a node.
func New(w Observer, cluster string, kind Kind, node string) (reconcile.Gate, error) {
	g := gates{observer: w, cluster: cluster}
	n := lab.Node{Name: node}
	one, ok := map[Kind]func() reconcile.Gate{
		ServesWorkers:     func() reconcile.Gate { return g.servesWorkersGate(n) },
		EndpointsVerified: func() reconcile.Gate { return g.endpointsGate(n) },
		DaemonReady:       func() reconcile.Gate { return g.daemonReadyGate(n) },
		Booted:            func() reconcile.Gate { return g.bootedGate(n) },
		OwnsHosts:         func() reconcile.Gate { return g.ownsHostsGate(n) },
		ReachesAPI:        func() reconcile.Gate { return g.reachesAPIGate(n) },
		NodeReady:         func() reconcile.Gate { return g.nodeReadyGate(n) },
		NodeGone:          func() reconcile.Gate { return g.nodeGoneGate(n) },
		NoGossip:          func() reconcile.Gate { return g.noGossipGate([]lab.Node{n}) },
		GossipRuns:        func() reconcile.Gate { return g.gossipRunsGate(n) },
	}[kind]
	if ok && node == "" {
		return reconcile.Gate{}, fmt.Errorf("check %s needs a node", kind)
	}
	if !ok {
		one, ok = map[Kind]func() reconcile.Gate{
			Healthy:              g.healthyGate,
			LoadBalancerForwards: g.loadBalancerGate,
			AllReachAPI:          g.allReachAPIGate,
			NoGossipOnNodes:      g.noGossipOnNodesGate,
			NoGossipOnWorkers:    g.noGossipOnWorkersGate,
			FloatingIPsRespond:   g.floatingIPsGate,
		}[kind]
	}
	if !ok {
		return reconcile.Gate{}, fmt.Errorf("unknown lab check %q", kind)
	}
	return one(), nil
}

// daemonReadyGate checks that the worker's daemon, agent or peer, reports no problem and knows every control-plane
// node.
func (g gates) daemonReadyGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: "Muster's daemon is ready on " + n.Name, Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		r, err := g.nodeReport(ctx, n.Name)
		if err != nil {
			return unknown(err)
		}
		if p := blockingProblems(r); len(p) > 0 {
			return fail("%s", strings.Join(p, "; "))
		}
		for _, c := range g.observer.Layout().ControlPlane() {
			if !reportsAPIAddr(r, c.Addr) {
				return fail("it does not know the address of %s yet", c.Name)
			}
		}
		return pass("%s knows the address of every control-plane node", r.Binary)
	}}
}

// reachesAPIGate checks that the worker's last requiredProbes calls of the API succeeded, by name and, if it has one,
// through its local balancer.
func (g gates) reachesAPIGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: n.Name + " can reach the API", Within: gateTimeout, Every: pollInterval, Check: func(context.Context) (journal.Verdict, string) {
		running, err := g.observer.RunningComponents(n.Name)
		if err != nil {
			return unknown(err)
		}
		paths := []probe.Path{probe.ByName}
		if slices.Contains(running, lab.Agent) {
			paths = append(paths, probe.LocalBalancer)
		}
		return g.checkProbeStreak(n, paths)
	}}
}

// allReachAPIGate applies reachesAPIGate to every worker except those that could not join from the start, which the
// plan may be meant to replace.
func (g gates) allReachAPIGate() reconcile.Gate {
	return reconcile.Gate{Name: "every worker can reach the API", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		workers, working := g.observer.Layout().Workers(), 0
		if len(workers) == 0 {
			return fail("there are no workers")
		}
		for _, n := range workers {
			if o, err := g.observer.Observe(n.Name); err == nil && o.Stranded {
				continue
			}
			if v, reason := g.reachesAPIGate(n).Check(ctx); v != journal.Pass {
				return v, n.Name + ": " + reason
			}
			working++
		}
		if working < len(workers) {
			return pass("%d of %d; the others have never joined", working, len(workers))
		}
		return pass("%d of %d", working, len(workers))
	}}
}

// nodeGoneGate checks that the API no longer lists the worker as ready.
func (g gates) nodeGoneGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: "Node " + n.Name + " is no longer Ready", Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		ready, err := g.observer.NodesReady(ctx)
		if err != nil {
			return unknown(err)
		}
		if slices.Contains(ready, n.Name) {
			return fail("the API still lists it as Ready")
		}
		return pass("Ready: %s", humanize.Count(len(ready), "other node"))
	}}
}

// gossipRunsGate checks that muster-peer runs on the node and reports no problem.
func (g gates) gossipRunsGate(n lab.Node) reconcile.Gate {
	return reconcile.Gate{Name: "gossip runs on " + n.Name, Within: gateTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		r, err := g.observer.Report(ctx, n.Name, lab.Peer)
		if err != nil {
			return unknown(err)
		}
		if p := blockingProblems(r); len(p) > 0 {
			return fail("%s", strings.Join(p, "; "))
		}
		return pass("%s runs", r.Binary)
	}}
}

func (g gates) noGossipOnNodesGate() reconcile.Gate {
	return reconcile.Gate{Name: "no gossip on any node", Within: shortTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		return g.noGossipGate(g.observer.Layout().Nodes).Check(ctx)
	}}
}

func (g gates) noGossipOnWorkersGate() reconcile.Gate {
	return reconcile.Gate{Name: "no gossip on any worker", Within: shortTimeout, Every: pollInterval, Check: func(ctx context.Context) (journal.Verdict, string) {
		return g.noGossipGate(g.observer.Layout().Workers()).Check(ctx)
	}}
}
