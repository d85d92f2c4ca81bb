package plan

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// HoldsAddresses reports whether the plan goes along a list whose addresses muster reconcile reserves and has held: by kOps,
// on AWS, without a load balancer. With one, kOps writes its addresses over any list.
func (p Problem) HoldsAddresses() bool {
	balanced := func(s Start) bool { return s.State.Network || s.State.Classic }
	return p.Endpoints == Addresses && p.Via == Kops && p.Cloud == cluster.AWS && !slices.ContainsFunc(p.Starts, balanced)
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
	holder := "you have to keep the control plane's addresses stable"
	if list.HoldsAddresses() {
		holder = "the control plane gets one IAM permission for its floating IPs"
	}
	for _, way := range []struct {
		*Problem
		flag, price string
	}{
		{&list, "--endpoints list", "no load balancer to pay for; nodes run muster-agent, and " + holder},
		{&balancer, "--create-balancer", "you pay for a load balancer, which can be internal; no binary is installed on nodes"},
	} {
		if way.HoldsAddresses() && len(p.listBlockers) > 0 {
			continue
		}
		n, _, err := way.solve(ctx)
		if err != nil {
			return nil, err
		}
		if n != nil {
			lines = append(lines, fmt.Sprintf("%s: %s, about %s, %s replaced; %s", way.flag, humanize.Count(len(n.path()), "step"), humanize.Minutes(n.cost.Minutes), humanize.Count(n.cost.Replaced, "node"), way.price))
		}
	}
	return lines, nil
}
