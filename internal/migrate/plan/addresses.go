package plan

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/words"
)

// HoldsAddresses reports whether the plan goes along a list whose addresses muster reconcile reserves and has held: by kOps,
// on AWS, without a load balancer. With one, kOps writes its addresses over any list.
func (p Problem) HoldsAddresses() bool {
	balanced := func(s Start) bool { return s.State.Network || s.State.Classic }
	return p.Endpoints == Addresses && p.Via == Kops && p.Cloud == cluster.AWS && !slices.ContainsFunc(p.Starts, balanced)
}

// holdCommands says what muster reconcile does in the steps that only such a plan has.
var holdCommands = map[string][]string{
	StepHoldAddresses: {"the cloud's API: an address is reserved in each control-plane group's subnet, and the control plane's role may assign it"},
	StepServe:         {"the cluster's API: DaemonSet kube-system/muster-address runs muster-agent hold (--agent-image) until the last step"},
	StepAddAgent:      {"the state store: workers' groups get the list and muster-agent (--agent-url), control-plane groups muster-agent hold"},
	StepRemoveAgent:   {"the state store: the groups are as they were"},
}

// list records whether the workers' groups have a list, and whether control-plane nodes hold all that templates list.
func (w *observer) list(c *cluster.Cluster) {
	w.state.Agent = c.WorkersListed()
	listed, held := false, true
	for _, g := range w.o.Groups {
		if b := g.Template.Boot; b != nil && b.Listed {
			for _, text := range b.APIServerIPs {
				addr, _ := netip.ParseAddr(text) // nobody holds zero
				_, has := w.o.Holder(addr)
				listed, held = true, held && has
			}
		}
	}
	w.state.Held, w.state.Serves = listed && held, listed && held
}

// ways returns the plans that a cluster without a load balancer has to choose from, with their costs, one line each.
func (p *Problem) ways(ctx context.Context) (lines []string, err error) {
	list, balancer := *p, *p
	list.Endpoints, balancer.CreateBalancer = Addresses, true
	holder := "you see to it that the control plane keeps its addresses"
	if list.HoldsAddresses() {
		holder = "the control plane gets one permission to keep its addresses"
	}
	for _, way := range []struct {
		*Problem
		flag, price string
	}{
		{&list, "--endpoints list", "no load balancer to pay for; nodes run muster-agent, and " + holder},
		{&balancer, "--create-balancer", "a load balancer to pay for, which may be an internal one; nothing of Muster stays on nodes"},
	} {
		if way.HoldsAddresses() && len(p.listBlockers) > 0 {
			continue
		}
		n, _, err := way.solve(ctx)
		if err != nil {
			return nil, err
		}
		if n != nil {
			lines = append(lines, fmt.Sprintf("%s: %s, about %s, %s replaced; %s", way.flag, words.Count(len(n.path()), "step"), words.Minutes(n.cost.Minutes), words.Count(n.cost.Replaced, "node"), way.price))
		}
	}
	return lines, nil
}
