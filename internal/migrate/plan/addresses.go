package plan

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// ManagesFloatingIPs reports whether muster reconcile reserves and assigns the addresses in the workers' list. It does
// so via kOps, on AWS, without a load balancer. With a load balancer, kOps overwrites any list with its addresses.
func (p Problem) ManagesFloatingIPs() bool {
	balanced := func(s Start) bool { return s.State.NLBExists || s.State.ClassicLBExists }
	return p.Endpoints == Addresses && p.Via == Kops && p.Cloud == cluster.AWS && !slices.ContainsFunc(p.Starts, balanced)
}

// describeAlternatives returns one line for each plan that a cluster without a load balancer can choose, with its cost.
func (p *Problem) describeAlternatives(ctx context.Context) (lines []string, err error) {
	list, balancer := *p, *p
	list.Endpoints, balancer.CreateBalancer = Addresses, true
	floatingIPCost := "you have to keep the control plane's addresses stable"
	if list.ManagesFloatingIPs() {
		floatingIPCost = "the control plane gets one IAM permission for its floating IPs"
	}
	for _, way := range []struct {
		*Problem
		flag, price string
	}{
		{&list, "--endpoints list", "no load balancer to pay for; nodes run muster-agent, and " + floatingIPCost},
		{&balancer, "--create-balancer", "you pay for a load balancer, which can be internal; no binary is installed on nodes"},
	} {
		if way.ManagesFloatingIPs() && len(p.FloatingIPBlockers) > 0 {
			continue
		}
		n, _, err := way.solve(ctx)
		if err != nil {
			return nil, err
		}
		if n != nil {
			lines = append(lines, fmt.Sprintf("%s: %s, about %s, %s replaced; %s", way.flag, humanize.Count(len(n.path()), "step"),
				humanize.Minutes(n.cost.Minutes), humanize.Count(n.cost.Replaced, "node"), way.price))
		}
	}
	return lines, nil
}
