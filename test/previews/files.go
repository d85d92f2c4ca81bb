package previews

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// FileFor returns the file for the recording of a cluster that a binary of kOps migrates, and creates its folder. The recordings of a
// patch that is not the pinned one are in a folder that is named after it.
func FileFor(t testing.TB, cluster, binary string) string {
	t.Helper()
	k, release, err := kopsbin.Open(t.Context(), binary, "")
	if err != nil {
		t.Fatal(err)
	}

	dir := fixture.Path("test/previews/testdata")
	if release == kops.MigrationRelease && k.Version != fixture.KopsSource(t, release.String()).Version {
		dir = filepath.Join(dir, k.Version)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}

	return filepath.Join(dir, cluster+Extension)
}
