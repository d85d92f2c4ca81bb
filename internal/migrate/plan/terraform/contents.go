package terraform

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
)

// group is an instance group and what its instances boot with.
type group struct {
	*cloud.BootConfig
	script string // name of the file
}

// groups returns the boot configuration of each instance group, parsed from its user-data, in the order of the files.
// User-data without kOps's boot configuration, such as a bastion's, is left out.
func (d *Dir) groups() (all []group, err error) {
	for _, name := range d.sortedUserDataFileNames() {
		if !bytes.Contains(d.files[name], []byte("kube_env.yaml")) {
			continue
		}
		boot, err := bootconfig.Parse(d.files[name])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", d.FilePath(name), err)
		}
		all = append(all, group{boot, name})
	}
	return all, nil
}

// release returns the release and the version of the kOps that generated the directory.
func (d *Dir) release() (r kops.Release, version string, err error) {
	name, err := d.objectFile(kopsVersion)
	if err != nil {
		return r, "", err
	}
	version = strings.TrimSpace(string(d.files[name]))
	if r, err = kops.ParseRelease(version); err != nil {
		return r, "", fmt.Errorf("%s: %w", d.FilePath(name), err)
	}
	return r, version, nil
}

// spec returns the cluster spec that kOps completed.
func (d *Dir) spec() (*cluster.Cluster, error) {
	groups, err := d.groups()
	if err != nil {
		return nil, err
	}
	name, err := d.objectFile(completedSpec)
	if err != nil {
		return nil, err
	}
	manifest := slices.Clone(d.files[name])
	for _, g := range groups { // their specs are in the state store alone
		manifest = fmt.Appendf(manifest, "\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: %q}\nspec: {role: %s, minSize: 1, maxSize: 1}\n", g.Group, g.Role)
	}
	return cluster.Parse(d.FilePath(name), manifest)
}
