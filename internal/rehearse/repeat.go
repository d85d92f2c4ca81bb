package rehearse

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

// MaxAttempts bounds how often a rehearsal is run on a machine that keeps stalling.
const MaxAttempts = 3

// Run rehearses one cluster. An error means that the rehearsal itself failed: bad input ([lab.UsageError]), an interrupt,
// or a lab that did not come up. A rehearsal that a gate stopped or that broke a rule is evidence with the verdict fail,
// and no error.
//
// An attempt that is inconclusive because this machine stalled is repeated on a new lab. Its files are kept beside
// cfg.Dir, with the suffix ".attempt-N". The evidence is that of the last attempt.
func Run(ctx context.Context, cfg Config) (evidence.Rehearsal, error) {
	return retryIfInconclusive(ctx, cfg, runAttempt)
}

func retryIfInconclusive(ctx context.Context, cfg Config, attempt func(context.Context, Config) (evidence.Rehearsal, error)) (evidence.Rehearsal, error) {
	var discarded []string
	for n := 1; ; n++ {
		e, err := attempt(ctx, cfg)
		if stalled, ok := errors.AsType[*stall.Error](err); ok && ctx.Err() == nil && !errors.As(err, new(*lab.UsageError)) {
			if !slices.ContainsFunc(e.Rules, evidence.Rule.Broken) {
				what, _, _ := strings.Cut(stalled.Err.Error(), "\n") // the ends of logs follow
				e.Verdict, e.Inconclusive = journal.Fail, stalled.Stalled+", which explains this error: "+what
			}
			err = nil
		}
		e.Discarded = discarded
		if err != nil || e.Inconclusive == "" || n == MaxAttempts {
			return e, err
		}
		discarded = append(discarded, e.Inconclusive)
		if err := os.Rename(cfg.Dir, fmt.Sprintf("%s.attempt-%d", cfg.Dir, n)); err != nil {
			return e, fmt.Errorf("keep the files of attempt %d: %w", n, err)
		}
		cfg.Progress.Repeating(n+1, e.Inconclusive)
	}
}

// longestRequest is the longest deadline of a request to the lab. An error whose beginning is not known is judged by the
// stalls of that much time before it.
const longestRequest = 30 * time.Second

// annotateStalls wraps err, which has just occurred, in a [*stall.Error] if stalls of this machine explain it.
func annotateStalls(l *lab.Lab, err error) error {
	now := time.Now()
	return l.Stalls().Annotate(err, now.Add(-longestRequest), now)
}

// A failure is what stopped a run, and the time that it had to succeed.
type failure struct {
	began, ended time.Time
	gate         *journal.GateResult // nil if the failure was an error
}

// isExplainedBy reports whether periods in which this machine did not run the lab may have caused the failure.
func (f failure) isExplainedBy(stalls stall.History) bool {
	if f.gate != nil {
		return stalls.ExplainsTimeout(f.began, f.ended)
	}
	return stalls.ExplainsError(f.began, f.ended)
}

// setVerdict sets the verdict from the rules. A broken rule fails the rehearsal whatever else is unknown.
func (r *rehearsal) setVerdict() {
	e := &r.evidence
	if slices.ContainsFunc(e.Rules, evidence.Rule.Broken) {
		return
	}
	var unknown []string
	for _, rule := range e.Rules {
		if rule.Unknown {
			unknown = append(unknown, rule.ShortName())
		}
	}
	if len(unknown) == 0 {
		e.Verdict = journal.Pass
		return
	}
	e.Inconclusive = fmt.Sprintf("%s, so these rules could not be evaluated: %s", e.Stalls.Describe(r.began, r.ended), strings.Join(unknown, ", "))
}
