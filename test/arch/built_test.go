//go:build binaries

package arch

import (
	"debug/buildinfo"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the committed module lists; commit only what you understand")

// built builds a binary as a release has it.
func built(t *testing.T, binary string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), binary)
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags=-s -w", "-o", path, "./cmd/"+binary)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("go build %s: %v\n%s", binary, err, out)
	}
	return path
}

// ceilings are the largest that stripped programs may be, in bytes. Each is over a tenth above the program's size, so that it catches a
// heavy dependency, and not an ordinary update.
var ceilings = map[string]int64{"muster-agent": 14 << 20, "muster-peer": 28 << 20, "muster": 60 << 20}

func TestBuiltBinaries(t *testing.T) {
	for binary, ceiling := range ceilings {
		t.Run(binary, func(t *testing.T) {
			path := built(t, binary)
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: %.1f MiB of at most %d", binary, float64(info.Size())/(1<<20), ceiling>>20)
			if info.Size() > ceiling {
				t.Errorf("%s has %d bytes; at most %d", binary, info.Size(), ceiling)
			}
			build, err := buildinfo.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			var modules []string
			for _, d := range build.Deps {
				modules = append(modules, d.Path)
			}
			slices.Sort(modules)
			compareList(t, filepath.Join("testdata", binary+".modules"), modules)
			if binary == "muster-agent" {
				if hits := gossipLibraries.hits(modules); len(hits) > 0 {
					t.Errorf("the binary of %s is linked from:\n  %s", binary, strings.Join(hits, "\n  "))
				}
			}
		})
	}
}

// compareList compares with a committed list, so that a new dependency is seen
// in review.
func compareList(t *testing.T, file string, got []string) {
	t.Helper()
	text := strings.Join(got, "\n") + "\n"
	if *update {
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatalf("%v; go test -tags binaries ./test/arch -update writes it", err)
	}
	if diff := cmp.Diff(string(want), text); diff != "" {
		t.Errorf("modules differ from %s (-committed +linked); if that is meant: go test -tags binaries ./test/arch -update\n%s", file, diff)
	}
}
