package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
)

// largeFile is the size from which an image has a link in place of a file.
const largeFile = 16 << 20

// shareLargeFiles replaces an image's large files by links into [Config.Shared]. Each node would otherwise spend 15 to 30 s of the
// host's CPU time on hashing and unpacking them, and keep a copy in its memory.
func (m *Mirror) shareLargeFiles(a archive) error {
	for at, from := range a.copies {
		info, err := os.Stat(from)
		if err != nil {
			return err
		}
		if info.Size() < largeFile {
			continue
		}
		share, _ := m.shared.LoadOrStore(from, sync.OnceValue(func() error { return install(from, filepath.Join(m.Shared, from)) }))
		if err := share.(func() error)(); err != nil {
			return err
		}
		delete(a.copies, at)
		a.links[at] = filepath.Join(m.SharedMount, from)
	}
	return nil
}

func install(from, to string) error {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE, 0o755)
	if err != nil {
		return err
	}
	return errors.Join(copyFile(from)(f), f.Close())
}
