package cloudtest

import (
	"fmt"
	"net/http"

	"github.com/muster-dev/muster/internal/cluster"
)

// azure answers as the resource manager does.
func (s *Site) azure() http.Handler {
	all := answers{
		"/publicIPAddresses":     object{"value": []object{{"id": "public", "properties": object{"ipAddress": PublicVIP}}}},
		"/networkSecurityGroups": object{"value": []object{}},
		"/roleAssignments":       object{"value": s.azureAssignments()},
	}
	sets, members := []object{}, []object{}
	for _, g := range s.applied.Groups {
		r := s.resourceOf(g)
		set := s.azureSet(r, s.template(g.Name).userData, len(s.of(g.Name)))
		sets = append(sets, set)
		vms, nics := []object{}, []object{}
		for _, m := range s.of(g.Name) {
			vm := fmt.Sprint(set["id"], "/virtualMachines/", m.n)
			all[vm] = object{"properties": object{"userData": base64Of(m.userData)}}
			vms = append(vms, object{
				"id": vm, "name": s.id(m), "instanceId": fmt.Sprint(m.n), "location": r.text("location"), "zones": r.list("zones"),
				"properties": object{
					"latestModelApplied": !m.marked, "timeCreated": m.created, "osProfile": object{"computerName": s.name(m)},
					"instanceView": object{"statuses": []object{{"code": "PowerState/" + m.state("running", "deallocated")}}},
				},
			})
			nics = append(nics, object{"properties": object{
				"virtualMachine": object{"id": vm}, "ipConfigurations": []object{{"properties": object{"privateIPAddress": m.addr}}},
			}})
			if g.Role == cluster.RoleControlPlane {
				members = append(members, object{"id": vm + "/networkInterfaces/nic/ipConfigurations/ip"})
			}
		}
		all["/"+r.text("name")] = set
		all["/"+r.text("name")+"/virtualMachines"] = object{"value": vms}
		all["/"+r.text("name")+"/networkInterfaces"] = object{"value": nics}
	}
	all["/virtualMachineScaleSets"] = object{"value": sets}
	all["/loadBalancers"] = object{"value": s.azureBalancers(members)}
	return all
}

func (g Golden) azureID(kind, name string) string {
	return "/subscriptions/" + GoldenProject + "/resourceGroups/" + g.Spec.Name + "/providers/" + kind + "/" + name
}

// azureTags are a resource's tags. kOps's test has a fake cloud that tags everything with a cluster of its own; the
// real one uses the cluster's name (upup/pkg/fi/cloudup/apply_cluster.go, azure.TagClusterName).
func (g Golden) azureTags(r resource) object {
	tags := object{}
	for k, v := range r.mapping("tags") {
		tags[k] = v
	}
	tags["KubernetesCluster"] = g.Spec.Name
	return tags
}

func (g Golden) azureSet(r resource, userData string, capacity int) object {
	groups := []object{}
	for _, reference := range r.block("network_interface").block("ip_configuration").list("application_security_group_ids") {
		groups = append(groups, object{"id": g.azureID("Microsoft.Network/applicationSecurityGroups", g.linked(reference).text("name"))})
	}
	addresses := []object{{"properties": object{"applicationSecurityGroups": groups}}}
	return object{
		"id": g.azureID("Microsoft.Compute/virtualMachineScaleSets", r.text("name")), "name": r.text("name"), "location": r.text("location"),
		"zones": r.list("zones"), "tags": g.azureTags(r), "identity": object{"principalId": "principal-" + r.name},
		"sku": object{"name": r.text("sku"), "capacity": capacity},
		"properties": object{"virtualMachineProfile": object{
			"userData":       base64Of(userData),
			"networkProfile": object{"networkInterfaceConfigurations": []object{{"properties": object{"ipConfigurations": addresses}}}},
		}},
	}
}

func (g Golden) azureAssignments() []object {
	assignments := []object{}
	for _, r := range g.all("azurerm_role_assignment") {
		assignments = append(assignments, object{"properties": object{
			"principalId": "principal-" + g.linked(r.text("principal_id")).name, "roleDefinitionId": r.text("role_definition_id"), "scope": r.text("scope"),
		}})
	}
	return assignments
}

func (g Golden) azureBalancers(members []object) []object {
	rules := []object{}
	for _, r := range g.all("azurerm_lb_rule") {
		rules = append(rules, object{"properties": object{
			"frontendPort": r.number("frontend_port"), "backendPort": r.number("backend_port"), "protocol": r.text("protocol"),
			"backendAddressPool": object{"id": "pool"},
		}})
	}
	balancers := []object{}
	for _, r := range g.all("azurerm_lb") {
		front := object{"privateIPAddress": GoldenVIP}
		if r.block("frontend_ip_configuration").text("public_ip_address_id") != "" {
			front = object{"publicIPAddress": object{"id": "public"}}
		}
		balancers = append(balancers, object{
			"id": g.azureID("Microsoft.Network/loadBalancers", "api"), "name": r.text("name"), "tags": g.azureTags(r), "sku": object{"name": r.text("sku")},
			"properties": object{
				"frontendIPConfigurations": []object{{"properties": front}}, "loadBalancingRules": rules,
				"backendAddressPools": []object{{"id": "pool", "properties": object{"backendIPConfigurations": members}}},
			},
		})
	}
	return balancers
}
