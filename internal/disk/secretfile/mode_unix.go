//go:build !windows

package secretfile

import (
	"fmt"
	"io/fs"
)

// checkMode returns an error if mode gives the file's group or other users any access.
func checkMode(path string, mode fs.FileMode) error {
	if mode.Perm()&0o077 != 0 {
		return fmt.Errorf("%s: mode %#o gives other users access to this secret; run: chmod 600 %s", path, mode.Perm(), path)
	}
	return nil
}
