package mock

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// call runs a method of a resource. It returns nil if the answer is an operation.
func (g *gce) call(r request, verb string, o object) object {
	switch verb {
	case "listManagedInstances":
		return object{"managedInstances": lists.Map(g.members(o.text("name")), func(i object) object {
			template := g.find("instanceTemplates", "name", path.Base(metadata(i, "instance-template")))
			return object{"instance": i["selfLink"], "version": object{"instanceTemplate": template["selfLink"]}}
		})}
	case "getHealth":
		instances := g.members(path.Base(r.body.text("group")))
		if i := g.find("instances", "name", path.Base(r.body.text("instance"))); i != nil {
			instances = []object{i}
		}
		return object{"healthStatus": lists.Map(instances, func(i object) object {
			return object{"instance": i["selfLink"], "healthState": map[bool]string{true: "HEALTHY", false: "UNHEALTHY"}[g.isHealthy(i.text("id"))]}
		})}
	case "recreateInstances": // the successor has the same name, and the manager's current template
		for _, link := range r.body.texts("instances") {
			g.terminate(g.find("instances", "name", path.Base(link)).text("id"))
			g.remove("instances", "name", path.Base(link))
			g.createInstance(o, path.Base(link))
		}
	case "addHealthCheck":
		o["healthChecks"] = lists.Map(r.body.objects("healthChecks"), func(check object) any { return check["healthCheck"] })
	default:
		maps.Copy(o, r.body)
	}
	return nil
}

// view resolves a target pool to the instances of the managers that name it.
func (g *gce) view(kind string, o object) object {
	if kind != "targetPools" {
		return o
	}
	var links []any
	for _, manager := range g.collections["instanceGroupManagers"] {
		if slices.Contains(lists.Map(manager.texts("targetPools"), path.Base), o.text("name")) {
			links = append(links, lists.Map(g.members(manager.text("name")), func(i object) any { return i["selfLink"] })...)
		}
	}
	return o.with(object{"instances": links})
}

func (g *gce) members(manager string) []object {
	return g.where("instances", func(i object) bool { return path.Base(metadata(i, "created-by")) == manager })
}

func metadata(o object, key string) string {
	item, _ := lists.Find(o.object("metadata").objects("items"), func(item object) bool { return item.text("key") == key })
	return item.text("value")
}

// createInstance adds two entries to the metadata, as a manager does (Compute Engine documentation, "Checking if a VM instance is part of a MIG").
// A manager that cannot create an instance reports no error to its caller.
func (g *gce) createInstance(manager object, name string) {
	template := g.find("instanceTemplates", "name", path.Base(manager.text("instanceTemplate")))
	p := template.object("properties")
	if g.isAtQuota() || g.isRetired(p.text("machineType")) || g.isRetired(path.Base(p.objects("disks")[0].object("initializeParams").text("sourceImage"))) {
		return
	}
	byNumber := func(o object) string { return strings.Replace(o.text("selfLink"), computeURL, "projects/123456", 1) }
	items := append(slices.Clone(p.object("metadata").list("items")), object{"key": "instance-template", "value": byNumber(template)}, object{"key": "created-by", "value": byNumber(manager)})
	addr, _ := g.nextAddresses()
	i := g.add("instances", object{
		"id": strconv.Itoa(g.nextID()), "name": name, "zone": manager["zone"], "selfLink": manager.text("zone") + "/instances/" + name,
		"status": "RUNNING", "creationTimestamp": now(), "tags": p["tags"], "machineType": p["machineType"], "labels": p["labels"],
		"metadata": object{"items": items}, "networkInterfaces": []any{p.objects("networkInterfaces")[0].with(object{"networkIP": addr})},
	})
	g.launch(Machine{
		ID: i.text("id"), Node: name, ProviderID: "gce://" + path.Join(GCEProject, GCEZone, name), Addr: addr, UserData: cmp.Or(metadata(i, "user-data"), metadata(i, "startup-script")),
		Group:        metadata(i, "kops-k8s-io-instance-group-name"),
		ControlPlane: slices.ContainsFunc(p.object("tags").texts("items"), func(tag string) bool { return strings.HasSuffix(tag, "role-control-plane") }),
	})
}
