package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// warnIfLoginEnds warns if the AWS login is known to end within the time that the run has left.
func (r *Runner) warnIfLoginEnds(ctx context.Context, left time.Duration) {
	if warning := describeEndOfLogin(ctx, "the remaining steps", left); warning != "" {
		r.reporter.Warn(warning)
	}
}

// describeEndOfLogin returns a warning if the AWS login is known to end before some steps do, and otherwise "".
func describeEndOfLogin(ctx context.Context, steps string, take time.Duration) string {
	ends, advice := awslogin.FromContext(ctx).End()
	if !expiresWithin(ends, take) {
		return ""
	}
	return fmt.Sprintf("the AWS login ends in %s, and %s take about %s; %s", formatWholeMinutes(time.Until(ends)), steps, formatWholeMinutes(take), advice)
}

// watchLogin tells the operator that the AWS login has ended while there is time to log in without a stop.
func watchLogin(ctx context.Context, progress reconcile.Progress) *awslogin.Watch {
	return awslogin.FromContext(ctx).Watch(func(err *awslogin.Error, usableUntil time.Time) {
		if progress != nil {
			progress.Note(fmt.Sprintf("warning: the AWS credentials expire at %s, and cannot be renewed: %v", usableUntil.UTC().Format("15:04 UTC"), err))
		}
	})
}

// MissingLogin returns the lack of AWS credentials that has ended [Runner.Run] with a result and an error; nil if something else has.
//
// The run's own message must blame credentials, so that a failed check is not passed over because the login has ended too. That message may
// be from kOps, Terraform or a kubeconfig's plugin, which need the login itself while this process still has credentials.
func (r *Runner) MissingLogin(ctx context.Context, result reconcile.Result, err error) *awslogin.Error {
	isBlamed := err != nil && awslogin.IsBlamedBy(err.Error()) || result.Ended == runstate.EndedStopped && awslogin.IsBlamedBy(result.Why)
	if !isBlamed || ctx.Err() != nil {
		return nil
	}

	if r.lapse != nil { // a check would run a credential_process that has just failed
		return r.lapse
	}
	if missing, _ := errors.AsType[*awslogin.Error](awslogin.FromContext(ctx).Check(ctx)); missing.IsRefusal() {
		return missing
	}
	return nil
}

// Reopen prepares the runner to continue a run that has ended for lack of a login, as the same command would. held is that run's
// [reconcile.Result.Lock]. It makes the checks again, and changes nothing. It returns the consent that [Runner.Run] needs now.
//
// That consent is still the operator's only if nobody else has worked on the run. The next Run proves that when it takes the lock, since
// every entry of a journal is written under it, and fails with [lock.ErrTaken] otherwise.
func (r *Runner) Reopen(ctx context.Context, given Consent, held lock.State, reporter Reporter) (Consent, error) {
	if held.Token == 0 { // this attempt has not even had the lock
		return given, nil
	}

	request := r.request
	history, err := ReadHistory(ctx, request.Store, r.config.Plan)
	if err != nil {
		return given, err
	}

	// If the run has not begun, its checks under the lock are still to come. Otherwise the draft and the answers are stored by now.
	if history.Position != request.History.Position {
		request.History, request.Store, request.Verdict = history, draft.Base(request.Store), nil
		next, err := Open(ctx, request, r.backends, reporter)
		if err != nil {
			return given, err
		}

		r.Close()
		*r = *next
		given = r.Consent()
	}

	r.config.Continues = held
	return given, nil
}
