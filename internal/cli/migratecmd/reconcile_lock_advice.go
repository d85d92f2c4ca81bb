package migratecmd

import (
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

// unlockAdvice says what to do about a lock that a process has left behind.
func (f *runFlags) unlockAdvice() string {
	return "the process that has the lock no longer runs on this machine; unlock with: " + f.commands().Unlock().String()
}

// adviseOnLock says what to do if an error is that another process has the lock. It returns any other error as it is.
func (f *runFlags) adviseOnLock(err error) error {
	locked, isLocked := errors.AsType[*lock.HeldError](err)
	switch {
	case !isLocked:
		return err
	case locked.State.OwnerGone():
		return fmt.Errorf("%s is %w; %s", f.Name, err, f.unlockAdvice())
	}

	return fmt.Errorf("%s is %w; if that process no longer runs, wait for the lock to expire, or remove it: %s", f.Name, err, f.commands().Unlock())
}
