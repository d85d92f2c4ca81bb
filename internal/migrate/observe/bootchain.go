package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
)

// inspectBootChain records whether the state store has what the control plane boots from, and kops-controller's image.
func (c *Cluster) inspectBootChain(ctx context.Context, from Sources) {
	chain, manifests := c.readBootChain(ctx)
	if from.API != nil {
		var err error
		if chain.Controller, err = controllerImages(ctx, from.API, chain.Addons, manifests); err != nil {
			c.AddInspectionGap(audit.GapController, humanize.Line(err.Error()))
		}
	}
	c.Inspection.Boot = chain
}

// AuditBoot is [Cluster.Audit] with the objects that the control plane reads at boot, for callers that need the verdicts on new nodes
// and not the rest of [Cluster.Inspect]. It lists up to four folders of the state store and reads every add-on manifest.
func (c *Cluster) AuditBoot(ctx context.Context) audit.Input {
	ctx, cancel := context.WithTimeout(ctx, InspectTimeout)
	defer cancel()
	in := c.Audit()
	in.Inspection.Boot, _ = c.readBootChain(ctx)
	return in
}

// readBootChain checks the state store's boot objects and add-ons, and also returns add-on manifests by channel path.
func (c *Cluster) readBootChain(ctx context.Context) (audit.BootChain, map[string][]byte) {
	chain, index := audit.BootChain{Groups: map[string]audit.GroupObjects{}}, c.newObjectIndex()
	for _, g := range c.Spec.Groups {
		if !audit.BootsFromStore(g.Role) {
			continue
		}
		objects, err := index.findBootObjects(ctx, g.Name)
		if err != nil {
			objects.ReadError = humanize.Line(err.Error())
		}
		if len(objects.Found)+len(objects.Missing)+len(objects.Elsewhere) > 0 || objects.ReadError != "" {
			chain.Groups[g.Name] = objects
		}
		chain.IsLocalCopy = strings.HasPrefix(c.store.URL(), "file://") && !strings.HasPrefix(c.configBase(g.Name), "file://")
	}
	manifests, err := c.compareAddons(ctx, &chain)
	if err != nil {
		chain.AddonsReadError = humanize.Line(err.Error())
	}
	return chain, manifests
}

// compareAddons records in chain the channel's add-ons and which manifests do not match it, and returns the manifests.
func (c *Cluster) compareAddons(ctx context.Context, chain *audit.BootChain) (map[string][]byte, error) {
	if c.channelErr != nil {
		if errors.Is(c.channelErr, store.ErrNotFound) {
			return nil, nil // it is one of the boot objects, if an update has written any
		}
		return nil, c.channelErr
	}
	all := c.channelAddons
	objects, errs := make([]store.Object, len(all)), make([]error, len(all))
	var g errgroup.Group
	g.SetLimit(concurrentReads)
	for i, a := range all {
		if a.Manifest != "" {
			g.Go(func() error {
				objects[i], errs[i] = c.store.Get(ctx, store.Paths(c.Spec.Name).Addons()+"/"+a.Manifest)
				return nil
			})
		}
	}
	_ = g.Wait() // each read has its own error
	manifests := map[string][]byte{}
	mismatches, err := addons.CompareEach(all, func(path string) ([]byte, error) {
		i := slices.IndexFunc(all, func(a addons.Addon) bool { return a.Manifest == path })
		if errors.Is(errs[i], store.ErrNotFound) {
			return nil, addons.ErrMissing
		}
		manifests[path] = objects[i].Data
		return objects[i].Data, errs[i]
	})
	chain.Addons, chain.Mismatches = all, mismatches
	return manifests, err
}

// configBase returns the URL by which a group's nodes know the cluster's folder of the state store.
func (c *Cluster) configBase(group string) string {
	if c.Cloud != nil {
		for _, g := range c.Cloud.Groups {
			if b := g.Template.Boot; g.Name == group && b != nil && b.ConfigBase != "" {
				return b.ConfigBase
			}
		}
	}
	return c.Features.Spec.Cluster.At("configBase").Text()
}

// objectIndex finds objects of a cluster by listing their folders: an audit never reads keys or secrets, and its IAM policy denies it.
type objectIndex struct {
	cluster *Cluster
	folders map[string]listing // by top-level folder
}

type listing struct {
	keys []string
	err  error
}

// newObjectIndex returns an empty cache of state store listings, which is used to check that objects exist.
func (c *Cluster) newObjectIndex() objectIndex {
	return objectIndex{cluster: c, folders: map[string]listing{}}
}

// findBootObjects checks which of the objects that a group's node configuration names exist. A permanent failure, such
// as a denied listing, is recorded in the result. Any other failure is returned as an error, with the partial result.
func (x objectIndex) findBootObjects(ctx context.Context, group string) (result audit.GroupObjects, _ error) {
	base := x.cluster.configBase(group)
	objects, err := audit.BootObjects(x.cluster.rawConfigs[group], base)
	if err != nil {
		result.ReadError = err.Error()
	}
	folder := strings.TrimRight(base, "/") + "/"
	for _, o := range objects {
		path, inside := strings.CutPrefix(o.URL, folder)
		if !inside || base == "" {
			result.Elsewhere = append(result.Elsewhere, o.URL)
			continue
		}
		found, err := x.exists(ctx, path)
		if err == nil && !found && o.LegacyURL != "" {
			if found, err = x.exists(ctx, strings.TrimPrefix(o.LegacyURL, folder)); found {
				result.Legacy = append(result.Legacy, o)
			}
		}
		switch {
		case errors.Is(err, store.ErrDenied):
			result.ReadError = humanize.Line(err.Error())
		case err != nil:
			return result, err
		case found:
			result.Found = append(result.Found, path)
		default:
			result.Missing = append(result.Missing, path)
		}
	}
	return result, nil
}

// exists reports whether there is an object at a path in the cluster's folder.
func (x objectIndex) exists(ctx context.Context, path string) (bool, error) {
	c := x.cluster
	key := c.Spec.Name + "/" + path
	if key == store.Paths(c.Spec.Name).BootstrapChannel() && c.channelErr == nil {
		return true, nil
	}
	folder, _, _ := strings.Cut(path, "/")
	l, listed := x.folders[folder]
	if !listed {
		if l.keys, l.err = c.store.List(ctx, c.Spec.Name+"/"+folder); l.err != nil {
			l.err = fmt.Errorf("list %s/: %w", folder, l.err)
		}
		x.folders[folder] = l
	}
	return slices.Contains(l.keys, key), l.err
}
