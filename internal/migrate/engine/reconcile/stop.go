package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// stop ends a pass early although the run itself has no error: a gate did not pass, or the run waits for the operator.
// It is passed up as an error, and [Run] returns it as a Result.
type stop Result

func (s stop) Error() string { return s.Ended + ": " + s.Why }

// abortRequested is the result of a pass that ends so that an abort can begin.
const abortRequested = "abort asked for"

// stopf returns the error that ends a run as stopped, with a formatted reason from which secrets are removed.
func stopf(cause runstate.Cause, format string, args ...any) stop {
	return stop{Ended: runstate.EndedStopped, Why: redact.Text(fmt.Sprintf(format, args...)), Stop: runstate.Stop{Cause: cause}}
}

// stopChanged stops a run because some facts differ from what it expects.
func stopChanged(why string, facts []string) error {
	s := stopf(runstate.CauseChanged, "%s", why)
	s.Changed = facts
	return s
}

// causeOf returns the cause of the stop after an action or a read has failed. Without an error, it is a check that has not passed.
func causeOf(err error) runstate.Cause {
	switch {
	case err == nil:
		return runstate.CauseCheck
	case retry.IsDenied(err):
		return runstate.CauseDenied
	}

	return runstate.CauseError
}

// stopUnknown stops a run that cannot observe the cluster, since an unknown state does not count as a pass.
func stopUnknown(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return stopf(causeOf(err), "%v", err)
}

// resultOf converts a [stop] into a Result, and returns any other error unchanged.
func resultOf(err error) (Result, error) {
	if s, ok := errors.AsType[stop](err); ok {
		return Result(s), nil
	}
	return Result{}, err
}

// joinErrors is [errors.Join] for two errors, without its line break. A state store that has failed once has nothing to add.
func joinErrors(first, second error) error {
	_, storeFailed := errors.AsType[*store.Error](first)
	_, again := errors.AsType[*store.Error](second)

	isOneError := first == nil || second == nil
	isRepetition := storeFailed && again
	if isOneError || isRepetition {
		return cmp.Or(first, second)
	}
	return fmt.Errorf("%w; %w", first, second)
}
