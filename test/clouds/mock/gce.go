package mock

import (
	"maps"
	"net/http"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// gce is Compute Engine, IAM, Resource Manager and Cloud Storage. Its collections are by kind, whatever their location. The rate limits
// are thousands of requests a minute, so only [Faults.Throttled] exceeds them.
type gce struct {
	*Account
	collections
	projectPolicy, bucketPolicy object
}

// Where an account on GCE is.
const (
	GCEProject = "project"
	GCEZone    = gceRegion + "-a"
	gceRegion  = "us-test1"
	computeURL = "https://www.googleapis.com/compute/v1/projects/" + GCEProject
)

// GCELogin is the file of GOOGLE_APPLICATION_CREDENTIALS.
const GCELogin = `{"type": "authorized_user", "client_id": "operator", "client_secret": "secret", "refresh_token": "token"}`

func newGCE(a *Account) vendor {
	return &gce{a, collections{}, object{"etag": "AA=="}, object{"etag": "AA=="}}
}

func (g *gce) handles(host string) bool { return strings.HasSuffix(host, ".googleapis.com") }

func (g *gce) environ() []string { return []string{"KOPS_STATE_STORE=gs://state"} }

func (g *gce) endpoints() []Endpoint {
	return lists.Map(g.collections["forwardingRules"], func(rule object) Endpoint {
		first, _, _ := strings.Cut(rule.text("portRange"), "-")
		return Endpoint{Addr: netip.MustParseAddr(rule.text("IPAddress")), Ports: lists.Map(append(rule.texts("ports"), strings.Fields(first)...), atoi)}
	})
}

func googleError(status int, reason string) response {
	return reply(status, object{"error": object{"code": status, "message": reason, "errors": []any{object{"reason": reason}}}})
}

func (g *gce) serve(r request) response {
	switch service, _, _ := strings.Cut(r.Host, "."); {
	case service == "oauth2" || slices.Contains(r.path, "tokeninfo"):
		return reply(http.StatusOK, object{"access_token": "token", "token_type": "Bearer", "expires_in": 3600})
	case r.Header.Get("Authorization") != "Bearer token":
		return googleError(http.StatusUnauthorized, "authError")
	case service == "storage":
		return g.serveStorage(r)
	case service == "cloudresourcemanager":
		maps.Copy(g.projectPolicy, r.body.object("policy"))
		return reply(http.StatusOK, g.projectPolicy)
	case service == "iam":
		return g.serveAccounts(r)
	case g.faults.Throttled > 0: // Compute Engine documentation, "Rate quotas"
		g.faults.Throttled--
		return googleError(http.StatusForbidden, "rateLimitExceeded")
	}
	return g.serveCompute(r, r.path[slices.Index(r.path, "projects")+2:])
}

func (g *gce) serveAccounts(r request) response {
	if r.Method == http.MethodPost {
		email := r.body.text("accountId") + "@" + GCEProject + ".iam.gserviceaccount.com"
		return reply(http.StatusOK, g.add("serviceAccounts", r.body.object("serviceAccount").with(object{"email": email, "name": path.Join(path.Join(r.path[1:]...), email)})))
	}
	if account := g.find("serviceAccounts", "email", r.path[len(r.path)-1]); account != nil {
		return reply(http.StatusOK, account)
	}
	return googleError(http.StatusNotFound, "notFound")
}

// serveCompute takes the path below a project.
func (g *gce) serveCompute(r request, at []string) response {
	switch {
	case len(at) == 0:
		return reply(http.StatusOK, object{"name": GCEProject, "defaultServiceAccount": "123456-compute@developer.gserviceaccount.com"})
	case len(at) == 1: // zones
		return reply(http.StatusOK, object{"items": []any{object{"name": GCEZone, "region": computeURL + "/regions/" + gceRegion}}})
	case at[0] == "aggregated":
		return g.list(r, at[1], true)
	case at[0] == "regions" && len(at) == 2:
		return reply(http.StatusOK, object{"name": at[1], "quotas": []any{object{"metric": "INSTANCES", "limit": g.quota(), "usage": len(g.running)}}})
	}
	depth := 2
	if at[0] == "global" {
		depth = 1
	}
	location, rest := path.Join(at[:depth]...), append(slices.Clone(at[depth:]), "", "")
	kind, name, verb := rest[0], rest[1], rest[2]
	done := reply(http.StatusOK, object{"name": "operation", "status": "DONE", "selfLink": computeURL + "/" + location + "/operations/operation"})
	switch o := g.find(kind, "name", name); {
	case kind == "operations":
	case (kind == "machineTypes" || kind == "images") && !g.isRetired(name):
		return reply(http.StatusOK, object{"name": name, "guestCpus": 2, "memoryMb": 8192})
	case name == "" && r.Method == http.MethodGet:
		return g.list(r, kind, false)
	case name == "":
		done.body.(object)["targetLink"] = g.create(location, kind, r.body)["selfLink"]
	case o == nil:
		return googleError(http.StatusNotFound, "notFound")
	case r.Method == http.MethodGet:
		return reply(http.StatusOK, g.view(kind, o))
	case r.Method == http.MethodDelete:
		g.remove(kind, "name", name)
	default:
		if answer := g.call(r, verb, o); answer != nil {
			return reply(http.StatusOK, answer)
		}
	}
	return done
}

// filterTerm matches the one comparison of a filter of kOps's.
var filterTerm = regexp.MustCompile(`^(\w+) ?(?:eq|=) ?"?([^"]*)`)

func (g *gce) list(r request, kind string, aggregated bool) response {
	term := filterTerm.FindStringSubmatch(r.query.Get("filter"))
	all := g.where(kind, func(o object) bool { return term == nil || o.text(term[1]) == term[2] })
	offset, size := r.number("pageToken", 0), r.number("maxResults", 500)
	if kind == "instances" {
		size = machinesPerPage
	}
	items, more := page(all, offset, size)
	out := object{"items": items}
	if aggregated {
		out["items"] = object{"zones/" + GCEZone: object{kind: items}}
	}
	if more {
		out["nextPageToken"] = strconv.Itoa(offset + size)
	}
	return reply(http.StatusOK, out)
}

func (g *gce) create(location, kind string, body object) object {
	o := g.add(kind, body.with(object{"id": strconv.Itoa(g.nextID()), "creationTimestamp": now(), "selfLink": computeURL + "/" + path.Join(location, kind, body.text("name"))}))
	if scope, _, ok := strings.Cut(location, "s/"); ok {
		o[scope] = computeURL + "/" + location
	}
	switch kind {
	case "addresses":
		private, public := g.nextAddresses()
		o["address"] = map[bool]netip.Addr{true: private, false: public}[o.text("addressType") == "INTERNAL"]
	case "instanceGroupManagers":
		for range atoi(o.text("targetSize")) {
			g.createInstance(o, o.text("baseInstanceName")+"-"+strconv.Itoa(g.nextID()))
		}
	}
	return o
}

// RemoveForwardingRules deletes the forwarding rules of an account on GCE whose names begin with a prefix.
func (a *Account) RemoveForwardingRules(prefix string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c := a.vendor.(*gce).collections
	c["forwardingRules"] = c.where("forwardingRules", func(rule object) bool { return !strings.HasPrefix(rule.text("name"), prefix) })
}
