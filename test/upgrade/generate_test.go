package upgrade_test

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

const (
	clusterName = "test.k8s.local"

	seed         = 31
	combinations = 110
	// A combination has a variant of one in so many topics.
	oneTopicIn = 4
)

// object is a YAML mapping.
type object = map[string]any

// spec is a generated cluster: the specs of its objects by name, and the variants that it is made of.
type spec struct {
	objects  object
	variants []string
}

// generate returns the base, each variant alone, and random combinations of variants.
func generate(t *testing.T) []spec {
	t.Helper()
	base, topics := spec{objects: load[object](t, "base.yaml")}, load[map[string][]object](t, "variants.yaml")
	names := slices.Sorted(maps.Keys(topics))
	all := []spec{base}
	for _, topic := range names {
		for _, variant := range topics[topic] {
			all = append(all, base.with(variant))
		}
	}
	for i := range combinations {
		s := base
		for _, topic := range names {
			if random(i, topic)%oneTopicIn == 0 {
				// The variant with the highest number wins, so that a new variant changes few combinations.
				s = s.with(slices.MaxFunc(topics[topic], func(a, b object) int { return random(i, a) - random(i, b) }))
			}
		}
		if len(s.variants) > 1 {
			all = append(all, s)
		}
	}
	return all
}

// random returns a number that depends on nothing but the seed and its arguments.
func random(combination int, choice any) int {
	sum := sha256.Sum256(fmt.Append(nil, seed, combination, choice))
	return int(binary.BigEndian.Uint32(sum[:]) >> 1)
}

func load[T any](t *testing.T, name string) (v T) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err == nil {
		err = yaml.Unmarshal(text, &v)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return v
}

func (s spec) with(variant object) spec {
	return spec{objects: merge(s.objects, variant), variants: append(slices.Clip(s.variants), encode(variant))}
}

func (s spec) String() string { return strings.Join(s.variants, " + ") }

// merge applies a JSON merge patch to a copy of an object.
func merge(to, patch object) object {
	merged := object{}
	maps.Copy(merged, to)
	for key, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, key)
		case object:
			below, _ := merged[key].(object)
			merged[key] = merge(below, value)
		default:
			merged[key] = value
		}
	}
	return merged
}

// encode returns JSON, which is YAML with its keys in order.
func encode(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // v was read from YAML whose keys are strings
	}
	return string(text)
}

// files are the objects of a cluster in the state store, by their path below the cluster.
type files map[string]string

// filesFor returns the cluster as a release meets it. It gossips under kOps 1.35 and has DNS type None under 1.37. kOps 1.36
// meets both during a migration, and gets each for half of the specs.
func (s spec) filesFor(release kops.Release) files {
	c := merge(s.objects["cluster"].(object), nil)
	if release == kops.Release137 || release == kops.Release136 && random(0, s.variants)%2 == 0 {
		c["topology"] = object{"dns": object{"type": "None"}}
	}
	etcdPatch, _ := s.objects["etcd"].(object)
	var etcdClusters []object
	for _, etcd := range c["etcdClusters"].([]any) {
		etcdClusters = append(etcdClusters, merge(etcd.(object), etcdPatch))
	}
	c["etcdClusters"] = etcdClusters
	all := files{"config": document(cluster.KindCluster, object{"name": clusterName}, c)}
	for _, group := range []string{"control-plane", "nodes"} {
		metadata := object{"name": group, "labels": object{"kops.k8s.io/cluster": clusterName}}
		all["instancegroup/"+group] = document(cluster.KindGroup, metadata, s.objects[group])
	}
	return all
}

func document(kind string, metadata object, spec any) string {
	return encode(object{"apiVersion": "kops.k8s.io/v1alpha2", "kind": kind, "metadata": metadata, "spec": spec})
}

// manifest returns the files as one manifest, the Cluster object first.
func (f files) manifest() []byte {
	var documents []string
	for _, name := range slices.Sorted(maps.Keys(f)) {
		documents = append(documents, f[name])
	}
	return []byte(strings.Join(documents, "\n---\n"))
}
