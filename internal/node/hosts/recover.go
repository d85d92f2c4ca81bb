package hosts

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// stateDirError is an error of the state directory alone, which must not keep the block out of the hosts file.
type stateDirError struct{ error }

func (s stateDirError) Unwrap() error { return s.error }

// asStateDirError marks err, unless nil, as one of the state directory alone: the hosts file can still be written.
func asStateDirError(err error) error {
	if err == nil {
		return nil
	}
	return stateDirError{err}
}

// resume completes or abandons an interrupted write, of this process or an earlier one, if there is a journal. It
// decides by the present content of the hosts file, because other programs may have written to it since.
func (f *File) resume() error {
	c, err := f.readState(f.cfg.journalPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if errors.Is(err, errDamaged) {
		return asStateDirError(f.quarantineJournal(err))
	}
	if err != nil {
		return asStateDirError(err)
	}
	content, err := f.read()
	if isHostsFileMissing(err) || errors.Is(err, errTooLarge) {
		return f.abandonChange(c, err.Error())
	}
	if err != nil {
		return err
	}
	switch c.classify(content) {
	case stateOld:
		return f.abandonChange(c, "the write had not begun")
	case stateNext:
		return f.finishChange(c, content, "the write had reached the file")
	case stateTorn:
		return f.finishChange(c, content, "the write was interrupted half-way")
	default:
		if sameBlock(content, c.next) {
			// The write was finished, and then somebody changed other lines. Without this the next
			// write would take our own block for a foreign edit.
			return f.finishChange(c, nil, "the write was finished; other lines were changed since")
		}
		return f.abandonChange(c, "another process has changed the file since; its lines are kept")
	}
}

// recoverJournal completes or abandons an interrupted write of the hosts file and reloads the record of the last write.
// After a stateDirError the journal stays pending, and the block can still be written.
func (f *File) recoverJournal() error {
	err := f.resume()
	if errors.As(err, new(stateDirError)) {
		return fmt.Errorf("process the journal: %w", err)
	}
	if err != nil {
		return fmt.Errorf("finish the interrupted write: %w", err)
	}
	f.journalPending = false
	if f.unrecorded {
		return nil // what is known is newer than the record
	}
	return f.loadRecord()
}

// finishChange completes the interrupted write c of the hosts file, which holds content; if nil, it only commits c.
func (f *File) finishChange(c change, content []byte, reason string) error {
	if content != nil {
		h, err := f.fsys.OpenFile(f.cfg.Path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer h.Close()
		if bytes.Equal(content, c.next) {
			err = h.Sync()
		} else {
			err = f.apply(h, c, content)
		}
		if errors.Is(err, errRolledBack) {
			f.cfg.Logger.Warn("interrupted write of the hosts block undone", "path", f.cfg.Path, "reason", err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	f.cfg.Logger.Info("interrupted write of the hosts block finished", "path", f.cfg.Path, "reason", reason)
	return asStateDirError(f.commit(c))
}

// abandonChange drops the journal of an interrupted write and leaves the hosts file as it is, for the next Write.
func (f *File) abandonChange(c change, reason string) error {
	f.cfg.Logger.Info("interrupted write of the hosts block discarded", "path", c.path, "reason", reason)
	return asStateDirError(f.removeJournal())
}

// quarantineJournal renames a damaged journal, so that it can be examined later. It is no reason to fail: the next Write
// repairs the block.
func (f *File) quarantineJournal(reason error) error {
	kept := f.cfg.journalPath() + ".bad"
	f.cfg.Logger.Warn("journal of the hosts block is unusable and was renamed", "kept", kept, "reason", reason)
	if err := f.fsys.Rename(f.cfg.journalPath(), kept); err != nil {
		return err
	}
	return f.fsys.SyncDir(f.cfg.StateDir)
}

// commit turns the journal of an applied change into the record of the last write, or removes both if the change
// removed the block.
func (f *File) commit(c change) error {
	last := blockOf(c.next)
	f.unrecorded = false
	if last == nil {
		// The record first: if we are killed in between, the journal brings resume back here.
		if err := removeFile(f.fsys, f.cfg.lastWriteRecordPath()); err != nil {
			return err
		}
		f.last = nil
		return f.removeJournal()
	}
	if err := f.fsys.Rename(f.cfg.journalPath(), f.cfg.lastWriteRecordPath()); err != nil {
		return err
	}
	f.last = last
	if err := f.fsys.SyncDir(f.cfg.StateDir); err != nil {
		return err
	}
	f.journalPending = false
	return nil
}

func (f *File) removeJournal() error {
	if err := removeFile(f.fsys, f.cfg.journalPath()); err != nil {
		return err
	}
	if err := f.fsys.SyncDir(f.cfg.StateDir); err != nil {
		return err
	}
	f.journalPending = false
	return nil
}

// saveRecord updates the saved copy of a hosts file that needed no write: the state directory may be new, or somebody
// else wrote the very block that we would have. Without a block the copy is removed.
func (f *File) saveRecord(content []byte) error {
	raw := rawBlock(content)
	if raw == nil {
		return f.removeRecord()
	}
	if f.last != nil && bytes.Equal(f.last.raw, raw) && !f.unrecorded {
		return nil
	}
	f.last, f.unrecorded = blockOf(content), true
	if err := writeChangeFile(f.fsys, f.cfg.lastWriteRecordPath(), change{path: f.cfg.Path, old: content, next: content}); err != nil {
		return fmt.Errorf("the hosts block was written, but its saved copy was not: %w", err)
	}
	f.unrecorded = false
	return nil
}

// removeRecord removes the state directory's copy of what was last written to the hosts file.
func (f *File) removeRecord() error {
	if err := removeFile(f.fsys, f.cfg.lastWriteRecordPath()); err != nil {
		return err
	}
	f.last, f.unrecorded = nil, false
	return f.fsys.SyncDir(f.cfg.StateDir)
}

// loadRecord reads the saved copy of the last hosts file write. A damaged one counts as none: Write replaces it.
func (f *File) loadRecord() error {
	f.last = nil
	c, err := f.readState(f.cfg.lastWriteRecordPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if errors.Is(err, errDamaged) {
		f.cfg.Logger.Warn("saved copy of the hosts block is unusable", "path", f.cfg.lastWriteRecordPath(), "reason", err)
		return nil
	}
	if err != nil {
		return err
	}
	f.last = blockOf(c.next)
	return nil
}

// commitWithoutJournal remembers in memory that c was written to the hosts file, and returns an error that wraps
// reason, why its journal could not be stored. Saving the record of the last write is left to the next Write.
func (f *File) commitWithoutJournal(c change, reason error) error {
	f.last, f.unrecorded = blockOf(c.next), true
	// Part of it may be there after all.
	if err := f.removeJournal(); err != nil {
		reason = errors.Join(reason, err)
	}
	return fmt.Errorf("the hosts block was written, but its journal was not: %w", reason)
}

// writeChangeFile atomically stores the hosts file's old and new content in name: the journal or last-write record.
func writeChangeFile(fsys fileSystem, name string, c change) error {
	data, err := c.encode()
	if err != nil {
		return err
	}
	return replaceFile(fsys, name, data)
}

// readState reads a journal or record. One that is about another hosts file counts as damaged.
func (f *File) readState(name string) (change, error) {
	data, err := readFile(f.fsys, name, maxChangeSize)
	if errors.Is(err, errTooLarge) {
		return change{}, fmt.Errorf("%w: %w", errDamaged, err)
	}
	if err != nil {
		return change{}, err
	}
	c, err := decodeChange(data)
	if err != nil {
		return change{}, err
	}
	if c.path != f.cfg.Path {
		return change{}, fmt.Errorf("%w: it is for %s, not %s", errDamaged, c.path, f.cfg.Path)
	}
	return c, nil
}

// rawBlock returns the managed block of a hosts file with its markers; nil unless there is exactly one, undamaged.
func rawBlock(content []byte) []byte {
	return parseSections(content, nil).intactBlock(content)
}

// sameBlock reports whether both contents have the same intact block, or neither has anything of ours.
func sameBlock(a, b []byte) bool {
	rawA, rawB := rawBlock(a), rawBlock(b)
	if rawA == nil && rawB == nil {
		return len(parseSections(a, nil).ours) == 0 && len(parseSections(b, nil).ours) == 0
	}
	return bytes.Equal(rawA, rawB)
}
