package mock

import (
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lists"
)

// hetzner is the Hetzner Cloud API. Its servers have no field datacenter
// (https://docs.hetzner.cloud/changelog#2026-07-01-removing-datacenters).
type hetzner struct {
	*Account
	collections
}

func newHetzner(a *Account) vendor { return &hetzner{a, collections{}} }

// The API tokens of Hetzner and DigitalOcean. Both clouds also accept SecondToken.
const (
	HetznerToken      = "token-of-hetzner"
	SecondToken       = "another-token"
	digitalOceanToken = "token-of-digitalocean"
)

// hetznerRequestsPerHour refill at one a second (API reference, "Rate Limiting").
const hetznerRequestsPerHour = 3600

func (h *hetzner) handles(host string) bool { return host == "api.hetzner.cloud" }

func (h *hetzner) environ() []string {
	return append([]string{"HCLOUD_TOKEN=" + HetznerToken}, s3Environ...)
}

func (h *hetzner) endpoints() (all []Endpoint) {
	for _, lb := range h.collections["load_balancers"] {
		ports := lists.Map(lb.objects("services"), func(s object) int { return atoi(s.text("listen_port")) })
		for _, ip := range []string{lb.objects("private_net")[0].text("ip"), lb.object("public_net").object("ipv4").text("ip")} {
			all = append(all, Endpoint{Addr: netip.MustParseAddr(ip), Ports: ports})
		}
	}
	return all
}

