package observe

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// Successor is what is known about the next instance of a control-plane group.
type Successor struct {
	audit.Successor
	// Elsewhere are the URLs of the files that it reads at boot from outside the cluster's folder, where no printed policy lets Muster look.
	// Each update by kOps reads them, and creates those that are missing.
	Elsewhere []string
	// Unreadable says why the files that it reads at boot could not be listed; empty if they were.
	Unreadable string
}

// Successors evaluates whether the next instance of each of some control-plane groups can boot, by group. osImages holds what
// the Nodes report as their operating system, by instance ID. A read that fails is an error, since a retry may succeed,
// unless it is denied. The AMI then counts as not checked.
func (c *Cluster) Successors(ctx context.Context, groups []cloud.Group, osImages map[string]string) (map[string]Successor, error) {
	ids := lists.Map(groups, func(g cloud.Group) string { return g.Template.Image })
	images, denied := readImages(ctx, c.provider, ids)
	if denied != nil && !errors.Is(denied, cloud.ErrDenied) {
		return nil, denied
	}
	in := c.Audit()
	in.Inspection = audit.Inspection{Images: images, OSImages: osImages}
	all, index := map[string]Successor{}, c.newObjectIndex()
	for _, g := range groups {
		s := Successor{Successor: in.Successor(g)}
		if denied != nil {
			s.NotChecked = append(s.NotChecked, "whether the AMI still exists: "+c.describeCloudError(denied))
		}
		if err := index.checkBootObjects(ctx, g, &s); err != nil {
			return nil, err
		}
		all[g.Name] = s
	}
	return all, nil
}

// checkBootObjects adds to s which of the objects that a group's node configuration names are missing. Unlike the audit it never
// assumes a partial copy of the state store: a control-plane node is about to be terminated.
func (x objectIndex) checkBootObjects(ctx context.Context, g cloud.Group, s *Successor) error {
	c := x.cluster
	if at := slices.IndexFunc(c.Gaps, func(gap cloud.Gap) bool { return gap.What == nodeConfiguration && gap.Subject == g.Name }); at >= 0 {
		return errors.New(c.Gaps[at].String())
	}
	objects, err := x.findBootObjects(ctx, g.Name)
	if err != nil {
		return err
	}
	s.Unreadable, s.Elsewhere = objects.ReadError, objects.Elsewhere
	if len(objects.Missing) > 0 {
		folder := strings.TrimRight(c.configBase(g.Name), "/") + "/"
		s.Problems = append(s.Problems, "the state store lacks "+folder+strings.Join(objects.Missing, ", "+folder)+
			"; kops update cluster writes a manifest again, but a keyset or a secret has to be restored from a backup first")
	}
	return nil
}
