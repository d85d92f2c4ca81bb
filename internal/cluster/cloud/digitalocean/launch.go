package digitalocean

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/digitalocean/godo"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/rest"
	"github.com/muster-dev/muster/internal/lists"
)

var _ cloud.LaunchChecker = (*Provider)(nil)

// CheckLaunch looks up the size and the image in the group's region, and the account's limit of droplets.
func (p *Provider) CheckLaunch(ctx context.Context, l cloud.Launch) (c cloud.LaunchCheck, _ error) {
	size, sizeErr := p.sizeProblem(ctx, l)
	image, imageErr := p.imageProblem(ctx, l)
	quota, quotaErr := p.quotaProblem(ctx)
	err := errors.Join(c.Add(cloud.LaunchMachineType, size, sizeErr), c.Add(cloud.LaunchImage, image, imageErr), c.Add(cloud.LaunchQuota, quota, quotaErr))
	return c, err
}

func (p *Provider) sizeProblem(ctx context.Context, l cloud.Launch) (string, error) {
	sizes, err := allPages(ctx, "list sizes", p.client.Sizes.List)
	size, found := lists.Find(sizes, func(s godo.Size) bool { return s.Slug == l.MachineType })
	if !found || !size.Available {
		return l.MachineType + " can no longer be ordered", err
	}
	return regionProblem(l.MachineType, size.Regions, l.Group), err
}

// imageProblem is for a slug or an ID, which have the same path.
func (p *Provider) imageProblem(ctx context.Context, l cloud.Launch) (string, error) {
	switch image, _, err := p.client.Images.GetBySlug(ctx, l.Image); {
	case errors.Is(err, cloud.ErrNotFound):
		return l.Image + " does not exist", nil
	case err != nil:
		return "", rest.Classify("read image "+l.Image, err)
	case image.Status != "" && image.Status != "available":
		return fmt.Sprintf("%s has the status %s", l.Image, image.Status), nil
	default:
		return regionProblem(l.Image, image.Regions, l.Group), nil
	}
}

func regionProblem(name string, regions []string, g cloud.Group) string {
	if region, lacks := lists.Find(g.Zones, func(region string) bool { return !slices.Contains(regions, region) }); lacks {
		return fmt.Sprintf("%s is not available in %s", name, region)
	}
	return ""
}

// quotaProblem lets an account be at its limit, since the old droplet is deleted first.
func (p *Provider) quotaProblem(ctx context.Context) (string, error) {
	account, _, err := p.client.Account.Get(ctx)
	if err != nil {
		return "", rest.Classify("read the account", err)
	}
	_, response, err := p.client.Droplets.List(ctx, &godo.ListOptions{PerPage: 1})
	if err == nil && response.Meta != nil && response.Meta.Total > account.DropletLimit {
		return fmt.Sprintf("of droplets is %d, and the account has %d", account.DropletLimit, response.Meta.Total), nil
	}
	return "", rest.Classify("count the droplets", err)
}