func atoi(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// hetznerError has the codes of the SDK's hcloud/error.go.
func hetznerError(status int, code, message string) response {
	return reply(status, object{"error": object{"code": code, "message": message}})
}

// hetznerAction is every action: it has succeeded at once.
var hetznerAction = object{"id": 1, "status": "success", "progress": 100, "command": "", "resources": []any{}}

func (h *hetzner) serve(r request) response {
	if token := r.Header.Get("Authorization"); token != "Bearer "+HetznerToken && token != "Bearer "+SecondToken {
		return hetznerError(http.StatusUnauthorized, "unauthorized", "unable to authenticate")
	}
	throttled, remaining := h.isThrottled(hetznerRequestsPerHour, time.Hour)
	out := hetznerError(http.StatusTooManyRequests, "rate_limit_exceeded", "limit of requests reached")
	if !throttled {
		out = h.route(r, r.path[1], r.path[2:])
	}
	return out.withHeader("RateLimit-Limit", hetznerRequestsPerHour).withHeader("RateLimit-Remaining", remaining)
}

func (h *hetzner) route(r request, kind string, path []string) response {
	switch {
	case kind == "actions":
		return reply(http.StatusOK, object{"action": hetznerAction, "actions": []any{hetznerAction}})
	case kind == "server_types":
		return reply(http.StatusOK, object{kind: []any{h.serverType(r.query.Get("name"))}})
	case kind == "images":
		return h.image(r, path)
	case len(path) == 0 && r.Method == http.MethodGet:
		return h.list(r, kind)
	case len(path) == 0:
		return h.create(kind, r.body)
	}
	o := h.find(kind, "id", path[0])
	switch verb := path[len(path)-1]; {
	case o == nil:
		return hetznerError(http.StatusNotFound, "not_found", "not found")
	case r.Method == http.MethodDelete:
		h.remove(kind, "id", path[0])
		h.terminate(path[0])
		for _, volume := range h.where("volumes", func(v object) bool { return v.text("server") == path[0] }) {
			volume["server"] = nil
		}
	case verb == "attach" && o["server"] != nil:
		return hetznerError(http.StatusUnprocessableEntity, "volume_already_attached", "the volume is attached to a server")
	case verb == "attach":
		o["server"] = r.body["server"]
	case r.Method == http.MethodPut, verb == "set_rules":
		maps.Copy(o, r.body)
	case verb == "add_subnet":
		o["subnets"] = append(o.list("subnets"), r.body)
	case verb == "shutdown":
		o["status"] = "off"
		h.terminate(path[0])
		h.deleted[len(h.deleted)-1].ShutDown = true
	}
	return h.one(http.StatusOK, kind, o)
}

func (h *hetzner) one(status int, kind string, o object) response {
	return reply(status, object{strings.TrimSuffix(kind, "s"): h.view(kind, o), "action": hetznerAction})
}

func (h *hetzner) list(r request, kind string) response {
	all := h.where(kind, func(o object) bool {
		return hasLabels(o, r.query.Get("label_selector")) && r.matches("name", o.text("name"))
	})
	n, size := r.number("page", 1), min(r.number("per_page", 25), 50) // API reference, "Pagination"
	if kind == "servers" {
		size = machinesPerPage
	}
	items, more := page(all, (n-1)*size, size)
	pagination := object{"page": n, "per_page": size, "total_entries": len(all)}
	if more {
		pagination["next_page"] = n + 1
	}
	return reply(http.StatusOK, object{kind: lists.Map(items, func(o object) object { return h.view(kind, o) }), "meta": object{"pagination": pagination}})
}

func hasLabels(o object, selector string) bool {
	return selector == "" || !slices.ContainsFunc(strings.Split(selector, ","), func(term string) bool {
		key, value, _ := strings.Cut(term, "=")
		return o.object("labels").text(key) != value
	})
}

// view resolves a load balancer's label selectors to servers.
func (h *hetzner) view(kind string, o object) object {
	if kind == "servers" && h.faults.HasDatacenters {
		return o.with(object{"datacenter": object{"id": 1, "name": "fsn1-dc14", "location": o["location"]}})
	}
	if kind != "load_balancers" {
		return o
	}
	target := func(server object) object {
		health := lists.Map(o.objects("services"), func(s object) object {
			return object{"listen_port": s["listen_port"], "status": map[bool]string{true: "healthy", false: "unhealthy"}[h.isTargetHealthy(hetznerTarget(server, s))]}
		})
		return object{"type": "server", "server": object{"id": server["id"]}, "use_private_ip": true, "health_status": health}
	}
	return o.with(object{"targets": lists.Map(o.objects("targets"), func(t object) object {
		return t.with(object{"targets": lists.Map(h.selectedBy(t), target)})
	})})
}

// serverType describes a type by location (https://docs.hetzner.cloud/changelog#2025-09-24-per-location-server-types).
func (h *hetzner) serverType(name string) object {
	location := object{"id": 1, "name": "fsn1", "available": true}
	if h.isRetired(name) {
		location["deprecation"] = object{"announced": "2025-10-16T00:00:00Z", "unavailable_after": "2026-01-01T00:00:00Z"}
	}
	return object{"id": 1, "name": name, "architecture": "x86", "locations": []any{location}}
}

// describeHetznerImage describes a system image by its name, or a snapshot by its ID. A snapshot has no name.
func describeHetznerImage(nameOrID string) object {
	if id := atoi(nameOrID); id > 0 {
		return object{"id": id, "name": nil, "type": "snapshot", "status": "available"}
	}
	return object{"id": 1, "name": nameOrID, "type": "system", "status": "available"}
}

func (h *hetzner) image(r request, path []string) response {
	switch name := r.query.Get("name"); {
	case len(path) > 0 && h.isRetired(path[0]):
		return hetznerError(http.StatusNotFound, "not_found", "image not found")
	case len(path) > 0:
		return reply(http.StatusOK, object{"image": describeHetznerImage(path[0])})
	case h.isRetired(name) || atoi(name) > 0:
		return reply(http.StatusOK, object{"images": []any{}})
	default:
		return reply(http.StatusOK, object{"images": []any{describeHetznerImage(name)}})
	}
}

func (h *hetzner) create(kind string, body object) response {
	switch {
	case kind != "servers":
	case h.isRetired(body.text("server_type")) || h.isRetired(body.text("image")):
		return hetznerError(http.StatusUnprocessableEntity, "invalid_input", "the server type or the image cannot be used")
	case h.isAtQuota(): // https://github.com/hetznercloud/hcloud-go/issues/302
		return hetznerError(http.StatusForbidden, "resource_limit_exceeded", "server limit reached")
	}
	o := body.with(object{"id": h.nextID(), "created": now()})
	for _, field := range []string{"location", "server_type", "load_balancer_type"} {
		if name := o.text(field); name != "" {
			o[field] = object{"id": 1, "name": name}
		}
	}
	switch kind {
	case "ssh_keys":
		o["fingerprint"] = fingerprint(o.text("public_key"))
	case "firewalls":
		o["applied_to"] = o["apply_to"]
	case "load_balancers":
		h.assignAddresses(o)
		for _, s := range o.objects("services") {
			s["health_check"] = object{"protocol": "tcp", "port": s["destination_port"], "interval": 15, "timeout": 10, "retries": 3}
		}
	case "servers":
		labels := o.object("labels")
		h.launch(Machine{
			ID: o.text("id"), Node: o.text("name"), ProviderID: "hcloud://" + o.text("id"), Addr: h.assignAddresses(o), UserData: o.text("user_data"),
			Group: labels.text("kops.k8s.io/instance-group"), ControlPlane: labels.text("kops.k8s.io/instance-role") == "ControlPlane",
		})
		o["status"], o["image"], o["user_data"] = "running", describeHetznerImage(o.text("image")), nil
	}
	return h.one(http.StatusCreated, kind, h.add(kind, o))
}

func (h *hetzner) assignAddresses(o object) netip.Addr {
	private, public := h.nextAddresses()
	o["private_net"] = []any{object{"network": 1, "ip": private}}
	o["public_net"] = object{"enabled": true, "ipv4": object{"ip": public}}
	return private
}
