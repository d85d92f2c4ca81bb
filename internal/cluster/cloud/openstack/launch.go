package openstack

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/limits"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/lists"
)

var _ cloud.LaunchChecker = (*Provider)(nil)

// CheckLaunch looks up the flavor and the image by name, as kOps does (v1.36.2:upup/pkg/fi/cloudup/openstack/instance.go:375 and
// image.go), and the project's limits.
func (p *Provider) CheckLaunch(ctx context.Context, l cloud.Launch) (c cloud.LaunchCheck, _ error) {
	s, err := p.login(ctx)
	if err != nil {
		return c, err
	}
	compute, err := openstack.NewComputeV2(s.provider, s.region)
	if err != nil {
		return c, s.explainEndpoint("list flavors", err)
	}
	image, imageErr := s.imageProblem(ctx, l.Image)
	all, err := listAll(ctx, "list flavors", flavors.ListDetail(compute, flavors.ListOpts{}), flavors.ExtractFlavors)
	wanted, found := lists.Find(all, func(f flavors.Flavor) bool { return f.Name == l.MachineType })
	if !found {
		err = errors.Join(c.Add(cloud.LaunchMachineType, l.MachineType+" does not exist", err), c.Add(cloud.LaunchImage, image, imageErr), c.Add(cloud.LaunchQuota, "", err))
		return c, err
	}
	quota, quotaErr := quotaProblem(ctx, compute, l.Group, wanted, all)
	err = errors.Join(c.Add(cloud.LaunchImage, image, imageErr), c.Add(cloud.LaunchQuota, quota, quotaErr))
	return c, err
}

func (s *session) imageProblem(ctx context.Context, name string) (string, error) {
	client, err := openstack.NewImageV2(s.provider, s.region)
	if err != nil {
		return "", s.explainEndpoint("list images", err)
	}
	switch found, err := listAll(ctx, "list images", images.List(client, images.ListOpts{Name: name}), images.ExtractImages); {
	case err != nil:
		return "", err
	case len(found) == 0:
		return name + " does not exist", nil
	case len(found) > 1:
		return fmt.Sprintf("%s is the name of %d images, and kOps needs one", name, len(found)), nil
	case found[0].Status != images.ImageStatusActive:
		return fmt.Sprintf("%s has the status %s", name, found[0].Status), nil
	}
	return "", nil
}

// quotaProblem names a limit that the project would exceed if a server of the wanted flavor took the place of the group's oldest.
func quotaProblem(ctx context.Context, compute *gophercloud.ServiceClient, g cloud.Group, wanted flavors.Flavor, all []flavors.Flavor) (string, error) {
	read, err := limits.Get(ctx, compute, nil).Extract()
	if err != nil {
		return "", rest.Classify("read the limits", err)
	}
	var freed flavors.Flavor
	added := 1
	if old := g.Existing(); len(old) > 0 {
		server, err := servers.Get(ctx, compute, old[0].ID).Extract()
		if err != nil {
			return "", rest.Classify("read server "+old[0].ID, err)
		}
		freed, added = wanted, 0 // a flavor that was deleted is taken to be as large
		if at := slices.IndexFunc(all, func(f flavors.Flavor) bool { return f.ID == server.Flavor["id"] }); at >= 0 {
			freed = all[at]
		}
	}
	for _, limit := range []struct {
		of          string
		most, needs int
	}{
		{"instances", read.Absolute.MaxTotalInstances, read.Absolute.TotalInstancesUsed + added},
		{"cores", read.Absolute.MaxTotalCores, read.Absolute.TotalCoresUsed - freed.VCPUs + wanted.VCPUs},
		{"RAM in MiB", read.Absolute.MaxTotalRAMSize, read.Absolute.TotalRAMUsed - freed.RAM + wanted.RAM},
	} {
		if limit.most >= 0 && limit.needs > limit.most { // -1 is no limit
			return fmt.Sprintf("of %s is %d, and the project would need %d", limit.of, limit.most, limit.needs), nil
		}
	}
	return "", nil
}
