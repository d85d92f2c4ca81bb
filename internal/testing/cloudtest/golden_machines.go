package cloudtest

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// object is a JSON object.
type object = map[string]any

// GoldenVIP is the private address of each golden cluster's load balancer, where the cloud gives it one.
var GoldenVIP = netip.MustParseAddr("10.0.16.99")

// addr returns the private address of the nth machine.
func addr(n int) string { return fmt.Sprintf("10.0.16.%d", n+1) }

// answers serves documents by the end of their path; anything else does not exist.
type answers map[string]any

func (a answers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for end, v := range a {
		if strings.HasSuffix(r.URL.Path, end) {
			if text, ok := v.(string); ok {
				w.Write([]byte(text))
				return
			}
			JSON(w, v)
			return
		}
	}
	JSONStatus(w, http.StatusNotFound, object{"type": "not_found", "message": "no " + r.URL.Path})
}

// hetzner answers as the Hetzner Cloud API does.
func (s *Site) hetzner() http.Handler {
	servers, targets := []object{}, []object{}
	for _, m := range s.machines {
		r := s.resourceOf(m.group)
		labels := maps.Clone(r.mapping("labels"))
		if !s.targeted { // the golden has neither label
			labels["kops.k8s.io/instance-userdata"] = fmt.Sprintf("%.16x", sha256.Sum256([]byte(m.userData))) // hetznertasks/servergroup.go:166
		}
		if m.marked && !s.targeted {
			labels["kops.k8s.io/needs-update"] = ""
		}
		servers = append(servers, object{
			"id": 7001 + m.n, "name": s.name(m), "status": m.state("running", "off"), "created": m.created, "labels": labels,
			"location": object{"name": r.text("location")}, "private_net": []object{{"network": 1, "ip": m.addr}},
		})
		if labels["kops.k8s.io/instance-role"] == "ControlPlane" {
			health := []object{{"listen_port": 443, "status": "healthy"}, {"listen_port": 3988, "status": "healthy"}}
			targets = append(targets, object{"type": "server", "server": object{"id": 7001 + m.n}, "health_status": health})
		}
	}
	services := []object{}
	for _, r := range s.all("hcloud_load_balancer_service") {
		services = append(services, object{
			"protocol": r.text("protocol"), "listen_port": r.number("listen_port"), "destination_port": r.number("destination_port"),
			"health_check": object{"protocol": "tcp", "port": r.number("destination_port")},
		})
	}
	balancers := []object{}
	for i, r := range s.all("hcloud_load_balancer") {
		balancers = append(balancers, object{
			"id": i + 1, "name": r.text("name"), "labels": r.mapping("labels"), "load_balancer_type": object{"name": r.text("load_balancer_type")},
			"private_net": []object{{"network": 1, "ip": GoldenVIP}}, "services": services,
			"public_net": object{"enabled": true, "ipv4": object{"ip": PublicVIP}},
			"targets":    []object{{"type": "label_selector", "targets": targets}},
		})
	}
	firewalls := []object{}
	for i, r := range s.all("hcloud_firewall") {
		f := object{"id": i + 1, "name": r.text("name"), "labels": r.mapping("labels")}
		rules := []object{}
		for _, b := range r.blocks {
			if b.kind == "rule" {
				rules = append(rules, object{"direction": b.text("direction"), "port": b.text("port"), "protocol": b.text("protocol"), "source_ips": b.list("source_ips")})
			}
		}
		f["rules"] = rules
		firewalls = append(firewalls, f)
	}
	all := answers{
		"/servers": object{"servers": servers}, "/load_balancers": object{"load_balancers": balancers}, "/firewalls": object{"firewalls": firewalls},
	}
	for _, server := range servers {
		all[fmt.Sprint("/servers/", server["id"])] = object{"server": server}
	}
	return all
}

// scaleway answers as Scaleway's APIs do. Zones other than the cluster's have nothing.
func (s *Site) scaleway() http.Handler {
	zone := "fr-par-1"                                                   // the provider's, for there is one
	group := object{"id": "default", "inbound_default_policy": "accept"} // the project's: kOps makes none, and no ACLs
	all := answers{"/security_groups/default": object{"security_group": group}}
	servers, ips, pool := []object{}, []object{}, []string{}
	for _, m := range s.machines {
		id, tags := s.id(m), slices.Clone(s.resourceOf(m.group).list("tags"))
		if m.marked {
			tags = append(tags, "noprefix=kops.k8s.io/needs-update")
		}
		servers = append(servers, object{"id": id, "name": s.name(m), "zone": zone, "state": m.state("running", "stopped"), "creation_date": m.created, "tags": tags, "security_group": group})
		ips = append(ips, object{"id": id, "address": m.addr + "/32", "resource": object{"type": "instance_server", "id": id}})
		all["/servers/"+id+"/user_data/cloud-init"] = m.userData
	}
	for _, m := range s.controlPlane() {
		pool = append(pool, m.addr)
	}
	backends := map[string]object{}
	stats := []object{}
	for _, r := range s.all("scaleway_lb_backend") {
		backends[r.name] = object{"id": r.name, "forward_port": r.number("forward_port"), "forward_protocol": r.text("forward_protocol"), "pool": pool, "health_check": object{"tcp_config": object{}}}
		for _, ip := range pool {
			stats = append(stats, object{"backend_id": r.name, "ip": ip, "server_state": "running", "last_health_check_status": "passed"})
		}
	}
	fronts := []object{}
	for _, r := range s.all("scaleway_lb_frontend") {
		fronts = append(fronts, object{"id": r.name, "inbound_port": r.number("inbound_port"), "backend": backends[strings.Split(r.text("backend_id"), ".")[1]]})
	}
	balancers := []object{}
	for _, r := range s.all("scaleway_lb") {
		balancers = append(balancers, object{"id": "lb", "name": r.text("name"), "zone": zone, "type": r.text("type"), "ip": []object{{"ip_address": PublicVIP}}})
	}
	list := func(name string, items []object) object { return object{name: items, "total_count": len(items)} }
	all["/zones/"+zone+"/lbs"] = list("lbs", balancers)
	all["/lbs/lb/frontends"] = list("frontends", fronts)
	all["/lbs/lb/backend-stats"] = list("backend_servers_stats", stats)
	all["/rules"], all["/acls"] = list("rules", nil), list("acls", nil)
	all["/ips"] = list("ips", ips)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/servers") {
			matching := []object{}
			for _, server := range servers {
				if strings.Contains(r.URL.Path, zone) && hasTags(server["tags"].([]string), r.URL.Query().Get("tags")) {
					matching = append(matching, server)
				}
			}
			JSON(w, list("servers", matching))
			return
		}
		if strings.HasSuffix(r.URL.Path, "/lbs") && !strings.Contains(r.URL.Path, zone) {
			JSON(w, list("lbs", []object{}))
			return
		}
		all.ServeHTTP(w, r)
	})
}

func hasTags(tags []string, wanted string) bool {
	for want := range strings.SplitSeq(wanted, ",") {
		if !strings.Contains("\n"+strings.Join(tags, "\n")+"\n", "\n"+want+"\n") {
			return false
		}
	}
	return true
}

func base64Of(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
