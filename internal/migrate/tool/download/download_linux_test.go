package download

import (
	"path/filepath"
	"syscall"
	"testing"
)

// A limit on the size of files makes a write fail halfway, as a full disk does.
func TestAFullDiskLeavesNothing(t *testing.T) {
	c, root := newCache(t, serveRelease)
	var old syscall.Rlimit
	syscall.Getrlimit(syscall.RLIMIT_FSIZE, &old)
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: uint64(len(content) / 2), Max: old.Max}); err != nil {
		t.Fatal(err)
	}
	_, err := c.Get(t.Context(), pinnedVersion, nil)
	syscall.Setrlimit(syscall.RLIMIT_FSIZE, &old)
	wantFailure(t, err, root, "cannot save kOps 1.36.2 in "+c.Dir+": file too large; free some space there")
}

func TestDefaultDir(t *testing.T) {
	root := t.TempDir()
	t.Setenv("XDG_CACHE_HOME", root)
	if dir, err := DefaultDir(); err != nil || dir != filepath.Join(root, "muster", "kops") {
		t.Errorf("got %s, %v", dir, err)
	}
	t.Setenv("XDG_CACHE_HOME", "")
	t.Setenv("HOME", "")
	_, err := DefaultDir()
	wantFailure(t, err, root, "$HOME")
}
