package hosts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// Config says which hosts file a File writes and where it keeps its state.
type Config struct {
	// Path is the hosts file, absolute. Default /etc/hosts.
	Path string
	// StateDir is an absolute directory for the lock, the journal and the record of the last write. Created with mode
	// 0750 if missing. Default /var/lib/muster. All writers of one hosts file must use the same directory: its lock
	// keeps them apart, and through its record one program takes the block over from another.
	StateDir string
	// OpenFile, if set, opens the hosts file for writing instead of this process, which may lack the right to.
	OpenFile func() (*os.File, error)
	// Watch lets a Keeper notice at once that another program has replaced or written the file, where the system
	// supports that. The Keeper also polls every five seconds.
	Watch bool
	// WriteBeforeSync makes a change visible before anything is synced to disk, which can take seconds on a busy node. The
	// journal still repairs a write that was killed. It does not repair one that the kernel had begun to flush by itself when
	// the power failed, before the journal was synced. By default the journal is synced first.
	WriteBeforeSync bool
	// Logger gets changes of the block and repairs. Nil discards.
	Logger *slog.Logger
}

func (c Config) withDefaults() Config {
	c.Path = cmp.Or(c.Path, "/etc/hosts")
	c.StateDir = cmp.Or(c.StateDir, "/var/lib/muster")
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	return c
}

// validate returns all errors of a Config that has its defaults.
func (c Config) validate() error {
	var errs []error
	if !filepath.IsAbs(c.Path) {
		errs = append(errs, fmt.Errorf("hosts file %q is not an absolute path", c.Path))
	}
	if !filepath.IsAbs(c.StateDir) {
		errs = append(errs, fmt.Errorf("state directory %q is not an absolute path", c.StateDir))
	}
	return errors.Join(errs...)
}

func (c Config) lockPath() string            { return filepath.Join(c.StateDir, "hosts.lock") }
func (c Config) journalPath() string         { return filepath.Join(c.StateDir, "hosts.journal") }
func (c Config) lastWriteRecordPath() string { return filepath.Join(c.StateDir, "hosts.last") }

// File is the one writer of the block of one hosts file. Its methods may be called concurrently.
type File struct {
	cfg  Config
	fsys fileSystem
	lock io.Closer

	// mu guards the fields below and serialises access to the hosts file.
	mu sync.Mutex
	// last is the block as last written, by this process or an earlier one; nil if there is none.
	last *writtenBlock
	// journalPending says that a write failed half-way and left its journal, which must be dealt with first.
	journalPending bool
	// unrecorded says that last is in the file, but its record is not on disk.
	unrecorded bool
	// lastChecked is the file's metadata when Check last found it intact.
	lastChecked statSnapshot
	closed      bool
}

// writtenBlock is a block as this package wrote it.
type writtenBlock struct {
	raw   []byte          // with the guards
	lines []string        // between the guards
	names map[string]bool // of the lines, folded
}

// blockOf returns the managed block of a hosts file that this package has rendered, or nil if it has none.
func blockOf(content []byte) *writtenBlock {
	lay := parseSections(content, nil)
	raw := lay.intactBlock(content)
	if raw == nil {
		return nil
	}
	return &writtenBlock{raw: slices.Clone(raw), lines: lay.lines, names: lowercaseNameSet(BlockEntries(raw))}
}

// Result says what a Write found and did.
type Result struct {
	// Changed says that the file was written. It is not if its content is right already.
	Changed bool
	// Foreign is how another program or a person changed the block since the last write, by this process or an
	// earlier one. The write has undone it.
	Foreign ForeignEdit
	// Adopted are the lines of the block that the very first write found, usually kOps's.
	Adopted []string
	// Shadowed are lines outside the block that give one of our names another address than the entries do. They are
	// not ours to remove, but resolvers use them too.
	Shadowed []string
	// Repaired says what was broken about the block ("" if nothing).
	Repaired string
}

// Open takes the lock of the state directory, waiting for it until ctx ends, completes or abandons the write of a
// writer that was killed, and returns the File. If ctx ends first, the error wraps both ErrLocked, naming the process
// that holds the lock, and the cause of ctx.
//
// The hosts file itself is only touched if a write to it was interrupted; it need not exist yet.
func Open(ctx context.Context, cfg Config) (*File, error) {
	return open(cfg, osFS{hosts: cfg.withDefaults().Path, open: cfg.OpenFile}, func(cfg Config) (io.Closer, error) {
		return waitLock(ctx, cfg.lockPath(), cfg.Logger)
	})
}

// open takes the lock by calling acquire with the defaulted, valid cfg, and recovers any interrupted hosts file write.
func open(cfg Config, fsys fileSystem, acquire func(Config) (io.Closer, error)) (*File, error) {
	if runtime.GOOS == "windows" { // whose renames and modes are not those that writes rely on
		return nil, fmt.Errorf("manage the hosts block: %w on this platform", errors.ErrUnsupported)
	}
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	l, err := acquire(cfg)
	if err != nil {
		return nil, err
	}
	f := &File{cfg: cfg, fsys: fsys, lock: l}
	if err := f.resume(); errors.As(err, new(stateDirError)) {
		f.journalPending = true // the first Write tries again, and reports what is wrong
		cfg.Logger.Warn("cannot process the journal of the hosts block", "reason", err)
	} else if err != nil {
		return nil, errors.Join(fmt.Errorf("finish the interrupted write of %s: %w", cfg.Path, err), l.Close())
	}
	if err := f.loadRecord(); err != nil {
		cfg.Logger.Warn("cannot read the saved copy of the hosts block", "reason", err)
	}
	return f, nil
}

