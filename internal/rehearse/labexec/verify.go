package labexec

import (
	"context"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
)

var _ reconcile.Verifier = (*Executor)(nil)

// Verify rebuilds the begun actions whose checks have not passed, with the checks only, so that a run can repeat them.
func (e *Executor) Verify(ctx context.Context, _ plan.Planned, begun []reconcile.UnverifiedAction) ([]reconcile.Action, error) {
	v, err := e.fetchLabState(ctx)
	if err != nil {
		return nil, err
	}
	l := actionBuilder{Executor: e, view: v}
	for _, b := range begun {
		a := reconcile.Action{ID: b.ID, What: b.What, Group: b.Group, Node: b.Node, Canary: b.Canary, Replaces: b.Replaces}
		if strings.HasPrefix(b.ID, "join ") {
			if !v.hasBooted(b.Node) {
				continue // it was removed since; Actions returns the join again
			}
			a.Abort = l.removeUnjoined(b.Node)
		}
		l.add(a)
	}
	return l.actions, l.err
}

// gateRef names a gate: its kind, and the node that it is about, if any.
type gateRef struct {
	kind labgate.Kind
	node string
}

// gatesFor returns an action's gates, derived from its ID, and those common to all
// actions: that the lab is healthy and every path works.
func (l *actionBuilder) gatesFor(id string) ([]reconcile.Gate, error) {
	var gates []reconcile.Gate
	for _, w := range append(l.actionGates(id), gateRef{kind: labgate.Healthy}, gateRef{kind: labgate.AllReachAPI}) {
		gate, err := l.lab.Gate(l.Cluster, w.kind, w.node)
		if err != nil {
			return nil, err
		}
		gates = append(gates, gate)
	}
	return gates, nil
}

// actionGates returns the checks that must pass after the action with this ID, which is a verb and perhaps a node.
func (l *actionBuilder) actionGates(id string) []gateRef {
	verb, node, _ := strings.Cut(id, " ")
	switch verb {
	case "serve":
		return []gateRef{{labgate.ServesWorkers, node}}
	case "expose":
		return []gateRef{{kind: labgate.LoadBalancerForwards}}
	case "prove":
		return []gateRef{{labgate.EndpointsVerified, node}}
	case "join":
		up := labgate.DaemonReady
		if l.Kops {
			up = labgate.Booted
		}
		return []gateRef{{up, node}, {labgate.ReachesAPI, node}, {labgate.NodeReady, node}}
	case "leave":
		return []gateRef{{labgate.NodeGone, node}}
	case "replace":
		return l.replacedGates(node)
	case "close-ports":
		return []gateRef{{kind: labgate.NoGossipOnNodes}}
	}
	return nil
}

// replacedGates returns the checks for a control-plane node that has switched between muster-peer and muster-agent.
func (l *actionBuilder) replacedGates(node string) []gateRef {
	gates := []gateRef{{labgate.GossipRuns, node}}
	if l.declared.Quiet {
		gates = []gateRef{{labgate.NoGossip, node}, {labgate.OwnsHosts, node}}
	}
	if slices.ContainsFunc(l.Nodes, func(n labctl.NodeStatus) bool { return n.Name == node && n.Serves }) {
		gates = append(gates, gateRef{labgate.ServesWorkers, node})
	}
	return gates
}
