package scaleway

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/scaleway/scaleway-sdk-go/api/instance/v1"
	"github.com/scaleway/scaleway-sdk-go/api/marketplace/v2"
	"github.com/scaleway/scaleway-sdk-go/scw"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

var _ cloud.LaunchChecker = (*Provider)(nil)

// CheckLaunch looks up the commercial type in the group's zone, and an image with the spec's label for that type, as kOps does
// (v1.36.2:upup/pkg/fi/cloudup/scalewaytasks/instance.go, checkImageDifferences).
func (p *Provider) CheckLaunch(ctx context.Context, l cloud.Launch) (c cloud.LaunchCheck, _ error) {
	c.NotChecked = []string{cloud.LaunchQuota + ": it is not read on Scaleway"}

	var errs []error
	for _, zone := range l.Group.Zones {
		problem, err := p.typeProblem(ctx, scw.Zone(zone), l.MachineType)
		errs = append(errs, c.Add(cloud.LaunchMachineType, problem, err))
		problem, err = p.imageProblem(ctx, scw.Zone(zone), l)
		errs = append(errs, c.Add(cloud.LaunchImage, problem, err))
	}
	return c, errors.Join(errs...)
}

func (p *Provider) typeProblem(ctx context.Context, zone scw.Zone, name string) (string, error) {
	types, err := p.instances.ListServersTypes(&instance.ListServersTypesRequest{Zone: zone}, scw.WithContext(ctx), scw.WithAllPages())
	if err != nil {
		return "", rest.Classify(fmt.Sprint("list the commercial types of ", zone), err)
	}
	if t := types.Servers[name]; t == nil || t.EndOfService {
		return fmt.Sprintf("%s is not offered in %s", name, zone), nil
	}
	return "", nil
}

func (p *Provider) imageProblem(ctx context.Context, zone scw.Zone, l cloud.Launch) (string, error) {
	found, err := p.images.ListLocalImages(&marketplace.ListLocalImagesRequest{ImageLabel: &l.Image, Zone: &zone}, scw.WithContext(ctx), scw.WithAllPages())
	switch err = rest.Classify("look up image "+l.Image, err); {
	case errors.Is(err, cloud.ErrNotFound):
		return l.Image + " does not exist", nil
	case err == nil && !slices.ContainsFunc(found.LocalImages, func(i *marketplace.LocalImage) bool { return i.IsCompatible(l.MachineType) }):
		return fmt.Sprintf("%s is not offered for %s in %s", l.Image, l.MachineType, zone), nil
	}
	return "", err
}
