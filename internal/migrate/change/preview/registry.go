package preview

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

// Edits are what a migration will change in the spec.
type Edits struct {
	// Objects are the changes to the specs of the cluster and its instance groups.
	Objects []specchange.Object
	// Images are the AMIs to pin, by instance group.
	Images map[string]string
	// UnpinEtcd removes the version of etcd that a run has pinned.
	UnpinEtcd bool
}

func (e Edits) isEmpty() bool {
	return len(e.Objects)+len(e.Images) == 0 && !e.UnpinEtcd
}

// EditsOf returns the edits that a plan's updates apply. It leaves out the hooks that install muster-agent and muster-peer, whose
// content depends on addresses that do not exist yet. It also leaves out the step that detaches the Classic Load Balancer, so that
// no update may do that before.
func EditsOf(pl plan.Plan, c *cluster.Cluster) []specchange.Object {
	pl.Steps = slices.DeleteFunc(slices.Clone(pl.Steps), func(s plan.Planned) bool { return s.ID.DeletesForGood() })
	changes, _ := specchange.Of(pl, specchange.Current{Spec: c}) // only reading a manifest can fail

	// Only the operator knows the settings of a load balancer on OpenStack, and kOps refuses None without one.
	createsBalancer := slices.ContainsFunc(plan.IDs(pl.Steps), plan.StepID.CreatesLoadBalancer)
	if c.Cloud == cluster.OpenStack && createsBalancer {
		return slices.DeleteFunc(changes.Objects, func(o specchange.Object) bool { return o.Group == "" })
	}
	return changes.Objects
}

// copySpecs returns a temporary directory with the edited specs of a request, which the caller removes. state is the URL of the state store.
func copySpecs(ctx context.Context, r Request, state string) (dir string, err error) {
	dir, err = os.MkdirTemp("", "muster-preview-")
	if err == nil {
		err = writeRegistry(ctx, dir, r, state)
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("copy the spec: %w", err), os.RemoveAll(dir))
	}
	return dir, nil
}

// writeRegistry makes dir a state store with the edited spec. kOps reads the cluster, its instance groups and its add-on objects
// from --state, and everything else, keys and secrets included, from spec.configBase
// (v1.36.2:pkg/client/simple/vfsclientset/clientset.go:78). So nothing else is copied, and configBase names the real store.
func writeRegistry(ctx context.Context, dir string, r Request, state string) error {
	stored, err := store.Read(ctx, r.Store, r.Cluster)
	if err != nil {
		return err
	}

	files := map[string][]byte{}
	files[stored.Spec.Key], err = r.Edits.applyTo(stored.Spec.Data, strings.TrimRight(state, "/")+"/"+r.Cluster)
	if err != nil {
		return err
	}

	for _, g := range stored.Groups {
		files[g.Key], err = r.Edits.applyToGroup(path.Base(g.Key), g.Data)
		if err != nil {
			return fmt.Errorf("instance group %s: %w", path.Base(g.Key), err)
		}
	}

	addons, err := r.Store.List(ctx, r.Cluster+"/clusteraddons")
	if err != nil {
		return err
	}

	for _, key := range addons {
		object, err := r.Store.Get(ctx, key)
		if err != nil {
			return err
		}
		files[key] = object.Data
	}

	return writeFiles(dir, files)
}

// applyTo returns the edited spec, with a configBase: kOps would default it to the copy.
func (e Edits) applyTo(config []byte, configBase string) ([]byte, error) {
	parsed, err := cluster.ParseKopsSpec(config)
	if err == nil && e.UnpinEtcd {
		config, err = etcdpin.Unpin(config)
	}
	if err != nil {
		return nil, err
	}

	if parsed.Cluster.At("configBase").Text() == "" {
		config, err = spec.Edit(config, spec.Set(spec.Path{{Key: "spec"}, {Key: "configBase"}}, configBase))
		if err != nil {
			return nil, err
		}
	}

	return e.applyObjects("", config)
}

// applyToGroup returns the edited manifest of an instance group.
func (e Edits) applyToGroup(name string, manifest []byte) ([]byte, error) {
	manifest, err := e.applyObjects(name, manifest)
	if err != nil {
		return nil, err
	}

	ami := e.Images[name]
	if ami == "" {
		return manifest, nil
	}
	return imagepin.Pin(manifest, ami)
}

// applyObjects applies the changes to an instance group, or for "" to the cluster.
func (e Edits) applyObjects(group string, manifest []byte) (_ []byte, err error) {
	for _, o := range e.Objects {
		if o.Group == group && err == nil {
			manifest, err = o.ApplyTo(manifest)
		}
	}
	return manifest, err
}

func writeFiles(dir string, files map[string][]byte) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()

	for key, data := range files {
		name := filepath.FromSlash(key)
		if err := root.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			return err
		}
		if err := root.WriteFile(name, data, 0o600); err != nil {
			return err
		}
	}

	return nil
}
