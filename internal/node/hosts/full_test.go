//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package hosts

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"
)

// fullFS has no room in the state directory for as long as full is set.
type fullFS struct {
	fileSystem
	state string
	full  bool
}

func (f *fullFS) OpenFile(name string, flag int, perm fs.FileMode) (handle, error) {
	if f.full && flag&os.O_CREATE != 0 && strings.HasPrefix(name, f.state) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.ENOSPC}
	}
	return f.fileSystem.OpenFile(name, flag, perm)
}

// The address of the API may change while the disk is full, and a node whose hosts file still has the old one is lost.
func TestTheBlockIsWrittenThoughTheStateDirectoryIsFull(t *testing.T) {
	w := growing.inMemory(t)
	old, next := growing.contents(t)
	fsys := &fullFS{w.base, w.cfg.StateDir, true}
	f := w.mustOpen(fsys)
	for range 3 { // it reports that each time, and does nothing else
		if _, err := growing.act(t, f); !errors.Is(err, syscall.ENOSPC) || !strings.Contains(err.Error(), "the hosts block was written") {
			t.Errorf("got error %v, want one that says what is and what is not done", err)
		}
		if w.content() != next {
			t.Fatalf("the file is\n%q", w.content())
		}
		if mustCheck(t, f) {
			t.Error("the block counts as drifted")
		}
	}
	fsys.full = false
	if res, err := growing.act(t, f); err != nil || res.Changed || res.Foreign.Any() {
		t.Errorf("once there is room: %+v, %v", res, err)
	}
	f = w.mustOpen(w.base)
	w.set(old)
	if res := mustWrite(t, f, growing.entries); !res.Foreign.Any() {
		t.Errorf("after a restart unknown of the block that was written: %+v", res)
	}
}

func TestAnUnreadableJournalKeepsNoBlockOut(t *testing.T) {
	cfg := newHosts(t, foreign)
	for _, path := range []string{cfg.journalPath(), cfg.lastWriteRecordPath()} {
		if err := os.MkdirAll(path+"/x", 0o700); err != nil { // neither can be read, removed or replaced
			t.Fatal(err)
		}
	}
	f := mustOpen(t, cfg)
	if _, err := f.Write(t.Context(), apiEntries); err == nil {
		t.Error("nothing is said of the journal")
	}
	wantContent(t, cfg, foreign+block)
}
