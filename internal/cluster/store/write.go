package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/shell"
)

// Write is one object to be written over the version that was read.
type Write struct {
	// Old is the object as read; without a version, it did not exist.
	Old Object
	// Data is its new content.
	Data []byte
}

// PartialWriteError reports that [WriteAll] failed and that some writes could not be rolled back or have an unknown
// outcome. It does not wrap its cause, so that callers cannot mistake it for a failure that changed nothing.
type PartialWriteError struct {
	Err error // why a write failed
	// The URLs of the objects, by outcome.
	Written    []string // holds the new content
	Unknown    []string // may have the new content: neither the write nor the read after it got a response
	Changed    []string // was changed by another writer since, and left alone
	RolledBack []string // holds the old content again
	NotWritten []string // was not changed by this
	// Next is what to do.
	Next string
}

// Error returns all of it on one line.
func (e *PartialWriteError) Error() string {
	var b strings.Builder
	fmt.Fprint(&b, e.Err)
	for _, group := range []struct {
		what string
		of   []string
	}{
		{"written", e.Written}, {"possibly written", e.Unknown}, {"not rolled back, because another writer has changed it", e.Changed},
		{"rolled back", e.RolledBack}, {"not written", e.NotWritten},
	} {
		if len(group.of) > 0 {
			fmt.Fprintf(&b, "; %s: %s", group.what, strings.Join(group.of, ", "))
		}
	}
	return b.String() + "; " + e.Next
}

// WriteAll writes several objects in order, each over the version that was read. If one cannot be written, the earlier
// ones are rolled back unless they have changed since. A write without a response is read back, and counts as
// successful if it took effect. A failed rollback or an unknown outcome is a [*PartialWriteError].
//
// A process that is killed in between leaves whole objects, some old and some new, so put last the object that gives
// the others their meaning.
func WriteAll(ctx context.Context, s Store, writes []Write) error {
	made := make([]Version, 0, len(writes))
	for _, w := range writes {
		v, err := s.Put(ctx, w.Old.Key, w.Data, w.Old.Version)
		if err != nil {
			v, err = recoverFailedWrite(ctx, s, writes, made, err)
		}
		if err != nil {
			return err
		}
		made = append(made, v)
	}
	return nil
}

// undoTimeout bounds the recovery from a failed write, which continues after the caller's context ends.
const undoTimeout = 30 * time.Second

// recoverFailedWrite handles the failure of writes[len(made)]. If that write took effect anyway, it returns its
// version. Otherwise it rolls back and returns the error for WriteAll.
func recoverFailedWrite(ctx context.Context, s Store, writes []Write, made []Version, cause error) (Version, error) {
	after, cancel := context.WithTimeout(context.WithoutCancel(ctx), undoTimeout)
	defer cancel()
	if isRefusal(cause) {
		return "", rollBack(after, s, writes, made, notWritten, cause)
	}
	next, v := readOutcome(after, s, writes[len(made)])
	switch {
	case next == written && ctx.Err() == nil:
		return v, nil
	case next == written:
		made = append(made, v)
	}
	return "", rollBack(after, s, writes, made, next, cause)
}

// isRefusal reports whether an error of Put or Delete means that nothing was changed.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{ErrConflict, ErrDenied, ErrNotFound, ErrNoStore, ErrUnsupported}, func(kind error) bool { return errors.Is(err, kind) })
}

type writeOutcome int

const (
	notWritten writeOutcome = iota
	written
	rolledBack
	changed // by another writer
	unknown
)

// readOutcome reads the object to find out whether a write without a response took effect.
func readOutcome(ctx context.Context, s Store, w Write) (writeOutcome, Version) {
	o, err := s.Get(ctx, w.Old.Key)
	switch {
	case errors.Is(err, ErrNotFound) && w.Old.Version == Absent:
		return notWritten, ""
	case errors.Is(err, ErrNotFound):
		return changed, ""
	case err != nil:
		return unknown, ""
	case w.Old.Version != Absent && bytes.Equal(o.Data, w.Old.Data):
		return notWritten, o.Version
	case bytes.Equal(o.Data, w.Data):
		return written, o.Version
	}
	return changed, o.Version
}

// rollBack reverts the writes in made, newest first, and returns the error for WriteAll. next is the outcome of the
// failed write, unless that write is in made.
func rollBack(ctx context.Context, s Store, writes []Write, made []Version, next writeOutcome, cause error) error {
	outcomes := make([]writeOutcome, len(writes)) // not written
	if next != written {
		outcomes[len(made)] = next
	}
	for i, v := range slices.Backward(made) {
		outcomes[i] = rollBackWrite(ctx, s, writes[i], v)
	}
	e := &PartialWriteError{Err: cause}
	for i, w := range writes {
		at := map[writeOutcome]*[]string{notWritten: &e.NotWritten, written: &e.Written, rolledBack: &e.RolledBack, changed: &e.Changed, unknown: &e.Unknown}[outcomes[i]]
		*at = append(*at, Where(s, w.Old.Key))
	}
	if len(e.Written)+len(e.Unknown)+len(e.Changed) == 0 {
		return cause
	}
	cluster, _, _ := strings.Cut(writes[0].Old.Key, "/")
	e.Next = fmt.Sprintf("review the current state (%s), then run the command again to finish the change", shell.Target{Name: cluster, State: s.URL()}.Muster("export cluster"))
	return e
}

// rollBackWrite undoes w if the object still has version v, which w created, and returns the object's state after.
func rollBackWrite(ctx context.Context, s Store, w Write, v Version) writeOutcome {
	var err error
	if w.Old.Version == Absent {
		err = s.Delete(ctx, w.Old.Key, v)
	} else {
		_, err = s.Put(ctx, w.Old.Key, w.Old.Data, v)
	}
	if err == nil {
		return rolledBack
	}
	is, _ := readOutcome(ctx, s, w)
	if is == notWritten {
		return rolledBack // the answer was lost
	}
	return is
}
