package kopshook

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

const bareGroup = "kind: InstanceGroup\nspec:\n  role: Node\n"

var installations = []struct {
	entries   Entries
	install   func([]byte, Config) ([]byte, error)
	uninstall func([]byte) ([]byte, error)
}{
	{AgentEntries(), Install, Uninstall},
	{PeerEntries(), InstallPeer, UninstallPeer},
	{FloatingIPOwnerEntries(), InstallFloatingIPOwner, UninstallFloatingIPOwner},
}

func TestAUsersEntryInThePlaceOfOursIsRefusedAndNeverRemoved(t *testing.T) {
	for _, in := range installations {
		for _, e := range in.entries {
			other := "name: " + e.Name + ".service"
			if e.List == fileAssets {
				other = "name: mine, path: " + e.path
			}
			for _, fields := range []string{"name: " + e.Name, other} {
				manifest := []byte(bareGroup + "  " + e.List + ":\n  - {" + fields + ", content: mine, manifest: ExecStart=/bin/true}\n")
				if with, err := in.install(manifest, testConfig); with != nil || !errors.As(err, new(*ConflictError)) {
					t.Errorf("install beside {%s}: %v\n%s", fields, err, with)
				}
				e.Fields = map[string]any{"name": e.Name}
				if with, err := e.AddTo(manifest); !errors.As(err, new(*ConflictError)) {
					t.Errorf("AddTo beside {%s}: %v\n%s", fields, err, with)
				}
				if without, err := in.uninstall(manifest); err != nil || string(without) != string(manifest) || in.entries.In(manifest) {
					t.Errorf("uninstall beside {%s}: %v\n%s", fields, err, without)
				}
			}
		}
	}
}

func TestAUsersBoothookWithOurNameIsNeverRemoved(t *testing.T) {
	for _, e := range []Entry{HostsEntry(), BoothookEntry()} {
		manifest := bareGroup + "  additionalUserData:\n  - {name: " + e.Name + ", content: mine}\n"
		if without, err := e.RemoveFrom([]byte(manifest)); err != nil || string(without) != manifest {
			t.Errorf("%s: %v\n%s", e.Name, err, without)
		}
	}
}

func TestAnEntryOfTheOtherManifestConflictsOnlyOnTheSameNodes(t *testing.T) {
	for fields, conflicts := range map[string]bool{"": true, "roles: [Master, Node]": true, "roles: [Master]": false, "disabled: true": false} {
		manifest := "kind: Cluster\nspec:\n  hooks:\n  - name: muster-agent\n    " + fields + "\n"
		if err := AgentEntries().ConflictOnNodes([]byte(manifest), cluster.RoleNode); (err != nil) != conflicts {
			t.Errorf("with %q: %v", fields, err)
		}
	}
}

// The files in testdata are bareGroup with everything that the release could install.
func TestEntriesOfReleasesAreUpgradedAndRemoved(t *testing.T) {
	for release, count := range map[string]int{"4a151cb": 1, "6817821": 3} {
		released, err := os.ReadFile("testdata/released-" + release + ".yaml")
		if err != nil {
			t.Fatal(err)
		}
		upgraded, removed := released, released
		for _, in := range installations[:count] {
			if upgraded, err = in.install(upgraded, testConfig); err != nil {
				t.Fatalf("upgrade from %s: %v", release, err)
			}
			if removed, err = in.uninstall(removed); err != nil {
				t.Fatalf("uninstall of %s: %v", release, err)
			}
		}
		if text := string(upgraded); strings.Contains(text, "example.com/old") || strings.Count(text, "useRawManifest") != count {
			t.Errorf("upgraded from %s:\n%s", release, text)
		}
		if string(removed) != bareGroup {
			t.Errorf("left of %s:\n%s", release, removed)
		}
	}
}
