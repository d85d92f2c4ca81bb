package mock

import (
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/lists"
)

func privateIP(o object) netip.Addr { return o.objects("private_net")[0].addr("ip") }

func hetznerTarget(server, service object) netip.AddrPort {
	return netip.AddrPortFrom(privateIP(server), uint16(service.number("destination_port")))
}

// selectedBy returns the servers of a load balancer's target.
func (h *hetzner) selectedBy(target object) []object {
	return h.where("servers", func(s object) bool { return hasLabels(s, target.object("label_selector").text("selector")) })
}

func (h *hetzner) listeners() (all []Listener) {
	for _, lb := range h.collections["load_balancers"] {
		for _, service := range lb.objects("services") {
			check := service.object("health_check")
			all = append(all, Listener{
				Private: privateIP(lb), Public: lb.object("public_net").object("ipv4").addr("ip"), Port: uint16(service.number("listen_port")),
				Check:   HealthCheck{Interval: check.seconds("interval"), Timeout: check.seconds("timeout"), Rise: check.number("retries"), Fall: check.number("retries")},
				Targets: lists.Map(h.selectedBy(lb.objects("targets")[0]), func(s object) Target { return Target{AddrPort: hetznerTarget(s, service)} }),
			})
		}
	}
	return all
}

// ports admit the whole private network, to which Hetzner's firewalls do not apply.
func (h *hetzner) ports() []Port {
	return lists.Map(h.running, func(m Machine) Port {
		return Port{Addr: m.Addr, Rules: []Rule{{Sources: []netip.Prefix{netip.MustParsePrefix(h.CIDR())}}}}
	})
}

// metadata has what kOps reads (v1.35.1:nodeup/pkg/model/context.go:599), at the paths of the SDK's hcloud/metadata.
func (h *hetzner) metadata(m Machine) map[string]string {
	const root = "/hetzner/v1/metadata/"
	return map[string]string{
		root + "instance-id": m.ID, root + "hostname": m.Node,
		root + "private-networks": fmt.Sprintf("- ip: %s\n  interface_num: 1\n  network: %s\n", m.Addr, h.CIDR()),
	}
}
