package store

import (
	"reflect"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

// WithNextGeneration returns an edited Cluster or InstanceGroup with the metadata.generation that kOps would store: the old one's, plus 1
// if the spec differs (v1.36.2:pkg/client/simple/vfsclientset/cluster.go:146). On OpenStack, kops rolling-update finds outdated servers by
// nothing else. No other cloud uses it, so there an edit that is undone leaves the same bytes.
func WithNextGeneration(on cluster.Cloud, old, edited []byte) ([]byte, error) {
	var before, after struct {
		Metadata struct{ Generation int64 }
		Spec     any
	}
	if on != cluster.OpenStack || len(old) == 0 || spec.Decode(old, &before) != nil || spec.Decode(edited, &after) != nil {
		return edited, nil //nolint:nilerr // what does not parse has no generation to count on from
	}
	next := before.Metadata.Generation
	if !reflect.DeepEqual(before.Spec, after.Spec) {
		next++
	}
	if next == after.Metadata.Generation {
		return edited, nil
	}
	return WithGeneration(edited, next)
}

// WithGeneration sets an object's metadata.generation.
func WithGeneration(manifest []byte, n int64) ([]byte, error) {
	path := spec.Path{{Key: "metadata"}, {Key: "generation"}}
	if n == 0 {
		return spec.Edit(manifest, spec.Remove(path))
	}
	return spec.Edit(manifest, spec.Set(path, n))
}
