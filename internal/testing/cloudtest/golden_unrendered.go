package cloudtest

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// digitalOcean answers as DigitalOcean's API does. kOps has no golden output for it: tags are those of
// pkg/model/domodel/droplets.go:63-97, the load balancer that of upup/pkg/fi/cloudup/dotasks/loadbalancer.go:123.
func (s *Site) digitalOcean() http.Handler {
	name := strings.ReplaceAll(s.Spec.Name, ".", "-")
	droplets, targets := []object{}, []int{}
	for _, m := range s.machines {
		tags := []string{"KubernetesCluster:" + name, "kops-instancegroup:" + m.group.Name}
		if m.group.Role == cluster.RoleControlPlane {
			tags, targets = append(tags, "KubernetesCluster-Master:"+name), append(targets, 7001+m.n)
		}
		if since136(m.version) {
			tags = append(tags, "kops-instance-role:"+string(m.group.Role))
		}
		droplets = append(droplets, object{
			"id": 7001 + m.n, "name": m.group.Name + "." + s.Spec.Name, "status": m.state("active", "off"), "created_at": m.created, "tags": tags,
			"networks": object{"v4": []object{{"type": "private", "ip_address": m.addr}}},
		})
	}
	rules := []object{}
	for _, port := range []int{443, 3988} {
		rules = append(rules, object{"entry_protocol": "https", "entry_port": port, "target_protocol": "https", "target_port": port, "tls_passthrough": true})
	}
	return answers{
		"/droplets":  object{"droplets": droplets},
		"/firewalls": object{"firewalls": []object{}},
		"/load_balancers": object{"load_balancers": []object{{
			"id": "lb", "name": "api-" + name, "ip": PublicVIP, "forwarding_rules": rules, "droplet_ids": targets, "health_check": object{"protocol": "tcp", "port": 443},
		}}},
	}
}

// openStack answers as OpenStack does to a member of the project, who is shown no user-data. kOps renders no Terraform for it:
// metadata is that of pkg/model/openstackmodel/servergroup.go:107-118, the load balancer that of its lines 300-398.
func (s *Site) openStack() http.Handler {
	servers := []object{}
	for _, m := range s.machines {
		metadata := object{
			"k8s": s.Spec.Name, "KopsNetwork": s.Spec.Name, "KopsInstanceGroup": m.group.Name, "KopsRole": m.group.Role,
			"cluster_generation": m.generation, "ig_generation": "0",
		}
		if m.group.Role != cluster.RoleBastion {
			metadata["KubernetesCluster"] = s.Spec.Name
		}
		servers = append(servers, object{
			"id": s.id(m), "name": s.name(m), "status": m.state("ACTIVE", "SHUTOFF"), "created": m.created, "metadata": metadata,
			"addresses": object{s.Spec.Name: []object{{"addr": m.addr, "OS-EXT-IPS:type": "fixed"}}},
		})
	}
	balancers, members := []object{}, []object{}
	if s.applied.API.LoadBalancer != nil {
		balancers = append(balancers, object{"id": "lb", "name": cmp.Or(s.Spec.API.PublicName, "api."+s.Spec.Name), "vip_address": GoldenVIP, "vip_port_id": "vip"})
	}
	for _, m := range s.controlPlane() {
		members = append(members, object{"address": m.addr, "protocol_port": 443, "operating_status": "ONLINE"})
	}
	versions := object{"versions": []object{{"id": "v2.0", "status": "CURRENT"}}}
	all := answers{
		"/network/": versions, "/load-balancer/": versions, "/servers/detail": object{"servers": servers},
		"/security-groups": object{"security_groups": []object{}}, "/loadbalancers": object{"loadbalancers": balancers},
		"/listeners": object{"listeners": []object{{"protocol": "TCP", "protocol_port": 443, "default_pool_id": "pool"}}},
		"/members":   object{"members": members}, "/healthmonitors": object{"healthmonitors": []object{{"type": "TCP"}}},
		"/floatingips": object{"floatingips": []object{{"floating_ip_address": PublicVIP}}},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasSuffix(r.URL.Path, "/auth/tokens") {
			all.ServeHTTP(w, r)
			return
		}
		catalogue, scheme := []object{}, "http://"
		if r.TLS != nil {
			scheme = "https://"
		}
		for kind, path := range map[string]string{"compute": "/compute/v2.1", "network": "/network", "load-balancer": "/load-balancer"} {
			catalogue = append(catalogue, object{"type": kind, "endpoints": []object{{"interface": "public", "url": scheme + r.Host + path}}})
		}
		w.Header().Set("X-Subject-Token", Secret)
		JSONStatus(w, http.StatusCreated, object{"token": object{"catalog": catalogue}})
	})
}
