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
