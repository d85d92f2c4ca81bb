//go:build !windows

package atomicfile

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestWriteCreatesNothingInTheTemporaryDirectory(t *testing.T) {
	path, tmp := filepath.Join(t.TempDir(), "state.json"), t.TempDir()
	t.Setenv("TMPDIR", tmp)
	// Creating a file updates its directory's modification time, even if the file is then moved away.
	untouched := time.Unix(1e9, 0)
	if err := os.Chtimes(tmp, untouched, untouched); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"created", "replaced"} {
		if err := Write(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("the file has %q, %v; want %q", got, err, want)
		}
	}
	info, err := os.Stat(tmp)
	if err != nil {
		t.Fatal(err)
	}
	if !info.ModTime().Equal(untouched) {
		t.Error("a file was created in $TMPDIR")
	}
}
