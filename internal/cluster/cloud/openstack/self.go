package openstack

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/cluster/cloud/survey"
)

// metadataURL is the base URL of the metadata service.
const metadataURL = "http://169.254.169.254"

// Self identifies this server without a login. A cloud with config drives may have no metadata service, so Self first
// tries the files that cloud-init saved, which lack the address.
func Self(ctx context.Context, c Config) (cloud.Self, error) {
	if self, ok := selfFromCloudInit(c.CloudInit); ok {
		return self, nil
	}
	m := rest.Metadata{Base: cmp.Or(c.Metadata, metadataURL), HTTP: c.HTTP}
	got, err := m.All(ctx, "openstack/latest/meta_data.json")
	if err != nil {
		return cloud.Self{}, err
	}
	var doc struct {
		UUID string            `json:"uuid"`
		Meta map[string]string `json:"meta"`
	}
	if err := json.Unmarshal([]byte(got[0]), &doc); err != nil {
		return cloud.Self{}, rest.Classify("read the metadata of this server", err)
	}
	name := doc.Meta[metaCluster]
	if name == "" {
		return cloud.Self{}, fmt.Errorf("server %s: %w: its metadata has no %s", doc.UUID, cloud.ErrUsage, metaCluster)
	}
	self := cloud.Self{Cluster: name, Name: doc.UUID}
	// kOps's nodes do not need the EC2-style metadata, so its absence is not an error.
	if got, err := m.All(ctx, "latest/meta-data/local-ipv4"); err == nil {
		self.Addr = survey.Addr(got[0])
	}
	return self, nil
}

// selfFromCloudInit identifies this server by what cloud-init read when it booted (cloud-init, "Internal Files").
func selfFromCloudInit(dir fs.FS) (self cloud.Self, ok bool) {
	if dir == nil {
		return self, false
	}
	id, err := fs.ReadFile(dir, "data/instance-id")
	if err != nil {
		return self, false
	}
	userData, err := fs.ReadFile(dir, "instance/user-data.txt")
	if err != nil {
		return self, false
	}
	boot, err := bootconfig.Parse(userData)
	if err != nil {
		return self, false
	}
	self = cloud.Self{Cluster: boot.Cluster, Name: strings.TrimSpace(string(id))}
	return self, self.Cluster != "" && self.Name != ""
}
