//go:build binaries && full

package packaging_test

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// TestDist builds the checked-out commit as a release, twice. Changes that are not committed are not in it.
func TestDist(t *testing.T) {
	fixture.Env(t, "GORELEASER") // which the clones would otherwise install
	first := makeDist(t, "one", "umask 022; export TZ=UTC")
	second := makeDist(t, "another/clone", "umask 077; export TZ=Asia/Tokyo; git remote remove origin")

	t.Run("the same checksums", func(t *testing.T) {
		first.checkChecksums(t)
		second.checkChecksums(t)
		if diff := cmp.Diff(first.checksums(t), second.checksums(t)); diff != "" {
			t.Errorf("SHA256SUMS (-first +second):\n%s", diff)
		}
	})
	t.Run("every file", func(t *testing.T) {
		want := []string{"muster-windows-amd64.zip", "muster.cdx.json", "muster.oci.tar", "muster-agent.oci.tar", "muster-peer.oci.tar"}
		for _, arch := range []string{"amd64", "arm64"} {
			want = append(want, "muster-linux-"+arch+".tar.gz", "muster-darwin-"+arch+".tar.gz", "muster-agent-linux-"+arch, "muster-peer-linux-"+arch)
			for _, name := range []string{"muster", "muster-agent", "muster-peer"} {
				want = append(want, name+"_1.2.3_"+arch+".deb", name+"_1.2.3_"+arch+".rpm")
			}
		}
		slices.Sort(want)
		if diff := cmp.Diff(want, slices.Sorted(maps.Keys(first.checksums(t)))); diff != "" {
			t.Errorf("files (-want +got):\n%s", diff)
		}
	})
	for name, unpack := range map[string]func(*testing.T) installation{"archive": first.unpackArchive, "deb": first.unpackDebs} {
		t.Run(name, func(t *testing.T) {
			i := unpack(t)
			checkAuditPlanAndRehearsal(t, i)
			first.checkInstall(t, i)
		})
	}
}

// makeDist clones the repository into a new directory, tags the commit, and runs make dist in a shell that begins with setup.
func makeDist(t *testing.T, path, setup string) dist {
	t.Helper()
	clone, began := filepath.Join(t.TempDir(), path), time.Now()
	if err := os.MkdirAll(clone, 0o755); err != nil {
		t.Fatal(err)
	}
	script := `git clone --quiet --no-tags --no-checkout "$0" .; ` + setup + `; git checkout --quiet "$(git -C "$0" rev-parse HEAD)"; git tag v1.2.3; make dist`
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script, fixture.Path("."))
	cmd.Dir, cmd.Env = clone, append(os.Environ(), "MAKEFLAGS=", "VERSION=")
	mustRun(t, cmd)
	d := dist{dir: filepath.Join(clone, "dist"), version: "1.2.3"}
	t.Logf("make dist in %s: %d files in %v", path, len(d.checksums(t)), time.Since(began).Round(time.Second))
	return d
}

func (d dist) unpackArchive(t *testing.T) installation {
	t.Helper()
	root, name := t.TempDir(), "muster-linux-"+runtime.GOARCH
	mustRun(t, exec.Command("tar", "-xzf", filepath.Join(d.dir, name+".tar.gz"), "-C", root))
	return installation{bin: filepath.Join(root, name), examples: filepath.Join(root, name, "examples"), home: t.TempDir()}
}

func checkAuditPlanAndRehearsal(t *testing.T, i installation) {
	t.Helper()
	example := filepath.Join(i.examples, "atlas.k8s.local.yaml")
	if audit := mustRun(t, i.command(t, "muster", "audit", "cluster", "-f", example, "--fail-on=none")); !strings.Contains(audit, "MU101") {
		t.Errorf("the audit does not find that the example gossips:\n%s", audit)
	}
	mustRun(t, i.command(t, "muster", "plan", "-f", example, "--to=none", "-o", "plan.json"))
	var plan struct{ Steps []json.RawMessage }
	if data, err := os.ReadFile(filepath.Join(i.home, "plan.json")); err != nil || json.Unmarshal(data, &plan) != nil || len(plan.Steps) == 0 {
		t.Errorf("the plan has no steps (%v):\n%s", err, data)
	}
	if rehearsal := mustRun(t, i.command(t, "muster", "rehearse", "-f", example, "--plan=plan.json")); !strings.Contains(rehearsal, "PASS") {
		t.Errorf("the rehearsal does not pass:\n%s", rehearsal)
	}
}