// Close releases the lock. The block stays in the file, so that the node keeps resolving its names until the next
// writer takes over. Closing again does nothing.
func (f *File) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil
	}
	f.closed = true
	return f.lock.Close()
}

// Write makes entries the content of the block, in the order given (see Render), and reports what it found. A
// file that already has them is not written. When Write returns nil the block is durable.
//
// Invalid entries and an empty list (ErrEmpty) leave the file alone. So does a file that is larger than MaxSize, not a
// regular file, or missing: creating it would hide that the node lacks localhost.
//
// If writing fails, the old content is restored; if that fails too, the next call tries to complete the write. An error
// with Result.Changed set means that the file has the new block and only its journal or record could not be stored; the
// next call tries that again. ctx is checked before the file is touched: a change that has begun is completed.
func (f *File) Write(ctx context.Context, entries []Entry) (Result, error) {
	lines, err := blockLines(entries)
	if err != nil {
		return Result{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	res, err := f.update(ctx, lines, entries)
	if err != nil {
		return res, fmt.Errorf("write the hosts block: %w", err)
	}
	return res, nil
}

// Remove removes the block from the file and its record from the state directory. Every other byte stays. It is not
// an error if there is no block, or no hosts file.
func (f *File) Remove(ctx context.Context) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	_, err := f.update(ctx, nil, nil)
	if isHostsFileMissing(err) {
		err = f.removeRecord()
	}
	if err != nil {
		return fmt.Errorf("remove the hosts block: %w", err)
	}
	return nil
}

// HasForeignBlock reports whether the file has a block of which the state directory has no record: one that kOps or
// protokube wrote, and that their programs may depend on. A missing file has none.
func (f *File) HasForeignBlock() (bool, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false, fmt.Errorf("check who wrote the hosts block: %w", os.ErrClosed)
	}
	if f.last != nil || f.journalPending {
		return false, nil
	}
	content, err := f.read()
	if isHostsFileMissing(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check who wrote the hosts block: %w", err)
	}
	return len(parseSections(content, nil).ours) > 0, nil
}

// Check reports whether the block is no longer byte for byte what was last written, by this process or an earlier
// one: cloud-init has rewritten the file, or somebody has edited the block or removed the file. A Write repairs it.
// Before the first Write, and after Remove, nothing can have drifted.
func (f *File) Check() (drifted bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.closed:
		return false, fmt.Errorf("check the hosts block: %w", os.ErrClosed)
	case f.journalPending:
		return true, nil
	case f.last == nil:
		return false, nil
	}
	info, statErr := f.fsys.Stat(f.cfg.Path)
	if statErr == nil && f.lastChecked.isUnchanged(f.fsys, info) {
		return false, nil
	}
	began := time.Now()
	content, err := f.read()
	if isHostsFileMissing(err) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("check the hosts block: %w", err)
	}
	if !bytes.Equal(rawBlock(content), f.last.raw) {
		return true, nil
	}
	if statErr == nil {
		f.lastChecked = statSnapshot{info, began}
	}
	return false, nil
}

// statSnapshot is a file's metadata at one time.
type statSnapshot struct {
	info fs.FileInfo
	at   time.Time
}

// isUnchanged reports whether the file, now described by info, has not changed since the snapshot, so that a large file
// need not be read every few seconds. A file that was written within a second of the snapshot may have been written
// again in the same tick of the file system's clock.
func (l statSnapshot) isUnchanged(fsys fileSystem, info fs.FileInfo) bool {
	return l.info != nil && fsys.SameFile(l.info, info) && l.info.Size() == info.Size() &&
		!info.ModTime().IsZero() && l.info.ModTime().Equal(info.ModTime()) && l.at.Sub(info.ModTime()) > time.Second
}

// logChange logs a write that changed the file.
func (f *File) logChange(res Result, last *writtenBlock, lines []string) {
	var from []string
	if last != nil {
		from = last.lines
	}
	log := f.cfg.Logger.With("path", f.cfg.Path)
	if res.Repaired != "" {
		log.Warn("hosts block was broken and has been repaired", "reason", res.Repaired)
	}
	if res.Foreign.Any() {
		log.Warn("hosts block was edited by another process; the edit was undone",
			"added", res.Foreign.Added, "removed", res.Foreign.Removed, "reordered", res.Foreign.Reordered)
	}
	if len(res.Adopted) > 0 {
		log.Info("hosts block taken over from other software", "lines", res.Adopted)
	}
	if len(res.Shadowed) > 0 {
		log.Warn("lines outside the hosts block map its names to other addresses; remove them if they are stale",
			"lines", res.Shadowed)
	}
	log.Info("hosts block changed", "from", strings.Join(from, ", "), "to", strings.Join(lines, ", "))
}
