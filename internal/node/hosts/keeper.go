package hosts

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// checkInterval is how often the block is checked for edits by others (cloud-init and image scripts rewrite hosts
// files), and a failed write retried.
const checkInterval = 5 * time.Second

// Waiting begins the State of a Keeper without the lock: another program, usually the one being replaced, still owns
// the block.
const Waiting = "waiting for the lock"

// KeeperStatus is what a Keeper has done so far.
type KeeperStatus struct {
	// State is "ok" or a short description of what is wrong.
	State string
	// Written counts the blocks written, Repairs the foreign edits overwritten.
	Written, Repairs int
}

// A Keeper keeps the block of a hosts file up to date for the life of a daemon: it waits for the lock, writes
// changes, and repairs foreign edits. Create it with NewKeeper and call Run once; Status may be called at any time,
// from any goroutine.
type Keeper struct {
	cfg     Config
	desired func() ([]Entry, <-chan struct{})

	mu     sync.Mutex
	status KeeperStatus // guarded by mu
}

// NewKeeper returns a Keeper, which keeps the managed block of the hosts file up to date. want, which only Run calls,
// returns the entries and a channel that is closed when they may have changed. While none are known, the block stays.
func NewKeeper(cfg Config, want func() (entries []Entry, changed <-chan struct{})) *Keeper {
	return &Keeper{cfg: cfg.withDefaults(), desired: want, status: KeeperStatus{State: "not started"}}
}

// Run waits for the lock, which another program may still hold while it hands the node over, and then keeps the block
// up to date until ctx ends, also while the state directory is missing or takes no file. The block stays in the file when Run
// returns. The error is nil, or that of releasing the lock.
func (k *Keeper) Run(ctx context.Context) error {
	k.setState(Waiting + " of " + k.cfg.Path)
	for ctx.Err() == nil {
		file, err := Open(ctx, k.cfg)
		if err == nil {
			k.cfg.Logger.Info("managing the hosts block", "file", k.cfg.Path)
			if err := k.maintain(ctx, file); err != nil {
				return err
			}
			continue
		}
		if ctx.Err() != nil {
			break
		}
		k.recordError("open hosts file", err)
		entries, changed := k.desired()
		if k.cfg.hasNoLock() {
			k.writeWithoutLock(ctx, entries)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(checkInterval):
		}
	}
	return nil
}

// writeWithoutLock writes the block without the state directory. It does not change the Keeper's state, which has the
// reason for the missing lock.
func (k *Keeper) writeWithoutLock(ctx context.Context, entries []Entry) {
	if entries, _ = filterValid(entries); len(entries) == 0 || !writeOnce(ctx, k.cfg, entries) {
		return
	}
	k.cfg.Logger.Warn("hosts block changed, without a lock or a journal", "file", k.cfg.Path)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.status.Written++
}

// maintain keeps the block up to date until ctx ends, or until the lock file is removed, which voids the lock.
func (k *Keeper) maintain(ctx context.Context, file *File) (err error) {
	defer func() { err = errors.Join(err, file.Close()) }()
	check := time.NewTicker(checkInterval)
	defer check.Stop()
	var touched <-chan struct{} // by any process
	if k.cfg.Watch {
		w, watchErr := watch(k.cfg.Path)
		if watchErr != nil {
			k.cfg.Logger.Warn("cannot watch the hosts file; polling it instead", "every", checkInterval.String(), "reason", watchErr)
		} else {
			defer func() { err = errors.Join(err, w.Close()) }()
			touched = w.touched
		}
	}
	needsRewrite := func(due bool) bool {
		drifted, err := file.Check()
		if err != nil {
			k.recordError("check hosts file", err)
		}
		return due || drifted || err != nil
	}
	for {
		entries, changed := k.desired()
		// A write that failed is due at the next tick: Check compares the file with the last good write,
		// and finds nothing wrong if that is still there.
		due := !k.write(ctx, file, entries)
		for rewrite := false; !rewrite; {
			select {
			case <-ctx.Done():
				return nil
			case <-changed:
				rewrite = true
			case <-check.C:
				if k.cfg.hasNoLock() {
					return nil
				}
				rewrite = needsRewrite(due)
			case <-touched:
				rewrite = needsRewrite(false)
			}
		}
	}
}

// write makes entries the block and reports whether that is done; with no entries there is nothing to do.
func (k *Keeper) write(ctx context.Context, file *File, entries []Entry) bool {
	entries, errs := filterValid(entries)
	if errs != nil {
		defer k.recordError("entries left out of the hosts block", errs)
	}
	if len(entries) == 0 {
		k.setState("no endpoint known yet")
		return true
	}
	result, err := file.Write(ctx, entries)
	k.mu.Lock()
	if err == nil {
		k.status.State = "ok"
	}
	if result.Changed {
		k.status.Written++
	}
	if result.Foreign.Any() && result.Changed {
		k.status.Repairs++
	}
	k.mu.Unlock()
	if err != nil && ctx.Err() == nil {
		k.recordError("write hosts block", err)
	}
	return err == nil
}

func (k *Keeper) recordError(operation string, err error) {
	if k.setState(fmt.Sprintf("%s: %v", operation, err)) {
		k.cfg.Logger.Error(operation, slog.String("file", k.cfg.Path), slog.Any("err", err))
	}
}

// setState sets the status and reports whether it is a new one.
func (k *Keeper) setState(state string) (changed bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	changed = k.status.State != state
	k.status.State = state
	return changed
}

// Status returns whether the hosts block is up to date, or why not, and how often it was written and repaired.
func (k *Keeper) Status() KeeperStatus {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.status
}
