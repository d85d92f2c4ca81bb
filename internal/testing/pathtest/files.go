package pathtest

import (
	"encoding/json"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A FileCase is a manifest with files, and the steps that they add to its upgrade path. The head of
// internal/cluster/upgrade/testdata/files.yaml describes the fields.
type FileCase struct {
	Name, From, Cloud string
	Server            bool
	Spec              map[string]any
	Groups            map[string]any
	Objects           []any
	Files             map[string]string
	Want              [][]string
}

// ReadFileCases returns the cases of a file.
func ReadFileCases(t *testing.T, name string) (cases []FileCase) {
	t.Helper()
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	decoder := yaml.NewDecoder(file)
	decoder.KnownFields(true)
	if err := decoder.Decode(&cases); err != nil {
		t.Fatal(err)
	}

	return cases
}

// Manifest returns the case's objects as one manifest.
func (c FileCase) Manifest(t *testing.T) []byte {
	t.Helper()
	var assets []any
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		assets = append(assets, map[string]string{"name": path.Base(name), "path": name, "content": c.Files[name]})
	}
	spec := map[string]any{"fileAssets": assets}
	maps.Copy(spec, c.Spec)

	objects := append([]any{map[string]any{"kind": "Cluster", "spec": spec}}, c.Objects...)
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		objects = append(objects, map[string]any{"kind": "InstanceGroup", "metadata": map[string]string{"name": name}, "spec": c.Groups[name]})
	}

	var documents []string
	for _, object := range objects {
		document, err := json.Marshal(object)
		if err != nil {
			t.Fatal(err)
		}
		documents = append(documents, string(document))
	}

	return []byte(strings.Join(documents, "\n---\n"))
}
