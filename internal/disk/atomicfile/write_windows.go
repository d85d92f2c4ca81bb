package atomicfile

import (
	"io/fs"
	"os"
)

// Write is [os.WriteFile], because Windows does not guarantee that a rename is atomic.
func Write(path string, data []byte, perm fs.FileMode) error {
	return os.WriteFile(path, data, perm)
}
