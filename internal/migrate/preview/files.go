package preview

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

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
	var keys []string
	for _, folder := range []string{"addons", "igconfig", "manifests"} {
		found, err := st.List(ctx, cluster+"/"+folder)
		if err != nil {
			return fmt.Errorf("list %s: %w", store.Where(st, cluster+"/"+folder), err)
		}
		keys = append(keys, found...)
	}
	for _, key := range slices.DeleteFunc(keys, func(key string) bool { return texts[taskOfFile(cluster, key)] == nil }) {
		object, err := st.Get(ctx, key)
		if err != nil {
			return fmt.Errorf("read %s: %w", store.Where(st, key), err)
		}
		texts[taskOfFile(cluster, key)].Today = string(object.Data)
	}
	return nil
}

// File returns the change of an object of a cluster's state store; nil if the preview has none.
func (r Result) File(cluster, key string) *Text {
	task := taskOfFile(cluster, key)
	found, _ := lists.Find(r.Resources, func(r Resource) bool { return r.Name == task })
	return found.Field("Contents").Text
}

// taskOfFile returns the name of the task that writes an object of the state store (v1.36.2:pkg/model/bootstrapscript.go,
// pkg/model/components/etcdmanager/model.go, and upup/pkg/fi/cloudup/bootstrapchannelbuilder).
func taskOfFile(cluster, key string) string {
	file := strings.TrimSuffix(strings.TrimPrefix(key, cluster+"/"), ".yaml")
	switch {
	case key == store.Paths(cluster).BootstrapChannel():
		return cluster + "-addons-bootstrap"
	case strings.HasPrefix(file, "addons/"):
		return cluster + "-" + strings.ReplaceAll(file, "/", "-")
	case path.Base(file) == "nodeupconfig":
		return "nodeupconfig-" + path.Base(path.Dir(file))
	}
	return strings.ReplaceAll(strings.Replace(file, "manifests/etcd/", "manifests/etcdmanager/", 1), "/", "-")
}
