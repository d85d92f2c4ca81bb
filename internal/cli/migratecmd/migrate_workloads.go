package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// asksAboutWorkloads reports whether a run has stopped for workloads, and its operator can say how it goes on.
func (o *reconcileOptions) asksAboutWorkloads(s console.Streams, r reconcile.Result, err error) bool {
	stoppedForWorkloads := r.Stop.Cause == runstate.CauseWorkload && len(r.Stop.Workloads) > 0
	asks := question.CanAsk(s) && !o.yes

	return err == nil && stoppedForWorkloads && asks
}

// askAndMigrateOn asks about the workloads that have stopped a migration, and continues it.
func (m *migration) askAndMigrateOn(ctx context.Context, stopped reconcile.Result, cfg reconcile.Config) error {
	shown, err := m.askAboutWorkloads(ctx, m.s, stopped, cfg)
	if err != nil {
		return err
	}

	r, err := m.open(runner.Request{History: shown, Direction: journal.Forward})
	if err != nil {
		return asUnfinished(err)
	}
	defer r.Close()

	return asUnfinished(m.proceed(ctx, r, r.Consent()))
}

// askAboutWorkloads asks, for each workload that has stopped a run, whether the run goes on with it or without it, and sets the flags
// accordingly. It returns the run's history as the operator has seen it, or the error of a stop if that is an answer.
func (o *reconcileOptions) askAboutWorkloads(ctx context.Context, s console.Streams, stopped reconcile.Result, cfg reconcile.Config) (runner.History, error) {
	at, err := o.readRunState(ctx, s) // as it is shown, whatever happens while the question is open
	if err != nil {
		return runner.History{}, asUnfinished(err)
	}

	o.printWorkloadQuestion(besideQuestion(s), s.Width(), stopped, cfg)

	var ignored []journal.Workload
	for n, workload := range stopped.Stop.Workloads {
		if all := len(stopped.Stop.Workloads); all > 1 {
			fmt.Fprintf(besideQuestion(s), "%d of %d: %s\n", n+1, all, nameWithPods(workload))
		}

		answer, err := question.Choose(ctx, s, "How shall the run go on?", question.Retry, question.Ignore, question.Stop)
		switch {
		case err != nil:
			fmt.Fprintln(s.Err, o.describeStop(stopped, cfg.Direction))
			return runner.History{}, err
		case answer == question.Stop:
			what := directionPrefix(cfg.Direction) + "stopped" + describeStep(stopped)
			return runner.History{}, errors.New(joinParagraphs(what, o.describeStop(stopped, cfg.Direction, o.commands().Status())))
		case answer == question.Ignore:
			ignored = append(ignored, workload)
		}
	}

	if len(ignored) > 0 {
		err = o.flags.choose(runstate.IgnorePodFlag, stopped.Stop.PatternsWithout(ignored...)...)
	}
	if err != nil {
		return runner.History{}, asUnfinished(err)
	}

	return at.history, nil
}

func nameWithPods(w journal.Workload) string {
	if w.Pods == nil {
		return console.Cell(w.Name)
	}

	return fmt.Sprintf("%s (ready pods: %s)", console.Cell(w.Name), runstate.DescribePods(w))
}

func (o *reconcileOptions) printWorkloadQuestion(w io.Writer, width int, stopped reconcile.Result, cfg reconcile.Config) {
	stop := stopped.Stop
	cause := humanize.Capitalize(describeCause(w, stopped, cfg))
	table := runstate.WorkloadTable{Workloads: stop.Workloads, Kubectl: o.verifiedShell()}

	var state []string
	if stop.Urgent {
		state = append(state, stop.DescribeUrgency())
	}
	if stop.Urgent && stop.Cluster != runstate.WorkloadDown { // no answer is the first thing to do
		state = append(state, stop.First)
	}
	state = append(state, stop.Left...)
	fmt.Fprintf(w, "\n%s\n\n", joinParagraphs(cause, table.String(), strings.Join(state, "\n")))

	which, end := stop.Workloads[0].Name, "End this command."
	if len(stop.Workloads) > 1 {
		fmt.Fprintln(w, "Each workload gets its own answer. The run goes on after the last.")
		which, end = "this workload", "End this command now, and discard your other answers."
	}

	loss, later := "A rollback does not bring back what only the old nodes have.", "You can continue or roll back later."
	if cfg.Direction == journal.Back {
		loss, later = "Muster terminates its nodes, even if it runs on no other.", "You can continue the rollback later."
	}

	console.FoldRowsTo(w, [][]string{
		{question.Retry, "Try again, after you have fixed the cause."},
		{question.Ignore, "Go on without " + which + ". " + loss},
		{question.Stop, end + " " + later},
	}, width)
	fmt.Fprintln(w)
}

// printWorkloads prints, for a last screen, how the workloads compare with those before the run, which the run has gone on without, and
// which were down.
func printWorkloads(w io.Writer, workloads runstate.Workloads) {
	for _, line := range workloads.Lines() {
		fmt.Fprintln(w, line)
	}
	printOutages(w, workloads)
}

// printOutages prints the workloads that were down for longest, or that none was. It prints nothing if that was not measured.
func printOutages(w io.Writer, workloads runstate.Workloads) {
	const most = 3
	for _, line := range workloads.Outages.Lines(most) {
		fmt.Fprintln(w, line)
	}
}
