package kops

import (
	"cmp"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
)

// TerraformAddress returns the address of the resource that kOps generates for a task
// (v1.36.2:upup/pkg/fi/cloudup/terraformWriter/writer.go:77).
func TerraformAddress(resourceType, task string) string {
	if strings.IndexAny(task, "0123456789") == 0 {
		task = "prefix_" + task
	}
	return resourceType + "." + strings.NewReplacer(".", "-", "/", "--", ":", "_").Replace(task)
}

// ObjectResource is how kOps generates Terraform for an object of a state store.
type ObjectResource struct {
	// Scheme is that of the state store's URL.
	Scheme string
	Type   string
	// Key is the argument that has the object's path.
	Key string
	// FileSuffix ends the name of the file below data/ that has its contents.
	FileSuffix string
}

// ObjectResources returns the resource for every kind of state store (v1.36.2:util/pkg/vfs, RenderTerraform).
func ObjectResources() []ObjectResource {
	return []ObjectResource{
		{"s3", "aws_s3_object", "key", "content"},
		{"gs", "google_storage_bucket_object", "name", "content"},
		{"azureblob", "azurerm_storage_blob", "name", "source"},
		{"do", "digitalocean_spaces_bucket_object", "key", "content"},
		{"scw", "scaleway_object", "key", "content"},
	}
}

// ObjectType returns the resource type for the objects of a state store. Stores of other schemes are compatible with S3.
func ObjectType(scheme string) (resourceType string) {
	found, _ := lists.Find(ObjectResources(), func(o ObjectResource) bool { return o.Scheme == scheme })
	return cmp.Or(found.Type, "aws_s3_object")
}

// NeedsNewerProvider reports whether the Terraform of one release needs a newer provider than that of another. On AWS that is 3.59 from
// kOps 1.22, 4.0 from 1.24 and 5.0 from 1.29 on (required_providers in tests/integration/update_cluster at each tag).
func NeedsNewerProvider(from, to Release) bool {
	for _, r := range []Release{22, 24, 29} {
		if from < r && r <= to {
			return true
		}
	}

	return false
}

// ControlPlaneAddresses returns the Terraform addresses of the instance groups that run an API server; nil on clouds other than AWS
// and GCE (v1.35.2:pkg/model/names.go, AutoscalingGroupName, and upup/pkg/fi/cloudup/gce/instancegroups.go, NameForInstanceGroupManager).
func (c Cluster) ControlPlaneAddresses() (addresses []string) {
	resource := On(c.Cloud).TerraformResource
	for _, g := range c.Spec.Groups {
		infix := ".masters."
		if g.role() == "APIServer" {
			infix = ".apiservers."
		}

		switch {
		case !g.RunsAPIServer():
		case c.Cloud == aws:
			addresses = append(addresses, TerraformAddress(resource, g.Name+infix+c.Name))
		case c.Cloud == gce:
			for _, zone := range g.Spec.At("zones").Items() {
				letter := zone.Text()[strings.LastIndex(zone.Text(), "-")+1:]
				addresses = append(addresses, TerraformAddress(resource, limitLength(strings.ReplaceAll(letter+"-"+g.Name+"-"+c.Name, ".", "-"), 63)))
			}
		}
	}

	return addresses
}

// RunsAPIServer reports whether the group has the role of the control plane, or APIServer.
func (g InstanceGroup) RunsAPIServer() bool { return g.isControlPlane() || g.role() == "APIServer" }
