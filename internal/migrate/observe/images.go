package observe

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
)

// inspectImages describes the AMIs that the spec and the launch templates name.
func (c *Cluster) inspectImages(ctx context.Context, from Sources) {
	if c.Cloud == nil {
		return
	}
	var ids []string
	for _, g := range c.Spec.Groups {
		if g.Role != cluster.RoleBastion {
			ids = append(ids, g.Image)
		}
	}
	for _, g := range c.Cloud.Groups {
		if g.Role != cluster.RoleBastion {
			ids = append(ids, g.Template.Image)
		}
	}

	const what = "whether the AMIs still exist"
	images, err := readImages(ctx, from.Provider, ids)
	c.Inspection.Images = images
	if err != nil {
		c.AddInspectionGap(what, c.describeCloudError(err))
	}
	if errors.Is(err, cloud.ErrDenied) { // a run would stop before it replaces the control plane
		c.AddDeniedRead(what, c.describeCloudError(err))
	}
}

// readImagesToPin describes the AMIs that package imagepin needs the names of. A read that fails is an error, since an update would
// then run without the pin, unless it is denied: no migration starts without that permission, and a rollback must not need it.
func (c *Cluster) readImagesToPin(ctx context.Context, p cloud.Provider, seen *cloud.Observation) (map[string]cloud.Image, error) {
	images, err := readImages(ctx, p, imagepin.NamesNeeded(c.Spec, seen))
	if errors.Is(err, cloud.ErrDenied) {
		return nil, nil
	}
	return images, err
}

// readImages describes those of the images that are AMI IDs; nil if the provider cannot.
func readImages(ctx context.Context, p cloud.Provider, images []string) (map[string]cloud.Image, error) {
	ids := slices.DeleteFunc(slices.Sorted(slices.Values(images)), func(image string) bool { return !strings.HasPrefix(image, "ami-") })
	reader, ok := p.(cloud.ImageReader)
	if !ok || len(ids) == 0 {
		return nil, nil
	}
	return reader.Images(ctx, slices.Compact(ids))
}

// inspectOperatingSystems reads what each instance's Node reports as its operating system.
func (c *Cluster) inspectOperatingSystems(ctx context.Context, from Sources) {
	if c.Cloud == nil || from.API == nil {
		return
	}
	nodes, err := listNodes(ctx, from.API)
	if err != nil {
		c.Inspection.Gaps = append(c.Inspection.Gaps, cloud.Gap{What: "the Nodes' operating systems", Why: humanize.Line(err.Error())})
		return
	}
	reported := map[string]string{} // by what an instance's ID or name may be
	for _, n := range nodes {
		system := n.Status.NodeInfo.OSImage
		reported[n.Metadata.Name], reported[path.Base(n.Spec.ProviderID)] = system, system
	}
	c.Inspection.OSImages = map[string]string{}
	for _, g := range c.Cloud.Groups {
		for _, i := range g.Living() {
			if system := cmp.Or(reported[i.ID], reported[i.Name]); system != "" {
				c.Inspection.OSImages[i.ID] = system
			}
		}
	}
}
