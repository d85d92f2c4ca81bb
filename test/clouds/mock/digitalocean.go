package mock

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lists"
)

// digitalOcean is the DigitalOcean API.
type digitalOcean struct {
	*Account
	collections
}

func newDigitalOcean(a *Account) vendor { return &digitalOcean{a, collections{}} }

const (
	digitalOceanRegion = "fra1"
	// digitalOceanRequestsPerMinute is the tighter of two limits (API reference, "Rate Limit").
	digitalOceanRequestsPerMinute = 250
)

// digitalOceanSizes are kOps's defaults (v1.35.1:upup/pkg/fi/cloudup/populate_instancegroup_spec.go).
var digitalOceanSizes = []string{"s-2vcpu-4gb"}

func (d *digitalOcean) handles(host string) bool { return host == "api.digitalocean.com" }

func (d *digitalOcean) environ() []string {
	return append([]string{"DIGITALOCEAN_ACCESS_TOKEN=" + digitalOceanToken}, s3Environ...)
}

func (d *digitalOcean) endpoints() []Endpoint {
	return lists.Map(d.collections["load_balancers"], func(lb object) Endpoint {
		ports := lists.Map(lb.objects("forwarding_rules"), func(rule object) int { return atoi(rule.text("entry_port")) })
		return Endpoint{Addr: netip.MustParseAddr(lb.text("ip")), Ports: ports}
	})
}

func digitalOceanError(status int, id, message string) response {
	return reply(status, object{"id": id, "message": message})
}

func (d *digitalOcean) serve(r request) response {
	if token := r.Header.Get("Authorization"); token != "Bearer "+digitalOceanToken && token != "Bearer "+SecondToken {
		return digitalOceanError(http.StatusUnauthorized, "unauthorized", "unable to authenticate")
	}
	throttled, remaining := d.isThrottled(digitalOceanRequestsPerMinute, time.Minute)
	out := digitalOceanError(http.StatusTooManyRequests, "too_many_requests", "rate limit exceeded")
	switch path := r.path[1:]; {
	case throttled:
	case len(path) > 1 && path[0] == "account":
		out = d.route(r, "ssh_keys", path[2:])
	default:
		out = d.route(r, path[0], path[1:])
	}
	return out.withHeader("RateLimit-Limit", digitalOceanRequestsPerMinute).withHeader("RateLimit-Remaining", remaining)
}

func (d *digitalOcean) route(r request, kind string, path []string) response {
	regions := []string{digitalOceanRegion}
	switch {
	case kind == "account":
		return reply(http.StatusOK, object{kind: object{"droplet_limit": d.quota(), "status": "active"}})
	case kind == "sizes":
		return reply(http.StatusOK, object{kind: lists.Map(digitalOceanSizes, func(slug string) object {
			return object{"slug": slug, "available": !d.isRetired(slug), "regions": regions}
		})})
	case kind == "images" && !d.isRetired(path[0]):
		return reply(http.StatusOK, object{"image": object{"id": 1, "slug": path[0], "status": "available", "regions": regions}})
	case len(path) == 0 && r.Method == http.MethodGet:
		return d.list(r, kind)
	case len(path) == 0:
		return d.create(kind, r.body)
	}
	o := d.find(kind, "id", path[0])
	if o == nil {
		o = d.find(kind, "fingerprint", path[0])
	}
	switch {
	case o == nil:
		return digitalOceanError(http.StatusNotFound, "not_found", "not found")
	case r.Method == http.MethodGet:
		return reply(http.StatusOK, object{strings.TrimSuffix(kind, "s"): d.view(kind, o)})
	case r.Method == http.MethodDelete:
		d.remove(kind, "id", path[0])
		d.terminate(path[0])
		return reply(http.StatusNoContent, nil)
	}
	o["status"] = "off" // the only action that kOps takes is a shutdown
	d.terminate(path[0])
	return reply(http.StatusCreated, object{"action": object{"id": 1, "status": "completed"}})
}

// list links to other pages as the API reference does under "Links & Pagination".
func (d *digitalOcean) list(r request, kind string) response {
	all := d.where(kind, func(o object) bool {
		return r.matches("name", o.text("name")) && (!r.query.Has("tag_name") || slices.Contains(o.texts("tags"), r.query.Get("tag_name")))
	})
	n, size := r.number("page", 1), min(r.number("per_page", 20), 200)
	if kind == "droplets" {
		size = min(size, machinesPerPage)
	}
	link := func(n int) string {
		return fmt.Sprintf("https://%s%s?page=%d&per_page=%d", r.Host, r.URL.Path, n, size)
	}
	items, more := page(all, (n-1)*size, size)
	pages := object{}
	if n > 1 {
		pages["first"], pages["prev"] = link(1), link(n-1)
	}
	if more {
		pages["next"], pages["last"] = link(n+1), link((len(all)+size-1)/size)
	}
	items = lists.Map(items, func(o object) object { return d.view(kind, o) })
	return reply(http.StatusOK, object{kind: items, "links": object{"pages": pages}, "meta": object{"total": len(all)}})
}

// view resolves a load balancer's tag to droplets.
func (d *digitalOcean) view(kind string, o object) object {
	if kind != "load_balancers" {
		return o
	}
	tagged := d.where("droplets", func(droplet object) bool { return slices.Contains(droplet.texts("tags"), o.text("tag")) })
	return o.with(object{"droplet_ids": lists.Map(tagged, func(droplet object) any { return droplet["id"] })})
}

func (d *digitalOcean) create(kind string, body object) response {
	if kind == "droplets" && (d.isRetired(body.text("size")) || d.isRetired(body.text("image")) || d.isAtQuota()) {
		return digitalOceanError(http.StatusUnprocessableEntity, "unprocessable_entity", "the size, the image or the droplet limit does not allow it")
	}
	o := body.with(object{"id": d.nextID(), "created_at": now(), "status": "active"})
	for _, field := range []string{"region", "size", "image"} {
		if slug := o.text(field); slug != "" && kind != "vpcs" {
			o[field] = object{"slug": slug}
		}
	}
	private, public := d.nextAddresses()
	switch kind {
	case "ssh_keys":
		o["fingerprint"] = fingerprint(o.text("public_key"))
	case "droplets":
		tag := func(key string) string { return valueOf(o.texts("tags"), key+":") }
		d.launch(Machine{ // a group's droplets have one name, so kOps names their Nodes by address
			ID: o.text("id"), Node: private.String(), ProviderID: "digitalocean://" + o.text("id"), Addr: private, UserData: o.text("user_data"),
			Group: tag("kops-instancegroup"), ControlPlane: tag("KubernetesCluster-Master") != "",
		})
		o["user_data"], o["networks"] = nil, object{"v4": []any{object{"type": "private", "ip_address": private}}}
	default:
		o["id"], o["ip"] = o.text("id"), public
	}
	return reply(http.StatusCreated, object{strings.TrimSuffix(kind, "s"): d.view(kind, d.add(kind, o))})
}
