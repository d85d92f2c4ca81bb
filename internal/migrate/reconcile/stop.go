package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/migrate/redact"
)

// stop ends a leg early although nothing is wrong with the run itself: a gate did not
// pass, or it is a person's turn. It travels as an error, and [Run] returns it as a Result.
type stop Result

func (s stop) Error() string { return s.Ended + ": " + s.Why }

// abortRequested is how a leg ends for an abort, which is the next leg.
const abortRequested = "abort asked for"

func stopf(format string, args ...any) error {
	return stop{Ended: EndedStopped, Why: redact.Text(fmt.Sprintf(format, args...))}
}

// stopBlind ends a run that cannot observe the cluster: unknown is not pass.
func stopBlind(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return stopf("%v", err)
}

// resultOf tells a stop from any other error.
func resultOf(err error) (Result, error) {
	if s, ok := errors.AsType[stop](err); ok {
		return Result(s), nil
	}
	return Result{}, err
}

// inOneLine is [errors.Join] for two errors, without its line break.
func inOneLine(first, second error) error {
	if first == nil || second == nil {
		return cmp.Or(first, second)
	}
	return fmt.Errorf("%w; %w", first, second)
}
