//go:build !windows

package atomicfile

import (
	"io/fs"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// Write is like [os.WriteFile], but it syncs a temporary file and renames it to path.
//
// The temporary file is in the directory of path. renameio would prefer $TMPDIR, where the file would not inherit that
// directory's group, default ACL and SELinux label.
func Write(path string, data []byte, perm fs.FileMode) error {
	return renameio.WriteFile(path, data, perm, renameio.WithTempDir(filepath.Dir(path)))
}
