package preview

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
)

// readFiles sets [Text.Today] of the state store's files that a preview modifies.
func readFiles(ctx context.Context, st store.Store, cluster string, resources []Resource) error {
	texts := map[string]*Text{}
	for _, r := range resources {
		if text := r.Field("Contents").Text; text != nil {
			texts[r.Name] = text
		}
	}

	if st == nil || len(texts) == 0 {
		return nil
	}

	keys, err := keysByTask(ctx, st, cluster)
	if err != nil {
		return err
	}

	for task, text := range texts {
		if keys[task] == "" {
			continue
		}

		object, err := st.Get(ctx, keys[task])
		if err != nil && !errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("read %s: %w", store.Where(st, keys[task]), err)
		}
		text.Today = string(object.Data)
	}

	return nil
}

// keysByTask returns the keys of the files that kOps's tasks write to the state store.
func keysByTask(ctx context.Context, st store.Store, cluster string) (map[string]string, error) {
	paths := store.Paths(cluster)
	keys := map[string]string{taskOfChannel(cluster): paths.BootstrapChannel()}
	channel, err := st.Get(ctx, paths.BootstrapChannel())
	if err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("read %s: %w", store.Where(st, paths.BootstrapChannel()), err)
	}

	entries, _ := addons.Parse(channel.Data) // the audit reports a damaged channel
	for _, a := range entries {
		keys[taskOfAddon(cluster, a)] = path.Join(paths.Addons(), a.Manifest)
	}

	for _, folder := range []string{"igconfig", "manifests"} {
		found, err := st.List(ctx, cluster+"/"+folder)
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.Where(st, cluster+"/"+folder), err)
		}

		for _, key := range found {
			keys[taskOfFile(cluster, key)] = key
		}
	}

	return keys, nil
}

// Channel returns the change of a cluster's bootstrap channel; nil if the preview has none.
func (r Result) Channel(cluster string) *Text { return r.contents(taskOfChannel(cluster)) }

// Manifest returns the change of an add-on's manifest; nil if the preview has none.
func (r Result) Manifest(cluster string, a addons.Addon) *Text {
	return r.contents(taskOfAddon(cluster, a))
}

func (r Result) contents(task string) *Text {
	found, _ := lists.Find(r.Resources, func(r Resource) bool { return r.Name == task })
	return found.Field("Contents").Text
}

func taskOfChannel(cluster string) string { return cluster + "-addons-bootstrap" }

// taskOfAddon returns the name of the task that writes an add-on's manifest. It has the add-on's ID, which is not always the name of the
// file (v1.36.2:upup/pkg/fi/cloudup/bootstrapchannelbuilder/bootstrapchannelbuilder.go, addonKey).
func taskOfAddon(cluster string, a addons.Addon) string {
	return strings.TrimSuffix(cluster+"-addons-"+a.Name+"-"+a.ID, "-")
}

// taskOfFile returns the name of the task that writes a node's configuration or a static pod's manifest
// (v1.36.2:pkg/model/bootstrapscript.go, and pkg/model/components/etcdmanager/model.go).
func taskOfFile(cluster, key string) string {
	file := strings.TrimSuffix(strings.TrimPrefix(key, cluster+"/"), ".yaml")
	if path.Base(file) == "nodeupconfig" {
		return "nodeupconfig-" + path.Base(path.Dir(file))
	}
	return strings.ReplaceAll(strings.Replace(file, "manifests/etcd/", "manifests/etcdmanager/", 1), "/", "-")
}
