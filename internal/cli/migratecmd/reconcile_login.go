package migratecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

const (
	// loginTimeout bounds the wait for a login. Whoever logs in the next morning does not expect that to continue a migration.
	loginTimeout = time.Hour
	// loginInterval is the pause between two attempts to get credentials.
	loginInterval = 3 * time.Second
)

// runAcrossLogins is [reconcileOptions.runLive] for a run that may outlast the AWS login. Such a run stops, as it does after any other
// error, so that no deadline runs and no program works without the lock. In a terminal, it is resumed once the operator has logged in.
func (o *reconcileOptions) runAcrossLogins(ctx context.Context, s console.Streams, r openRun, consent runner.Consent) (reconcile.Result, error) {
	if err := awaitLoginIfEnded(ctx, s, r.Config().Wait); err != nil { // the last question may have been open for hours
		return reconcile.Result{}, err
	}

	result, err := o.runLive(ctx, s, r, consent)
	for {
		missing := r.MissingLogin(ctx, result, err)
		if missing == nil {
			return result, err
		}

		result, err = stopForLogin(result, err, missing, r.Config().Plan.Problem.Via)
		waits := question.CanAsk(s) && r.Config().Wait && missing.CanLogIn
		if !waits {
			return result, err
		}

		if unanswered := awaitLogin(ctx, s, missing, describeWhileWaiting(result)); unanswered != nil {
			if ctx.Err() != nil && result.Stop.Cause != "" {
				fmt.Fprintln(s.Err, o.describeInterrupt(result, r.Config()))
				return reconcile.Result{}, unanswered
			}
			return result, err
		}
		result, err = o.continueRun(ctx, s, r, &consent, result)
	}
}

// stopForLogin makes the missing login the only reason of a stop. It replaces the errors of the action, of the cleanup, of the journal
// and of the lock, which all follow from it.
func stopForLogin(r reconcile.Result, err error, missing *awslogin.Error, via plan.Executor) (reconcile.Result, error) {
	if r.Stop.Cause == "" { // the run has not begun, or has nothing in progress
		return r, err
	}

	r.Ended, r.Why, r.Stop.Cause = runstate.EndedStopped, missing.Error(), runstate.CauseDenied
	r.Stop.First = "Get new credentials first. " + r.Stop.First
	if r.Stop.Cluster == runstate.Stable {
		r.Stop.First = "Get new credentials, and continue."
	}
	if errors.Is(err, lock.ErrLost) && via == plan.Terraform {
		r.Stop.Details = append(r.Stop.Details, "If Terraform was running when the lock expired, Muster has killed it, and its state may still be locked.")
	}

	return r, &reconcile.UnfinishedError{Err: missing}
}

// describeWhileWaiting says how a run leaves the cluster while it waits for a login; empty if it has nothing in progress.
func describeWhileWaiting(r reconcile.Result) string {
	if r.Stop.Cause == "" {
		return ""
	}
	return joinParagraphs(describeSuccessors(r.Outage), "The run has stopped"+describeStep(r)+".\n"+r.Stop.String())
}

// continueRun resumes a run that has stopped for a login, and updates the consent for the next time.
func (o *reconcileOptions) continueRun(ctx context.Context, s console.Streams, r openRun, consent *runner.Consent, stopped reconcile.Result) (result reconcile.Result, err error) {
	checks := checkReporter{o.reporter(s), s.BeginWait("Checking the cluster")}
	*consent, err = r.Reopen(ctx, *consent, stopped.Lock, checks)
	checks.wait.End()
	if err == nil {
		result, err = o.runLive(ctx, s, r, *consent)
	}

	switch {
	case err == nil || stopped.Ended == "":
		return result, err
	case errors.Is(err, lock.ErrTaken):
		err = fmt.Errorf("%w, so this command does not continue the run; see where it is now: %s", lock.ErrTaken, o.commands().Status())
	case result.Ended == "" && result.Lock.Token == 0: // the run is still as it has stopped
		result = stopped
		result.Why = err.Error()
	}
	return result, &reconcile.UnfinishedError{Err: err} // the other exit codes promise that nothing was changed
}

// awaitLoginIfEnded waits for a new AWS login if the command's has ended, and if mayWait and a terminal allow that. Any other lack of
// credentials is left to the next call that needs them.
func awaitLoginIfEnded(ctx context.Context, s console.Streams, mayWait bool) error {
	if !mayWait || !question.CanAsk(s) {
		return nil
	}

	missing, ok := errors.AsType[*awslogin.Error](awslogin.FromContext(ctx).Check(ctx))
	if !ok || !missing.CanLogIn {
		return nil
	}
	return awaitLogin(ctx, s, missing, "")
}

// awaitLogin tells the operator to log in, below the state of the cluster if there is one. It returns once there are credentials again.
func awaitLogin(ctx context.Context, s console.Streams, missing *awslogin.Error, state string) error {
	how := "If necessary, " + missing.Next + "."
	if !missing.Command.IsZero() {
		how = "Log in again, in another terminal:\n  " + missing.Command.String()
	}
	waiting := fmt.Sprintf("Muster waits for up to %s, changes nothing meanwhile, and then goes on.\nCtrl-C ends the wait.", humanize.Duration(loginTimeout))
	fmt.Fprintf(s.Err, "\n%s\n", joinParagraphs(state, "The AWS login has ended: "+missing.What+".\n"+how, waiting))

	deadline := time.Now().Add(loginTimeout).Round(0) // by the wall clock, which also runs while the machine sleeps
	attempts, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	for awaitNextAttempt(attempts, s, missing) && time.Now().Before(deadline) {
		if awslogin.FromContext(ctx).Check(attempts) == nil {
			fmt.Fprint(s.Err, "Logged in again.\n\n")
			return nil
		}
	}
	return cmp.Or(ctx.Err(), error(missing))
}

// awaitNextAttempt reports whether to try to get credentials again. A credential_process runs only when the operator says so, since it
// may ask for an MFA code or open a browser each time.
func awaitNextAttempt(ctx context.Context, s console.Streams, missing *awslogin.Error) bool {
	if missing.Command.IsZero() {
		_, ended, _ := question.Line(ctx, s, "Press Enter to run the credential_process again.") // an error ends the input
		return !ended
	}

	select {
	case <-ctx.Done():
		return false
	case <-time.After(loginInterval):
		return true
	}
}
