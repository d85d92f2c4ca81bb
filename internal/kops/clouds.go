package kops

import (
	"time"
)

// The values of spec.cloudProvider.
const aws, azure, digitalOcean, gce, hetzner, openStack, scaleway = "aws", "azure", "digitalocean", "gce", "hetzner", "openstack", "scaleway"

// Facts are how kOps works on one cloud.
type Facts struct {
	// HasTemplates: the cloud creates a group's machines from a template, and running machines are left unchanged.
	// Elsewhere kOps creates each machine itself, and there is no template to inspect.
	HasTemplates bool
	// HidesUserData: the cloud does not show an operator what a machine boots with.
	HidesUserData bool
	// UpdatesAllRoles: an update cannot be limited to the groups of one role.
	UpdatesAllRoles bool
	// UpdatesAfterDelete: after deleting a machine, kOps runs a full update to create its replacement.
	UpdatesAfterDelete bool
	// ReusesNames: the next machine may get the name of the one that was deleted, and with it a cordoned node.
	ReusesNames bool
	// WorkersHadAddresses: workers of gossip clusters had the load balancer's addresses before kOps 1.36, too.
	WorkersHadAddresses bool
	// WorkersGetPublicIPs: workers get the load balancer's public addresses, too.
	WorkersGetPublicIPs bool
	// HealthCheckDelay is how long the load balancer takes to send traffic to a new target, on clouds whose API does
	// not report target health; otherwise 0.
	HealthCheckDelay time.Duration
	// DirectConfigServer: kOps's configuration service is not behind the API's load balancer; workers get the control plane's own addresses,
	// which outlive its machines.
	DirectConfigServer bool
	// NoHairpin: a target of the API's load balancer is known to be unable to reach itself through it.
	NoHairpin bool
	// AlwaysLoadBalancer: kOps makes the API's load balancer whether or not the spec asks for one.
	AlwaysLoadBalancer bool
	// TerraformResource is the resource type of one machine or a group of them; empty if kOps generates no Terraform.
	TerraformResource string
	// Applied is what `terraform apply` does to running machines when their user-data changes, or when it replaces one.
	Applied Applied
	// Poll is the default interval between two observations of a cluster, where the cloud's rate limit needs a long one;
	// otherwise 0.
	Poll time.Duration
}

// Applied is what happens to live machines when Terraform applies another user-data.
type Applied string

// What happens to live machines.
const (
	Kept           Applied = "kept"     // until somebody replaces them
	Replaced       Applied = "replaced" // all destroyed and recreated
	Reimaged       Applied = "reimaged" // one after the other, without being drained
	MayLoseVolumes Applied = "loses"    // their user-data changes in place; replacing one may delete etcd's volumes
)

// factsByCloud has the facts of each cloud; see [On] for absent ones. Line numbers are those of kOps v1.36.2.
//
//   - UpdatesAllRoles: follows from UpdatesAfterDelete; on GCE an update of only the workers expects the API's backend
//     service to be empty (pkg/model/gcemodel/api_loadbalancer.go:165) and fails (gcetasks/backend_service.go:138).
//   - UpdatesAfterDelete, ReusesNames: pkg/instancegroups/instancegroups.go:497 and 468.
//   - WorkersHadAddresses, WorkersGetPublicIPs: pkg/nodemodel/nodeupconfigbuilder.go:360 and 346.
//   - HealthCheckDelay: dotasks/loadbalancer.go:151 (five checks, a minute apart),
//     pkg/model/azuremodel/api_loadbalancer.go:116.
//   - DirectConfigServer: pkg/model/openstackmodel/servergroup.go:203 and 349.
//   - NoHairpin: an NLB that preserves client IPs, the default for instance targets, which kOps leaves
//     (awstasks/targetgroup.go:360).
//   - AlwaysLoadBalancer: pkg/model/hetznermodel/loadbalancer.go:40.
//   - TerraformResource: upup/pkg/fi/cloudup/apply_cluster.go:85, and the tasks' RenderTerraform.
//   - Applied: user_data is ForceNew in hcloud_server and digitalocean_droplet; in
//     azurerm_linux_virtual_machine_scale_set it sets updateInstances, which roll_instances_when_required (by default
//     true) obeys; in scaleway_instance_server it is set on the running server, which is deleted by the action
//     terminate, before which kOps detaches etcd's volumes (scaleway/cloud.go:603); GCE's managers are OPPORTUNISTIC,
//     and so are Auto Scaling groups.
//   - Poll: Hetzner allows a project 3,600 requests an hour (Hetzner Cloud API reference, "Rate Limiting"), and new
//     nodes need its cloud controller, which shares them. An observation takes 3 requests or more, and a fleet migrates
//     3 clusters.
var factsByCloud = map[string]Facts{
	aws: {HasTemplates: true, NoHairpin: true, TerraformResource: "aws_autoscaling_group", Applied: Kept},
	gce: {HasTemplates: true, UpdatesAllRoles: true, ReusesNames: true, TerraformResource: "google_compute_instance_group_manager", Applied: Kept},
	azure: {HasTemplates: true, UpdatesAllRoles: true, UpdatesAfterDelete: true, WorkersGetPublicIPs: true, HealthCheckDelay: time.Minute,
		TerraformResource: "azurerm_linux_virtual_machine_scale_set", Applied: Reimaged},
	digitalOcean: {HidesUserData: true, UpdatesAllRoles: true, UpdatesAfterDelete: true, WorkersHadAddresses: true, WorkersGetPublicIPs: true,
		HealthCheckDelay: 6 * time.Minute, TerraformResource: "digitalocean_droplet", Applied: Replaced},
	hetzner: {HidesUserData: true, UpdatesAllRoles: true, UpdatesAfterDelete: true, WorkersHadAddresses: true, AlwaysLoadBalancer: true,
		TerraformResource: "hcloud_server", Applied: Replaced, Poll: 30 * time.Second},
	openStack: {HidesUserData: true, UpdatesAllRoles: true, UpdatesAfterDelete: true, DirectConfigServer: true},
	scaleway: {UpdatesAllRoles: true, UpdatesAfterDelete: true, ReusesNames: true, WorkersHadAddresses: true, WorkersGetPublicIPs: true,
		TerraformResource: "scaleway_instance_server", Applied: MayLoseVolumes},
}

// On returns how kOps behaves on a cloud. A cluster without a cloud, as in a lab, is treated as one on AWS.
func On[Cloud ~string](c Cloud) Facts {
	if f, ok := factsByCloud[string(c)]; ok || c != "" {
		return f
	}
	return factsByCloud[aws]
}
