package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// Gate is a condition that must hold. It is checked repeatedly until it passes or
// times out, and then has its last verdict.
type Gate struct {
	Name string
	// Within is how long it may take to pass. 0 checks once.
	Within time.Duration
	// Every is the interval between checks. Default one second.
	Every time.Duration
	// NeedsAPI means that it cannot pass while the API is down. A rollback that has yet to bring the API back leaves it out.
	NeedsAPI bool
	// Check checks once. It changes nothing. The reason is evidence.
	Check func(ctx context.Context) (verdict journal.Verdict, reason string)
	// CheckAt, if set in one of [Config.Gates], takes the place of Check in a run. Such a gate is also checked before the pods of each node
	// move, and may then prepare that node; see [NodeGates]. It is called for several nodes at once.
	CheckAt func(ctx context.Context, m Moment) (verdict journal.Verdict, reason string)
}

// Besides the journal's verdicts, [Gate.Check] can return these, which also say whether checking again can help.
const (
	// FailedForGood is a failure that ends the wait.
	FailedForGood  journal.Verdict = "failed for good"
	unknownForGood journal.Verdict = "unknown for good"
	unanswered     journal.Verdict = "unanswered"
)

// Undecided returns the result of a [Gate.Check] that an error has kept from deciding. A permanent error ends the wait. A call that got no
// answer is repeated, even if the gate is otherwise checked once.
func Undecided(err error) (_ journal.Verdict, reason string) {
	reason = humanize.Line(err.Error())

	switch {
	case retry.IsPermanent(err):
		return unknownForGood, reason
	case retry.IsUnanswered(err):
		return unanswered, reason
	}
	return journal.Unknown, reason
}

// checkOnce returns one of the journal's verdicts, and for how long after the first check the gate is worth checking.
func (g Gate) checkOnce(ctx context.Context) (verdict journal.Verdict, reason string, within time.Duration) {
	verdict, reason = g.Check(ctx)

	switch verdict {
	case FailedForGood:
		return journal.Fail, reason, 0
	case unknownForGood:
		return journal.Unknown, reason, 0
	case unanswered:
		return journal.Unknown, reason, cmp.Or(g.Within, retry.Patience)
	}
	return verdict, reason, g.Within
}

// Await checks until the gate passes or times out. An unknown verdict after a
// failure does not replace it: the gate still fails, with both reasons. A check that
// the timeout cut short does not replace the reason why an earlier one was unknown.
func (g Gate) Await(ctx context.Context) journal.GateResult {
	began := time.Now()
	every := cmp.Or(g.Every, time.Second)
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(g.Within, retry.Patience))
	defer cancel()

	failure := "" // reason of the last definite failure
	var answer journal.GateResult
	for {
		verdict, reason, within := g.checkOnce(ctx)
		wasCutShort := verdict == journal.Unknown && ctx.Err() != nil
		switch {
		case verdict == journal.Fail:
			failure = reason
		case verdict == journal.Unknown && failure != "":
			verdict, reason = journal.Fail, fmt.Sprintf("%s; the last attempt could not be evaluated: %s", failure, reason)
		case wasCutShort && answer.Reason != "":
			reason = answer.Reason
		}

		answer = journal.GateResult{Name: g.Name, Verdict: verdict, Reason: reason, Took: time.Since(began)}
		if verdict == journal.Pass {
			return answer
		}

		if time.Since(began)+every > within || !sleep(ctx, every) {
			if within > 0 {
				answer.Reason = fmt.Sprintf("%s (after %s)", reason, humanize.Duration(time.Since(began).Round(time.Second)))
			}
			return answer
		}
	}
}
