package hosts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/muster-dev/muster/internal/timing"
)

var (
	errTooLarge = fmt.Errorf("larger than %d bytes", MaxSize)
	// errConcurrentChange says that the hosts file changed while a change to it was being prepared.
	errConcurrentChange = errors.New("another process keeps changing it")
	// errRolledBack says that overwriting the hosts file failed and its old content was restored.
	errRolledBack = errors.New("the old content was restored")
)

// missingError says that there is no hosts file. To callers it is fs.ErrNotExist; the type tells it from a missing
// file of the state directory.
type missingError struct{ path string }

func (e missingError) Error() string {
	return fmt.Sprintf("%s does not exist; create it, for example with the line \"127.0.0.1 localhost\"", e.path)
}

func (e missingError) Is(target error) bool { return target == fs.ErrNotExist }

func isHostsFileMissing(err error) bool {
	var missing missingError
	return errors.As(err, &missing)
}

// maxAttempts is how often a change is tried if others keep changing the file.
const maxAttempts = 5

// A change waits up to emptyPatience for an empty hosts file to be filled, and reads it again after each emptyPoll.
const (
	emptyPatience = time.Second
	emptyPoll     = 10 * time.Millisecond
)

// The order of a change
//  1. read the hosts file, compute the new content;
//  2. write the journal with both contents; from here on the content tells how far a crash came (if the state
//     directory takes none, go on without);
//  3. read again: if the file is not what step 1 read, drop the journal and start over;
//  4. overwrite in place, fsync (with Config.WriteBeforeSync the journal is synced between the two, not in step 2);
//  5. rename the journal to be the record of the last write (or remove both, when the block was taken out).
// resume is the other half: given a journal, it finds the file to be old, new, a mix, or something else, and goes to
// step 5, completes step 4, or abandons the change. A foreign write between steps 3 and 4 is lost. There is no lock
// on a hosts file that other programs honour, so that gap of a few microseconds can only be kept small.

// update gives the hosts file a block of lines, or removes the block if there are no lines. The caller holds mu.
func (f *File) update(ctx context.Context, lines []string, entries []Entry) (Result, error) {
	if f.closed {
		return Result{}, os.ErrClosed
	}
	var pending error
	if f.journalPending {
		if pending = f.recoverJournal(); pending != nil && !errors.As(pending, new(stateDirError)) {
			return Result{}, pending
		}
	}
	owned := lowercaseNameSet(entries)
	if f.last != nil {
		maps.Copy(owned, f.last.names)
	}
	for range maxAttempts {
		if err := ctx.Err(); err != nil {
			return Result{}, context.Cause(ctx)
		}
		old, err := f.readFilled(ctx)
		if err != nil {
			return Result{}, err
		}
		lay := parseSections(old, owned)
		next := lay.rewrite(old, lines)
		if len(next) > MaxSize {
			return Result{}, fmt.Errorf("%s with the block is %w", f.cfg.Path, errTooLarge)
		}
		res := f.inspect(old, lay, entries)
		if bytes.Equal(old, next) {
			return res, errors.Join(f.saveRecord(old), pending)
		}
		last := f.last
		res.Changed, err = f.replace(change{path: f.cfg.Path, old: old, next: next})
		if errors.Is(err, errConcurrentChange) {
			continue
		}
		if res.Changed {
			f.logChange(res, last, lines)
		}
		return res, err
	}
	return Result{}, fmt.Errorf("%s: %w; tried %d times", f.cfg.Path, errConcurrentChange, maxAttempts)
}

// inspect reports damage to the hosts block, edits by others since the last write, and lines that shadow entries.
func (f *File) inspect(content []byte, lay sections, entries []Entry) Result {
	res := Result{Repaired: lay.describeProblems(), Shadowed: lay.shadowingLines(content, entries)}
	if f.last == nil {
		res.Adopted = lay.lines
	} else {
		res.Foreign = diffLines(f.last.lines, lay.lines)
	}
	return res
}

// readFilled is read, but waits for a while if the file is empty. That usually means that another program has truncated
// it and is about to write, and one of two such writes would damage the other's lines.
func (f *File) readFilled(ctx context.Context) ([]byte, error) {
	for deadline := time.Now().Add(emptyPatience); ; {
		content, err := f.read()
		if err != nil || len(content) > 0 || !time.Now().Before(deadline) {
			return content, err
		}
		if timing.Sleep(ctx, emptyPoll) != nil {
			return nil, context.Cause(ctx)
		}
	}
}

