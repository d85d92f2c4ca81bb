package terraformtest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Golden copies the files of one of the test clusters of kOps 1.36. They have no addresses of a load balancer, and get the version of
// the kOps that generated them in place of the one that its tests pretend.
func Golden(t testing.TB, name string) string {
	t.Helper()
	kops, out := fixture.KopsSource(t, "1.36"), t.TempDir()
	if err := os.CopyFS(out, os.DirFS(kops.Golden(name))); err != nil {
		t.Fatal(err)
	}
	versions, err := filepath.Glob(filepath.Join(out, "data", "*_kops-version.txt_*"))
	if err != nil || len(versions) != 1 {
		t.Fatalf("%s has %d files with the version of kOps: %v", name, len(versions), err)
	}
	if err := os.WriteFile(versions[0], []byte(kops.Version), 0o644); err != nil {
		t.Fatal(err)
	}
	return out
}
