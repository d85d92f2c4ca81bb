package systemdtest

import (
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// WriteHook writes the file assets and the one hook of a kOps instance group as nodeup does
// (v1.36.2:nodeup/pkg/model/hooks.go), and returns the unit.
func (m *Machine) WriteHook(t *testing.T, manifest []byte) (unit string) {
	t.Helper()
	var group struct {
		Spec struct {
			Assets []struct{ Path, Content string } `yaml:"fileAssets"`
			Hooks  [1]struct{ Name, Manifest string }
		}
	}
	if err := yaml.Unmarshal(manifest, &group); err != nil {
		t.Fatal(err)
	}
	for _, a := range group.Spec.Assets {
		m.Write(t, a.Path, a.Content)
	}
	unit = strings.TrimSuffix(group.Spec.Hooks[0].Name, ".service") + ".service"
	m.Write(t, "/lib/systemd/system/"+unit, group.Spec.Hooks[0].Manifest)
	return unit
}
