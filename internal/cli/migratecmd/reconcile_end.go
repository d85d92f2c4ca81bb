package migratecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func (o *reconcileOptions) reportNothingToDo(s console.Streams) error {
	r := reconcile.Result{Ended: runstate.EndedNothing, Why: "all steps of the plan are done"}
	if o.output == "json" {
		return console.WriteJSON(s.Out, r)
	}
	return o.reportEnd(s, r, reconcile.Config{})
}

// withAdvice adds to an error of a run what the operator can do about it.
func (o *reconcileOptions) withAdvice(err error) error {
	var refused *reconcile.RefusedError
	var lacks *reconcile.MissingError
	switch {
	case errors.As(err, &lacks):
		return console.UsageError{Err: err}
	case errors.As(err, new(*runner.ChangedError)):
		return console.Refusal{Err: err}
	case errors.As(err, &refused) && len(refused.Changed) > 0:
		return fmt.Errorf("%w\n  %s", err, strings.Join(refused.Changed, "\n  "))
	}

	return o.adviseOnLock(err)
}

// reportEnd prints how a run ended, and returns the error that its exit code comes from.
func (o *reconcileOptions) reportEnd(s console.Streams, r reconcile.Result, cfg reconcile.Config) error {
	w := s.Out
	if o.output == "json" {
		w = io.Discard
	}

	switch r.Ended {
	case runstate.EndedNothing:
		fmt.Fprintf(w, "nothing to do: %s\n", r.Why)
	case runstate.EndedDone:
		fmt.Fprintf(w, "Done. %s is in DNS mode %s, after %s.\n", o.Name, cfg.Plan.Problem.DescribeTarget(), humanize.Count(len(cfg.Plan.Steps), "step"))
		printWorkloads(w, r.Workloads)
		if cfg.Plan.KeepsControlPlane() {
			fmt.Fprintf(w, "The control plane was not replaced: it is as kOps %s configured it, and still uses gossip.\n", cmp.Or(cfg.Plan.KopsVersion(), "last"))
			fmt.Fprintf(w, "To migrate to None: %s\n", o.Shell().Muster("migrate"))
		}
		fmt.Fprintf(w, "To save the report: %s\n", o.saveReportCommand())
	case runstate.EndedRolledBack:
		fmt.Fprintf(w, "Rolled back. %s is in %s.\n", o.Name, reconcile.DescribeTarget(cfg.To))
		printWorkloads(w, r.Workloads)
		for _, what := range cfg.Plan.LeftBehind(cfg.To) {
			fmt.Fprintf(w, "Not removed, if the run created it: %s\n", what)
		}
	case runstate.EndedAborted:
		fmt.Fprintf(w, "Aborted. %s has no temporary changes left.\n", o.Name)
		printOutages(w, r.Workloads)
		printUnlessEmpty(w, runstate.DescribeExtraAfterAbort(r.ExtraInstances))
		if r.Reached > 0 {
			var rows runstate.Rows
			rows = append(rows, o.commands().PreviewRollback())
			rows.AddCommands("plan again", o.commands().Replan(cfg.Plan.Problem))
			fmt.Fprintf(w, "The run's other changes, up to step %d, were not undone.\n%s\n", r.Reached, rows)

			if done := cfg.Plan.Steps[:min(r.Reached, len(cfg.Plan.Steps))]; cfg.Plan.Problem.Cloud == cluster.AWS && slices.ContainsFunc(plan.IDs(done), plan.StepID.Exposes) {
				fmt.Fprint(w, "Until you have rolled back or migrated, run no update with a kOps before 1.36.\n"+
					"It would turn cross-zone load balancing off, and the API's name could then lead\n"+
					"to a zone without an API server.\n")
			}
		}
	case runstate.EndedWaiting, runstate.EndedPaused:
		return o.waitError(r, cfg)
	default:
		return o.stopError(w, r, cfg)
	}

	return nil
}
