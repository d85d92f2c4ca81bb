package migratecmd

import (
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// A refusal is one reason for which the same command with --yes, and with the same credentials, would not start.
type refusal struct {
	Cause  refusalCause `json:"cause"`
	Reason string       `json:"reason"`
}

type refusalCause string

const (
	// causeBlocked is something that has to be fixed in the cluster, on this machine or in the command.
	causeBlocked refusalCause = "blocked"
	// causeDenied is a permission that the dry run's credentials lack, and that others may have.
	causeDenied refusalCause = "denied"
	// causeUnknown is a check that could not be made.
	causeUnknown refusalCause = "unknown"
)

// refusals returns all that would keep the run from starting. It is not nil.
func (d dryRun) refusals() []refusal {
	all := []refusal{}
	add := func(cause refusalCause, reasons ...string) {
		for _, reason := range reasons {
			if reason != "" {
				all = append(all, refusal{cause, reason})
			}
		}
	}

	if d.Over != "" {
		return all
	}

	add(causeBlocked, d.Refusals...)

	for _, what := range d.Missing {
		if slices.Contains(d.Unknown, what) {
			add(causeUnknown, what)
		} else {
			add(causeBlocked, what)
		}
	}

	add(causeDenied, d.Denied)
	for _, what := range d.Upgrade.Denied {
		add(causeDenied, "could not check "+what)
	}

	for _, what := range d.Changed {
		add(causeBlocked, "something else has changed the cluster: "+what)
	}

	for _, c := range d.Checks {
		if c.Verdict == journal.Fail {
			add(causeBlocked, "a check has failed: "+c.Name)
		} else if c.Verdict != journal.Pass {
			add(causeUnknown, "a check could not be evaluated: "+c.Name)
		}
	}

	if len(d.Steps) > 0 {
		add(causeUnknown, d.Steps[0].Unknown)
	}
	if d.Control.Paused != nil && d.Control.Abort == nil {
		add(causeBlocked, "the run is paused")
	}

	return all
}

// writeFailedDryRun prints the JSON of a dry run that one of the runner's checks has ended. Its steps are unknown.
func writeFailedDryRun(s console.Streams, q runner.Request, failure *runner.CheckError) error {
	out := dryRunJSON{Refusals: []refusal{{causeOf(failure), failure.Error()}}}
	out.Preview = reconcile.Preview{Cluster: q.History.Plan.Problem.Cluster, Run: runstate.RunID(q.History.Plan), Direction: q.Direction, Steps: []reconcile.PreviewStep{}}
	return console.WriteJSON(s.Out, out)
}

func causeOf(err error) refusalCause {
	switch {
	case retry.IsDenied(err):
		return causeDenied
	case runner.IsFinding(err):
		return causeBlocked
	}

	return causeUnknown
}

// reportFailedCheck returns the error with which a run could not be opened, after the JSON of a dry run that asks for that.
func (o *reconcileOptions) reportFailedCheck(s console.Streams, q runner.Request, err error) error {
	failure, isOfCheck := errors.AsType[*runner.CheckError](err)
	if isOfCheck && q.DryRun && o.output == "json" {
		return errors.Join(err, writeFailedDryRun(s, q, failure))
	}
	return err
}
