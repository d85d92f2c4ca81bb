package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// openAPI is a schema in a custom resource definition.
type openAPI struct {
	Type       string
	Properties map[string]*openAPI
	Items      *openAPI
	Values     *openAPI `yaml:"additionalProperties"`
}

var openAPIForms = map[string]form{"object": formMapping, "array": formList, "string": formText, "boolean": formBool, "integer": formNumber}

func compareWithCRD(t *testing.T, path string, s *shape, schema *openAPI) {
	if s == nil || schema == nil {
		return
	}
	if s.form != openAPIForms[schema.Type] {
		t.Errorf("%s is %s in fields.txt, and %q in kOps", path, s.form, schema.Type)
	}
	for name, field := range schema.Properties {
		if s.fields != nil && !s.has(name) {
			t.Errorf("fields.txt lacks %s.%s", path, name)
		}
		compareWithCRD(t, path+"."+name, s.fields[name], field)
	}
	compareWithCRD(t, path+"[]", s.each, schema.Items)
	compareWithCRD(t, path+".*", s.each, schema.Values)
}

func TestFieldsAreThoseOfKopsResourceDefinitions(t *testing.T) {
	for _, release := range []string{"1.35", "1.36", "1.37"} {
		for kind, file := range map[string]string{"Cluster": "clusters", "InstanceGroup": "instancegroups"} {
			var crd struct {
				Spec struct {
					Versions []struct {
						Schema struct {
							Root *openAPI `yaml:"openAPIV3Schema"`
						}
					}
				}
			}
			data, err := os.ReadFile(filepath.Join(fixture.KopsSource(t, release).Dir, "k8s/crds/kops.k8s.io_"+file+".yaml"))
			if err == nil {
				err = yaml.Unmarshal(data, &crd)
			}
			if err != nil || len(crd.Spec.Versions) != 1 || documentShapes()[kind] == nil {
				t.Fatalf("%s of kOps %s has %d versions: %v", kind, release, len(crd.Spec.Versions), err)
			}
			compareWithCRD(t, release+": "+kind, documentShapes()[kind], crd.Spec.Versions[0].Schema.Root)
		}
	}
}
