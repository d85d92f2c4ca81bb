package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/words"
)

// Successors evaluates whether the next instance of each of some control-plane groups can boot, by group. osImages holds what
// the Nodes report as their operating system, by instance ID. A read that is denied is not checked; any other that fails is an
// error, since a retry may succeed.
func (c *Cluster) Successors(ctx context.Context, groups []cloud.Group, osImages map[string]string) (map[string]audit.Successor, error) {
	var ids []string
	for _, g := range groups {
		ids = append(ids, g.Template.Image)
	}
	images, denied := readImages(ctx, c.provider, ids)
	if denied != nil && !errors.Is(denied, cloud.ErrDenied) {
		return nil, denied
	}
	in := c.Audit()
	in.Inspection = audit.Inspection{Images: images, OSImages: osImages}
	all, index := map[string]audit.Successor{}, objectIndex{cluster: c, folders: map[string][]string{}}
	for _, g := range groups {
		s := in.Successor(g)
		if denied != nil {
			s.NotChecked = append(s.NotChecked, "whether the AMI still exists: "+words.Line(denied.Error()))
		}
		if err := index.checkBootObjects(ctx, g, &s); err != nil {
			return nil, err
		}
		all[g.Name] = s
	}
	return all, nil
}

// objectIndex finds objects of a cluster by listing their folders: Muster never reads keys or secrets, and its IAM policy denies it.
type objectIndex struct {
	cluster *Cluster
	folders map[string][]string // the keys below each top-level folder that has been listed
}

// checkBootObjects adds to s which of the objects that a group's node configuration names are missing.
func (x objectIndex) checkBootObjects(ctx context.Context, g cloud.Group, s *audit.Successor) error {
	c := x.cluster
	if at := slices.IndexFunc(c.Gaps, func(gap cloud.Gap) bool { return gap.What == nodeConfiguration && gap.Subject == g.Name }); at >= 0 {
		return errors.New(c.Gaps[at].String())
	}
	base := c.Features.Spec.Cluster.At("configBase").Text()
	if b := g.Template.Boot; b != nil && b.ConfigBase != "" {
		base = b.ConfigBase
	}
	objects, err := audit.BootObjects(c.raw[g.Name], base)
	if err != nil {
		s.NotChecked = append(s.NotChecked, err.Error())
	}
	var missing []string
	for _, o := range objects {
		found, err := x.exists(ctx, base, o.URL)
		if err == nil && !found && o.LegacyURL != "" {
			found, err = x.exists(ctx, base, o.LegacyURL)
		}
		switch {
		case errors.Is(err, errElsewhere), errors.Is(err, store.ErrDenied):
			s.NotChecked = append(s.NotChecked, fmt.Sprintf("whether %s exists: %s", o.URL, words.Line(err.Error())))
		case err != nil:
			return err
		case !found:
			missing = append(missing, o.URL)
		}
	}
	if len(missing) > 0 {
		s.Problems = append(s.Problems, "the state store lacks "+strings.Join(missing, ", ")+
			"; kops update cluster writes a manifest again, but a keyset or a secret has to be restored from a backup first")
	}
	return nil
}

var errElsewhere = errors.New("it is outside the cluster's folder of the state store")

// exists reports whether there is an object at a URL. base is the URL by which nodes know the cluster's folder.
func (x objectIndex) exists(ctx context.Context, base, url string) (bool, error) {
	path, inside := strings.CutPrefix(url, strings.TrimRight(base, "/")+"/")
	if !inside || base == "" {
		return false, errElsewhere
	}
	root := x.cluster.Spec.Name + "/"
	folder, _, _ := strings.Cut(path, "/")
	keys, listed := x.folders[folder]
	if !listed {
		var err error
		if keys, err = x.cluster.store.List(ctx, root+folder); err != nil {
			return false, err
		}
		x.folders[folder] = keys
	}
	return slices.Contains(keys, root+path), nil
}
