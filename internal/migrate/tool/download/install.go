package download

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

const (
	// partialPrefix begins the name of a file that is being downloaded.
	partialPrefix = ".partial-"
	// abandonedAfter is how long after its last write a partial file is taken to be that of a killed process.
	abandonedAfter = 10 * time.Minute
)

// diskError is a failure to write to the cache.
type diskError struct{ err error }

// Error leaves out the path, which is that of a file that is gone.
func (e diskError) Error() string {
	if errno, ok := errors.AsType[syscall.Errno](e.err); ok {
		return errno.Error()
	}
	return e.err.Error()
}

func (e diskError) Unwrap() error { return e.err }

func (e diskError) advice() string {
	if errors.Is(e, syscall.ENOSPC) || errors.Is(e, syscall.EDQUOT) || errors.Is(e, syscall.EFBIG) {
		return "free some space there"
	}
	return "make it a writable directory"
}

// diskWriter is a file whose write errors are a [diskError].
type diskWriter struct{ file *os.File }

func (w diskWriter) Write(p []byte) (int, error) {
	n, err := w.file.Write(p)
	if err != nil {
		err = diskError{err}
	}
	return n, err
}

// install creates an executable at path with what write writes. If that fails, it removes the file and the directories
// that it created. Each process writes a file of its own and renames it, so several may install the same path at once.
func install(path string, write func(io.Writer) error) (err error) {
	dir := filepath.Dir(path)
	removeAbandoned(dir)
	created := missingDirs(dir)
	defer func() {
		if err != nil {
			for _, d := range created {
				os.Remove(d) // fails if another process uses it
			}
		}
	}()
	f, err := createPartial(dir)
	if err != nil {
		return diskError{err}
	}
	defer os.Remove(f.Name())
	defer f.Close()
	if err := write(diskWriter{f}); err != nil {
		return err
	}
	if err := errors.Join(f.Chmod(0o755), f.Sync(), f.Close()); err != nil {
		return diskError{err}
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return diskError{err}
	}
	return nil
}

// createPartial creates dir and a new file in it. It tries again if another process, whose download failed, has removed
// the empty directory in between.
func createPartial(dir string) (f *os.File, err error) {
	for range 5 {
		if err = os.MkdirAll(dir, 0o700); err == nil {
			f, err = os.CreateTemp(dir, partialPrefix)
		}
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return f, err
}

// missingDirs returns dir and its parents as far as they do not exist, the deepest first.
func missingDirs(dir string) (missing []string) {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	return missing
}

// removeAbandoned removes the partial files of killed processes.
func removeAbandoned(dir string) {
	entries, _ := os.ReadDir(dir) // creating a file there reports what is wrong
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasPrefix(e.Name(), partialPrefix) && time.Since(info.ModTime()) > abandonedAfter {
			os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
