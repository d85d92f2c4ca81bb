package gce

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

var _ cloud.LaunchChecker = (*Provider)(nil)

// CheckLaunch looks up the image, and the machine type and the quotas in each zone of the group.
func (p *Provider) CheckLaunch(ctx context.Context, l cloud.Launch) (c cloud.LaunchCheck, _ error) {
	s, err := p.login(ctx)
	if err != nil {
		return c, err
	}
	project, image := s.project, l.Image // v1.36.2:upup/pkg/fi/cloudup/gcetasks/instance.go:364
	if owner, name, ok := strings.Cut(l.Image, "/"); ok {
		project, image = owner, name
	}
	problem, err := s.catalogProblem(ctx, s.link(project, "global", "images", image), l.Image)
	errs := []error{c.Add(cloud.LaunchImage, problem, err)}
	for _, zone := range l.Group.Zones {
		problem, err = s.catalogProblem(ctx, s.link(s.project, "zones", zone, "machineTypes", l.MachineType), l.MachineType+" in "+zone)
		errs = append(errs, c.Add(cloud.LaunchMachineType, problem, err))
	}
	if len(l.Group.Zones) > 0 { // a cluster is in one region
		zone := l.Group.Zones[0]
		problem, err = s.quotaProblem(ctx, zone[:max(0, strings.LastIndexByte(zone, '-'))], l.MachineType)
		errs = append(errs, c.Add(cloud.LaunchQuota, problem, err))
	}
	return c, errors.Join(errs...)
}

func (s *session) link(project string, path ...string) string {
	link := s.config.Compute + "/projects/" + url.PathEscape(project)
	for _, segment := range path {
		link += "/" + url.PathEscape(segment)
	}
	return link
}

// catalogProblem says why no instance can be created with an image or a machine type. One that is only DEPRECATED still works (Compute
// Engine API, DeprecationStatus).
func (s *session) catalogProblem(ctx context.Context, link, name string) (string, error) {
	var entry struct{ Deprecated struct{ State string } }
	switch err := s.get(ctx, "read "+name, link, nil, &entry); {
	case errors.Is(err, cloud.ErrNotFound):
		return name + " does not exist", nil
	case entry.Deprecated.State == "OBSOLETE" || entry.Deprecated.State == "DELETED":
		return name + " is " + strings.ToLower(entry.Deprecated.State), nil
	default:
		return "", err
	}
}

// quotaProblem names a quota of the region that is exceeded already, so that deleting an instance would not make room for its like.
func (s *session) quotaProblem(ctx context.Context, region, machineType string) (string, error) {
	var read struct {
		Quotas []struct {
			Metric       string
			Limit, Usage float64
		}
	}
	err := s.get(ctx, "read the quotas of "+region, s.link(s.project, "regions", region), nil, &read)
	family, _, _ := strings.Cut(strings.ToUpper(machineType), "-")
	for _, q := range read.Quotas {
		if slices.Contains([]string{"INSTANCES", "CPUS", family + "_CPUS"}, q.Metric) && q.Limit >= 0 && q.Usage > q.Limit {
			return fmt.Sprintf("%s of %s is %.0f, and the project uses %.0f", q.Metric, region, q.Limit, q.Usage), nil
		}
	}
	return "", err
}
