package reconcile

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// A Census compares a cluster's workloads with what they were before a run. It changes nothing in the cluster.
type Census interface {
	// Take counts the workloads' ready pods, and stores the result in place of an earlier one.
	Take(ctx context.Context) error
	// Compare returns how many workloads were counted, and those that have fewer ready pods now. It fails with [ErrNoCensus] if none was
	// taken.
	Compare(ctx context.Context) (total int, short []roll.Failure, _ error)
}

// ErrNoCensus reports that the workloads were not counted before the run.
var ErrNoCensus = errors.New("they were not counted when it began")

// countWorkloads takes the census, unless the run has changed something. The run goes on without it.
func (d *driver) countWorkloads(ctx context.Context) {
	if d.Census == nil || d.pos.Pass.Direction != journal.Forward || d.pos.Reached > 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	if err := d.Census.Take(ctx); err != nil {
		d.Progress.Note("not checked: the workloads could not be counted, so they will not be compared later: " + humanize.Line(err.Error()))
	}
}

// compareWorkloads journals how the workloads compare with the census. step is the key of the step that waits for approval, and empty at
// the end of a pass.
func (d *driver) compareWorkloads(ctx context.Context, step string) error {
	if d.Census == nil || d.pos.Pass.Direction == journal.Abort {
		return nil
	}

	reading, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	total, short, err := d.Census.Compare(recorder{d, runstate.Origin{Step: step}}.attach(reading))
	if errors.Is(err, ErrNoCensus) {
		return nil
	}

	c := journal.Comparison{At: time.Now().UTC().Truncate(time.Second), Total: total, AsBefore: total - len(short)}
	if err != nil {
		c.NotChecked = humanize.Line(err.Error())
	}
	for _, f := range short {
		c.Short = append(c.Short, journal.Workload{Name: f.Subject, Reason: f.Reason})
	}
	return d.appendEntry(journal.Entry{Kind: journal.Note, Step: step, Result: runstate.ResultWorkloads}, c)
}

// GiveUp journals and reports that the run goes on without a workload, unless it has done so before.
func (s *supervisor) GiveUp(workload, why string) error {
	if s.givenUp == nil {
		s.givenUp = map[string]bool{}
		for _, w := range runstate.WorkloadsOf(s.d.journal.Entries()).GivenUp {
			s.givenUp[w.Name] = true
		}
	}
	if s.givenUp[workload] {
		return nil
	}

	s.givenUp[workload] = true
	s.d.Progress.Note("going on without " + workload + ": " + why)
	e := journal.Entry{Kind: journal.Note, Step: journal.StepKey(s.step), Result: runstate.ResultGivenUp}
	return s.d.appendEntry(e, journal.Workload{Name: workload, Reason: why})
}

// RecordStoppingPods journals why some working pods may be stopped, by NAMESPACE/NAME. ctx is as for [RecordState].
func RecordStoppingPods(ctx context.Context, reasons map[string]string) error {
	r, isOfARun := ctx.Value(recorderKey{}).(recorder)
	if !isOfARun {
		return nil
	}

	note := journal.StoppingPods{What: "stopping " + humanize.Count(len(reasons), "pod"), Reasons: reasons}
	return r.d.appendEntry(journal.Entry{Kind: journal.Note, Step: r.Step, Action: r.Action, Result: runstate.ResultStoppingPods}, note)
}

func (s *supervisor) LeaveWorkloads(left []roll.Absence) { s.left = left }

// missingWorkloads has one row for all workloads that one answer covers, such as the runners of a set.
func missingWorkloads(absences []roll.Absence) (all []journal.Workload) {
	withAnswer := map[string]int{}
	for _, a := range absences {
		withAnswer[a.IgnorePod]++
	}

	for _, a := range absences {
		n, isFirst := withAnswer[a.IgnorePod]
		if !isFirst {
			continue
		}
		delete(withAnswer, a.IgnorePod)

		reason := redact.Text(a.Why)
		if n > 1 {
			reason += "; the same holds for " + humanize.Count(n-1, "other workload") + " of its kind"
		}
		all = append(all, journal.Workload{
			Name: a.Subject, Pods: &journal.Pods{Ready: a.Ready, Wanted: a.Wanted}, Reason: reason,
			Advice: a.Advice, Command: a.Command, IgnorePods: append([]string{a.IgnorePod}, a.IgnoreUsers...),
		})
	}

	return all
}
