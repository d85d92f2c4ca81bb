package cloudtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// GoldenProject is the project and the subscription of golden clusters.
const GoldenProject = "golden"

// googleAt begins the links of a golden project.
const googleAt = "https://www.googleapis.com/compute/v1/projects/" + GoldenProject + "/"

// googleZone is the zone of its machines.
const googleZone = googleAt + "zones/us-test1-a"

// gce answers as Google's APIs do, on one page each.
func (s *Site) gce() http.Handler {
	all := answers{
		"/token":                        object{"access_token": Secret, "token_type": "Bearer", "expires_in": 3600},
		"/global/firewalls":             object{"items": s.gceFirewalls()},
		"/aggregated/forwardingRules":   zoned("forwardingRules", s.gceRules()),
		"/healthChecks/api":             object{"type": "TCP", "tcpHealthCheck": object{"port": 443}},
		"/projects/golden:getIamPolicy": object{"bindings": s.gceBindings()},
		"/iam":                          object{"bindings": []object{}},
		"/backendServices/api":          object{"healthChecks": []string{googleAt + "regions/us-test1/healthChecks/api"}, "backends": []object{{"group": "g"}}},
	}
	templates, managers, instances, targets := []object{}, []object{}, []object{}, []object{}
	for _, g := range s.applied.Groups {
		for _, r := range s.templates[g.Name] {
			templates = append(templates, s.gceTemplate(r))
		}
		managers = append(managers, object{
			"name": "a-" + g.Name, "zone": googleZone, "selfLink": googleZone + "/instanceGroupManagers/a-" + g.Name, "targetSize": g.MinSize,
			"instanceTemplate": fmt.Sprint(googleAt, "global/instanceTemplates/", templates[len(templates)-1]["name"]),
		})
	}
	for _, m := range s.machines {
		instances = append(instances, s.gceInstance(m))
	}
	var pool []string
	for _, m := range s.controlPlane() {
		pool = append(pool, s.id(m))
		targets = append(targets, object{"instance": s.id(m), "healthState": "HEALTHY"})
	}
	all["/aggregated/instances"] = zoned("instances", instances)
	all["/aggregated/instanceGroupManagers"] = zoned("instanceGroupManagers", managers)
	all["/global/instanceTemplates"] = object{"items": templates}
	all["/backendServices/api/getHealth"] = object{"healthStatus": targets}
	all["/targetPools/api"] = object{"instances": pool}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var asked struct{ Instance string }
		if strings.HasSuffix(r.URL.Path, "/targetPools/api/getHealth") && json.NewDecoder(r.Body).Decode(&asked) == nil {
			JSON(w, object{"healthStatus": []object{{"instance": asked.Instance, "healthState": "HEALTHY"}}})
			return
		}
		all.ServeHTTP(w, r)
	})
}

func zoned(kind string, items []object) object {
	return object{"items": object{"zones/us-test1-a": object{kind: items}}}
}

// gceTemplate is a group's golden template with what an update rendered.
func (g Golden) gceTemplate(of *rendering) object {
	r := g.resourceOf(of.group)
	items := []object{}
	for k, v := range r.mapping("metadata") {
		if k == "user-data" {
			v = of.userData
		}
		items = append(items, object{"key": k, "value": v})
	}
	return object{"name": fmt.Sprint(r.text("name_prefix"), of.serial), "creationTimestamp": of.at, "properties": object{
		"metadata": object{"items": items}, "tags": object{"items": r.list("tags")},
		"serviceAccounts": []object{{"email": g.gceAccount(r.block("service_account").text("email"))}},
	}}
}

// gceAccount returns the address of the service account that a reference names.
func (g Golden) gceAccount(reference string) string {
	return g.linked(reference).text("account_id") + "@" + GoldenProject + ".iam.gserviceaccount.com"
}

// gceBindings are the project's. kOps writes each with one member: format("serviceAccount:%s", REFERENCE).
func (g Golden) gceBindings() []object {
	bindings := []object{}
	for _, r := range g.all("google_project_iam_binding") {
		words := r.list("members")
		bindings = append(bindings, object{"role": r.text("role"), "members": []string{"serviceAccount:" + g.gceAccount(words[len(words)-1])}})
	}
	return bindings
}

// gceInstance is a machine that a manager made; Google adds what made it to its metadata.
func (s *Site) gceInstance(m *machine) object {
	template := s.gceTemplate(m.rendering)
	properties := template["properties"].(object)
	made := []object{
		{"key": "instance-template", "value": "projects/123/global/instanceTemplates/" + template["name"].(string)},
		{"key": "created-by", "value": "projects/123/zones/us-test1-a/instanceGroupManagers/a-" + m.group.Name},
	}
	return object{
		"id": fmt.Sprint(7001 + m.n), "name": s.name(m), "selfLink": s.id(m),
		"zone": googleZone, "status": m.state("RUNNING", "TERMINATED"), "creationTimestamp": m.created, "tags": properties["tags"],
		"metadata":          object{"items": slices.Concat(properties["metadata"].(object)["items"].([]object), made)},
		"networkInterfaces": []object{{"network": googleAt + "global/networks/golden", "networkIP": m.addr}},
	}
}

func (g Golden) gceRules() []object {
	rules := []object{}
	for _, r := range g.all("google_compute_forwarding_rule") {
		rule := object{
			"name": r.text("name"), "IPAddress": GoldenVIP, "IPProtocol": r.text("ip_protocol"), "ports": r.list("ports"), "portRange": r.text("port_range"),
			"loadBalancingScheme": r.text("load_balancing_scheme"), "labels": r.mapping("labels"),
			"backendService": googleAt + "regions/us-test1/backendServices/api",
		}
		if r.text("backend_service") == "" { // the public one
			delete(rule, "backendService")
			rule["IPAddress"], rule["target"] = PublicVIP, googleAt+"regions/us-test1/targetPools/api"
		}
		rules = append(rules, rule)
	}
	return rules
}

func (g Golden) gceFirewalls() []object {
	firewalls := []object{}
	for _, r := range g.all("google_compute_firewall") {
		allowed := []object{}
		for _, b := range r.blocks {
			if b.kind == "allow" {
				allowed = append(allowed, object{"IPProtocol": b.text("protocol"), "ports": b.list("ports")})
			}
		}
		firewalls = append(firewalls, object{
			"name": r.text("name"), "network": googleAt + "global/networks/golden", "direction": "INGRESS", "disabled": r.text("disabled") == "true",
			"sourceRanges": r.list("source_ranges"), "sourceTags": r.list("source_tags"), "targetTags": r.list("target_tags"), "allowed": allowed,
		})
	}
	return firewalls
}
