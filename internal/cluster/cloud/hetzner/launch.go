package hetzner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
)

var _ cloud.LaunchChecker = (*Provider)(nil)

// noLimits is why the quota is unknown (https://github.com/hetznercloud/hcloud-go/issues/302).
const noLimits = cloud.LaunchQuota + ": the Hetzner API does not return an account's limits"

// CheckLaunch looks up the server type in the group's locations, and the image for that type's architecture.
func (p *Provider) CheckLaunch(ctx context.Context, l cloud.Launch) (c cloud.LaunchCheck, _ error) {
	c.NotChecked = []string{noLimits}

	serverType, _, err := p.client.ServerType.Get(ctx, l.MachineType)
	if err = c.Add(cloud.LaunchMachineType, serverTypeProblem(serverType, l), rest.Classify("read server type "+l.MachineType, ignoreNotFound(err))); err != nil {
		return c, err
	}
	architecture := hcloud.ArchitectureX86
	if serverType != nil {
		architecture = serverType.Architecture
	}
	image, _, err := p.client.Image.GetForArchitecture(ctx, l.Image, architecture)
	err = c.Add(cloud.LaunchImage, imageProblem(image, l.Image), rest.Classify("read image "+l.Image, ignoreNotFound(err)))
	return c, err
}

func ignoreNotFound(err error) error {
	if errors.Is(err, cloud.ErrNotFound) {
		return nil
	}
	return err
}

func serverTypeProblem(t *hcloud.ServerType, l cloud.Launch) string {
	if t == nil {
		return l.MachineType + " does not exist"
	}
	for _, location := range l.Group.Zones {
		switch at := slices.IndexFunc(t.Locations, func(offer hcloud.ServerTypeLocation) bool { return offer.Location.Name == location }); {
		case at < 0 || isRetired(t.Locations[at]):
			return fmt.Sprintf("%s can no longer be ordered in %s", l.MachineType, location)
		case !t.Locations[at].Available:
			return fmt.Sprintf("%s is not available in %s at present", l.MachineType, location)
		}
	}
	return ""
}

func imageProblem(image *hcloud.Image, name string) string {
	switch {
	case image == nil || image.IsDeleted():
		return name + " does not exist"
	case isRetired(image):
		return name + " can no longer be used"
	case image.Status != hcloud.ImageStatusAvailable:
		return fmt.Sprintf("%s has the status %s", name, image.Status)
	}
	return ""
}

func isRetired(d hcloud.Deprecatable) bool {
	return d.IsDeprecated() && time.Now().After(d.UnavailableAfter())
}
