package hosts

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"syscall"

	"github.com/muster-dev/muster/internal/disk/flock"
)

// hasNoLock reports whether the state directory has no lock file.
func (c Config) hasNoLock() bool {
	_, err := os.Stat(c.lockPath())
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

// writeOnce makes entries the block where no lock file can be created, as on a disk without a free inode: the node
// needs its names more than its state. Such writers exclude each other by a lock on the hosts file itself, for the time
// of one write. It reports whether the file has changed; if not, it had the block already or cannot be written either.
func writeOnce(ctx context.Context, cfg Config, entries []Entry) (changed bool) {
	cfg.Logger = slog.New(slog.DiscardHandler) // it would log the same error of the state directory each time
	file, err := open(cfg, osFS{hosts: cfg.Path, open: cfg.OpenFile}, func(cfg Config) (io.Closer, error) {
		// Non-blocking, in case the path is a pipe.
		f, err := os.OpenFile(cfg.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if err != nil {
			return nil, err
		}
		if taken, err := flock.TryLock(f); !taken {
			return nil, errors.Join(ErrLocked, err, f.Close())
		}
		return f, nil
	})
	if err != nil {
		return false
	}
	defer file.Close()
	result, _ := file.Write(ctx, entries) // writing the journal always fails here
	return result.Changed
}
