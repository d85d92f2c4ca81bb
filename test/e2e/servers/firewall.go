//go:build linux

package servers

import (
	"context"
	"fmt"
	"net/netip"
	"strings"

	"github.com/muster-dev/muster/test/clouds/mock"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// A firewall has the router enforce the rules of each server's port.
type firewall struct {
	Cloud
	applied string
}

func (f *firewall) sync(ctx context.Context) error {
	rules := f.ruleset(f.Account.Network().Ports)
	if rules == f.applied {
		return nil
	}
	f.applied = rules
	return f.Network.Nft(ctx, rules)
}

// ruleset judges every packet of a connection's initiator, so a connection ends with the rule that has admitted it. The operator, at the
// gateway, is outside the private network. The test itself may connect from [vpc.Services]. Of a load balancer, only the health
// checks are judged.
func (f *firewall) ruleset(ports []mock.Port) string {
	var chain strings.Builder
	fmt.Fprintf(&chain, "ct direction reply accept\nct state related accept\nct status dnat accept\nip saddr %s accept\n", vpc.Services)
	for _, port := range ports {
		fmt.Fprintf(&chain, "ip daddr %s ip saddr %s drop\n", port.Addr, vpc.Gateway)
		for _, r := range port.Rules {
			if len(r.Sources) == 0 {
				continue
			}
			fmt.Fprintf(&chain, "ip daddr %s ip saddr {%s}", port.Addr, strings.Join(f.withPods(r.Sources), ", "))
			if r.Protocol != "" {
				fmt.Fprintf(&chain, " meta l4proto %s", r.Protocol)
			}
			if r.First > 0 {
				fmt.Fprintf(&chain, " th dport >= %d th dport <= %d", r.First, r.Last)
			}
			chain.WriteString(" accept\n")
		}
		fmt.Fprintf(&chain, "ip daddr %s drop\n", port.Addr)
	}
	return fmt.Sprintf(`add table ip ports
delete table ip ports
table ip ports {
chain ingress {
%s}
chain from_servers { type filter hook forward priority 0; jump ingress; }
chain from_router { type filter hook output priority 0; jump ingress; }
}
`, chain.String())
}

// withPods adds the routed pods of the servers among some sources. A real CNI gives their packets the server's address.
func (f *firewall) withPods(sources []netip.Prefix) (all []string) {
	for _, source := range sources {
		all = append(all, source.String())
		for _, i := range f.Network.Instances() {
			if i.Running() && i.Pods.IsValid() && source.Contains(i.Addr) && !source.Overlaps(i.Pods) {
				all = append(all, i.Pods.String())
			}
		}
	}
	return all
}
