package mock

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
)

func memberTarget(member object) netip.AddrPort {
	return netip.AddrPortFrom(member.addr("address"), uint16(member.number("protocol_port")))
}

func (s *openStack) listeners() (all []Listener) {
	for _, l := range s.collections["listeners"] {
		lb, pool := s.find("loadbalancers", "id", l.text("loadbalancer_id")), l.text("default_pool_id")
		monitor, floating := s.find("healthmonitors", "pool_id", pool), s.find("floatingips", "port_id", lb.text("vip_port_id"))
		if monitor == nil || floating == nil {
			continue // kOps is about to create them
		}
		members := s.where("members", func(m object) bool { return m.text("pool_id") == pool })
		all = append(all, Listener{
			Private: lb.addr("vip_address"), Public: floating.addr("floating_ip_address"),
			Port:    uint16(l.number("protocol_port")),
			Check:   HealthCheck{Interval: monitor.seconds("delay"), Timeout: monitor.seconds("timeout"), Rise: monitor.number("max_retries"), Fall: monitor.number("max_retries_down")},
			Targets: lists.Map(members, func(m object) Target { return Target{memberTarget(m), m.number("weight") == 0} }),
		})
	}
	return all
}

// ports has the ingress rules of each server's security groups.
func (s *openStack) ports() []Port {
	return lists.Map(s.running, func(m Machine) Port {
		groups := s.find("ports", "device_id", m.ID).texts("security_groups")
		rules := s.where("security-group-rules", func(r object) bool {
			return slices.Contains(groups, r.text("security_group_id")) && r.text("direction") == "ingress" && r.text("ethertype") == "IPv4"
		})
		return Port{Addr: m.Addr, Rules: lists.Map(rules, func(r object) Rule {
			return Rule{Protocol: r.text("protocol"), First: r.number("port_range_min"), Last: r.number("port_range_max"), Sources: s.sources(r)}
		})}
	})
}

// sources returns the addresses of the ports in a rule's remote group, or else its prefix, which by default has all addresses.
func (s *openStack) sources(rule object) []netip.Prefix {
	group := rule.text("remote_group_id")
	if group == "" {
		return []netip.Prefix{netip.MustParsePrefix(cmp.Or(rule.text("remote_ip_prefix"), "0.0.0.0/0"))}
	}
	members := s.where("ports", func(port object) bool { return slices.Contains(port.texts("security_groups"), group) })
	return lists.Map(members, func(port object) netip.Prefix { return netip.PrefixFrom(fixedIP(port), 32) })
}

// metadata has what kOps reads (v1.35.1:upup/pkg/fi/cloudup/openstack/metadata.go).
func (s *openStack) metadata(m Machine) map[string]string {
	server := s.find("servers", "id", m.ID)
	data, _ := json.Marshal(object{ // it has only text
		"uuid": m.ID, "name": m.Node, "hostname": m.Node, "project_id": "project", "availability_zone": server["availability_zone"], "meta": server["metadata"],
	})
	return map[string]string{"/openstack/latest/meta_data.json": string(data)}
}