// read returns the hosts file. It is opened by path each time, because another file may have been put in its place.
func (f *File) read() ([]byte, error) {
	info, err := f.fsys.Stat(f.cfg.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, missingError{f.cfg.Path}
	}
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		// Opening a pipe would block until its other end is opened.
		return nil, fmt.Errorf("%s is not a regular file (mode %s)", f.cfg.Path, info.Mode())
	}
	content, err := readFile(f.fsys, f.cfg.Path, MaxSize)
	if errors.Is(err, errTooLarge) {
		return nil, fmt.Errorf("%w; a hosts file of that size slows down every lookup, so find out what writes to it", err)
	}
	return content, err
}

// replace journals c and overwrites the hosts file. applied says that it has the new content, even if updating the
// journal failed afterwards. errConcurrentChange means that the change was abandoned because the file is not, or no
// longer, what it was prepared for.
func (f *File) replace(c change) (applied bool, err error) {
	h, err := f.fsys.OpenFile(f.cfg.Path, os.O_RDWR, 0)
	if err != nil {
		return false, err
	}
	defer h.Close()
	// Set before the write: even if it fails the journal may exist, when only the fsync after the rename failed.
	f.journalPending = true
	// Without a journal, a crash within the next few system calls may lose lines of the hosts file. Not writing would
	// cut the node off from the API for as long as the disk is full.
	unjournaled := f.writeJournal(c)
	if f.cfg.WriteBeforeSync && unjournaled == nil {
		h = syncHook{h, func() { unjournaled = syncFile(f.fsys, f.cfg.journalPath()) }}
	}
	now, err := readAll(h, MaxSize)
	switch {
	case errors.Is(err, errTooLarge), err == nil && !bytes.Equal(now, c.old):
		return false, errors.Join(errConcurrentChange, f.removeJournal())
	case err != nil:
		return false, err
	}
	if err := f.apply(h, c, now); err != nil {
		return false, err
	}
	err = f.checkNotReplaced(h)
	if errors.Is(err, errConcurrentChange) {
		return false, errors.Join(err, f.removeJournal())
	}
	if err != nil {
		return true, err
	}
	if unjournaled != nil {
		return true, f.commitWithoutJournal(c, unjournaled)
	}
	return true, f.commit(c)
}

// writeJournal writes the journal of a change, and syncs it unless Config.WriteBeforeSync is set.
func (f *File) writeJournal(c change) error {
	if f.cfg.WriteBeforeSync {
		return writeChangeFile(unsyncedFS{f.fsys}, f.cfg.journalPath(), c)
	}
	return writeChangeFile(f.fsys, f.cfg.journalPath(), c)
}

// apply overwrites the open hosts file, which holds now, with the new content of c. If that fails (usually on a full
// disk), it restores the old content, whose disk blocks are allocated already, so that readers do not get half a file
// until somebody frees space.
func (f *File) apply(h handle, c change, now []byte) error {
	err := overwrite(h, c.next, int64(len(now)))
	if err == nil {
		return nil
	}
	info, statErr := h.Stat()
	if statErr != nil {
		return errors.Join(err, statErr)
	}
	if backErr := overwrite(h, c.old, info.Size()); backErr != nil {
		return fmt.Errorf("%w; %s could not be restored and may be damaged: %w", err, f.cfg.Path, backErr)
	}
	if dropErr := f.removeJournal(); dropErr != nil {
		return errors.Join(err, dropErr)
	}
	return fmt.Errorf("%w; %w", err, errRolledBack)
}

// checkNotReplaced returns errConcurrentChange unless the path still names the file h. One renamed to the path since
// h was opened lacks our block.
func (f *File) checkNotReplaced(h handle) error {
	ours, err := h.Stat()
	if err != nil {
		return err
	}
	named, err := f.fsys.Stat(f.cfg.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return errConcurrentChange
	}
	if err != nil {
		return err
	}
	if !f.fsys.SameFile(ours, named) {
		return errConcurrentChange
	}
	return nil
}
