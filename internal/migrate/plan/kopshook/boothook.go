package kopshook

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/kops"
)

const (
	// bootName identifies the boothook, together with bootMark in its content.
	bootName = cluster.Boothook
	bootMark = "# Written by muster install; muster uninstall takes it out of the spec."
	bootType = "text/cloud-boothook"
	userData = "additionalUserData"
)

// userDataEntry is an element of spec.additionalUserData, which only an InstanceGroup has.
type userDataEntry struct {
	Name    string `yaml:"name"`
	Type    string `yaml:"type"`
	Content string `yaml:"content"`
}

// isMusterBoothook reports whether Boothook wrote the entry. The name alone is not enough, since a matching entry is
// removed.
func (e userDataEntry) isMusterBoothook() bool {
	return e.Name == bootName && strings.Contains(e.Content, bootMark)
}

// groupManifest has the fields of an InstanceGroup that this package reads.
type groupManifest struct {
	Kind string `yaml:"kind"`
	Spec struct {
		Image    string          `yaml:"image"`
		UserData []userDataEntry `yaml:"additionalUserData"`
	} `yaml:"spec"`
}

func decodeInstanceGroup(manifest []byte) (g groupManifest, err error) {
	if err := spec.Decode(manifest, &g); err != nil {
		return g, fmt.Errorf("not a kOps manifest: %w", err)
	}
	return g, nil
}

// Boothook returns the manifest of an InstanceGroup with a boothook added, which cloud-init runs at each boot before
// nodeup. Unless the names are there already, the boothook writes c.Servers into kOps's block of the node's hosts file:
// with DNS mode None and no load balancer kOps has no addresses to write, and nodeup cannot reach kops-controller.
// Addresses that accept a connection come first. An earlier boothook of Muster's is replaced.
//
// If the group has another entry that contains kops-controller's name, the two would conflict: the manifest is returned
// unchanged, and kept is that entry's name.
func Boothook(manifest []byte, c Config) (with []byte, kept string, err error) {
	if !clusterName.MatchString(c.Cluster) {
		return nil, "", fmt.Errorf("cluster name %q is not safe to use in a script", c.Cluster)
	}
	if len(c.Servers) == 0 {
		return nil, "", errors.New("the boothook needs at least one control-plane address")
	}
	if err := c.Validate(); err != nil {
		return nil, "", err
	}
	group, err := decodeInstanceGroup(manifest)
	if err != nil {
		return nil, "", err
	}
	if group.Kind != "InstanceGroup" {
		return nil, "", fmt.Errorf("a boothook needs an InstanceGroup manifest, not %q", group.Kind)
	}
	for _, e := range group.Spec.UserData {
		switch {
		case e.isMusterBoothook():
		case strings.Contains(e.Content, kops.ControllerPrefix+c.Cluster):
			return manifest, e.Name, nil
		case e.Name == bootName:
			return nil, "", fmt.Errorf("spec.additionalUserData has an entry %s that muster did not write; rename it", bootName)
		}
	}
	if err := c.checkBoothookSupport(group.Spec.Image); err != nil {
		return nil, "", err
	}
	without, err := removeBoothook(manifest)
	if err != nil {
		return nil, "", err
	}
	with, err = spec.Edit(without, spec.Set(appendPath(userData), map[string]any{"name": bootName, "type": bootType, "content": c.bootScript()}))
	if err != nil {
		return nil, "", err
	}
	back, err := removeBoothook(with)
	if err != nil {
		return nil, "", err
	}
	if !bytes.Equal(back, without) {
		return nil, "", errors.New("spec.additionalUserData is formatted so that uninstall could not restore it; if it is an empty list or null, remove it with muster edit")
	}
	return with, "", nil
}

// checkBoothookSupport returns an error unless the nodes of an image run boothooks. Flatcar nodes do not come up with
// any additionalUserData (kOps's docs/instance_groups.md), and an image ID does not identify the distribution.
func (c Config) checkBoothookSupport(image string) error {
	switch {
	case cloudinit.IsFlatcar(image):
		return fmt.Errorf("image %s is Flatcar, whose nodes do not come up with a boothook (spec.additionalUserData); "+
			"add spec.api.loadBalancer to the cluster, or use another distribution for this instance group", image)
	case image == "": // kOps chooses Ubuntu
	case c.CloudInit:
	case !cloudinit.HasDistributionName(image):
		return fmt.Errorf("cannot identify the distribution of image %s, and Flatcar nodes do not come up with a boothook (spec.additionalUserData); if the image uses cloud-init, add --cloud-init", image)
	}
	return nil
}

// UsesStartupScript reports whether a Cluster's nodes on GCE boot by a startup script, which stops working once a group
// has additionalUserData.
func UsesStartupScript(manifest []byte) (bool, error) {
	var doc struct {
		Spec struct {
			CloudConfig struct {
				UseStartupScript bool `yaml:"gceUseStartupScript"`
			} `yaml:"cloudConfig"`
		} `yaml:"spec"`
	}
	if err := spec.Decode(manifest, &doc); err != nil {
		return false, fmt.Errorf("not a kOps manifest: %w", err)
	}
	return doc.Spec.CloudConfig.UseStartupScript, nil
}

// clusterName matches names that need no quoting in a shell and no escape in a pattern but for the dots.
var clusterName = regexp.MustCompile(`^[a-z0-9][a-z0-9.-]*$`)

func removeBoothook(manifest []byte) ([]byte, error) {
	group, err := decodeInstanceGroup(manifest)
	if err != nil {
		return nil, err
	}
	return spec.Edit(manifest, removeChanges(userData, group.Spec.UserData, userDataEntry.isMusterBoothook)...)
}

// removeChanges returns the changes that remove the matching elements from a list of the spec, or the whole list if it
// has no others: it did not exist before Install.
func removeChanges[E any](list string, entries []E, ours func(E) bool) []spec.Change {
	p := appendPath(list)
	var changes []spec.Change
	for i, e := range slices.Backward(entries) {
		if ours(e) {
			changes = append(changes, spec.Remove(spec.Path{p[0], p[1], {List: true, Index: i}}))
		}
	}
	if len(changes) > 0 && len(changes) == len(entries) {
		return []spec.Change{spec.Remove(p[:2])}
	}
	return changes
}
