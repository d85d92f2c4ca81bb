package hosts

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/node/notify"
)

// touchPause is the minimum time between two notifications, so that two programs which undo each other's changes do not
// keep a CPU busy.
const touchPause = 200 * time.Millisecond

// A watcher notices when a file is closed after writing, or replaced. It ignores a write in progress, with which a
// repair of the block would interleave.
type watcher struct {
	touched chan struct{} // has at most one notice waiting

	events *os.File
	done   sync.WaitGroup
	closed chan struct{}
}

// watch watches the file at path, or the one that a link there leads to. Close ends it.
func watch(path string) (*watcher, error) {
	fd, err := syscall.InotifyInit1(syscall.IN_CLOEXEC | syscall.IN_NONBLOCK)
	if err != nil {
		return nil, fmt.Errorf("watch %s: %w", path, err)
	}
	w := &watcher{touched: make(chan struct{}, 1), events: os.NewFile(uintptr(fd), "inotify"), closed: make(chan struct{})}
	names := map[string]bool{filepath.Base(path): true}
	dirs := []string{filepath.Dir(path)}
	if target, err := filepath.EvalSymlinks(path); err == nil && target != path {
		names[filepath.Base(target)] = true
		dirs = append(dirs, filepath.Dir(target))
	}
	// The directories and not the file: a watch of the file would follow the one that was replaced.
	for _, dir := range dirs {
		if _, err := syscall.InotifyAddWatch(fd, dir, syscall.IN_CLOSE_WRITE|syscall.IN_MOVED_TO); err != nil {
			return nil, errors.Join(fmt.Errorf("watch %s: %w", dir, err), w.events.Close())
		}
	}
	w.done.Go(func() { w.notifyOnFileEvents(names) })
	return w, nil
}

// Close stops watching.
func (w *watcher) Close() error {
	close(w.closed)
	err := w.events.Close()
	w.done.Wait()
	return err
}

func (w *watcher) notifyOnFileEvents(names map[string]bool) {
	buf := make([]byte, 16<<10)
	for {
		n, err := w.events.Read(buf)
		if err != nil {
			return // closed
		}
		if !hasRelevantEvent(buf[:n], names) {
			continue
		}
		notify.Send(w.touched)
		select {
		case <-w.closed:
			return
		case <-time.After(touchPause):
		}
	}
}

// hasRelevantEvent reports whether one of the events of inotify(7) is about one of names, or says that some were lost.
func hasRelevantEvent(events []byte, names map[string]bool) bool {
	for len(events) >= syscall.SizeofInotifyEvent {
		mask := binary.NativeEndian.Uint32(events[4:])
		end := syscall.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(events[12:]))
		if end > len(events) {
			return true
		}
		name := bytes.TrimRight(events[syscall.SizeofInotifyEvent:end], "\x00")
		if mask&syscall.IN_Q_OVERFLOW != 0 || names[string(name)] {
			return true
		}
		events = events[end:]
	}
	return false
}
