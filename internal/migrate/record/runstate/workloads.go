package runstate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Workloads is what a journal says about the cluster's applications.
type Workloads struct {
	// Comparison is the latest; nil if there is none.
	Comparison *journal.Comparison `json:"comparison,omitempty"`
	// GivenUp are the workloads that the run has gone on without.
	GivenUp []journal.Workload `json:"givenUp,omitempty"`
	// Outages is nil if they were not measured, as in a run of an earlier release.
	Outages *Outages `json:"outages,omitempty"`
}

// WorkloadsOf returns what a journal says about the cluster's applications.
func WorkloadsOf(entries []journal.Entry) (w Workloads) {
	w.Outages = outagesOf(entries)

	listed := map[string]bool{}
	for _, e := range entries {
		var comparison journal.Comparison
		var workload journal.Workload
		switch {
		case e.Kind != journal.Note:
		case e.Result == ResultWorkloads && e.Decode(&comparison) == nil:
			w.Comparison = &comparison
		case e.Result == ResultGivenUp && e.Decode(&workload) == nil && !listed[workload.Name]:
			listed[workload.Name] = true
			w.GivenUp = append(w.GivenUp, workload)
		}
	}
	return w
}

// Lines returns whole sentences: the comparison, all workloads that lack pods, and all that were given up.
func (w Workloads) Lines() (lines []string) {
	if w.Comparison != nil {
		lines = append(lines, humanize.Capitalize(w.summarize())+".")
	}
	for _, line := range w.describeLosses() {
		lines = append(lines, humanize.Capitalize(line)+".")
	}

	return lines
}

// HasLosses reports whether a workload lacks pods, or was given up.
func (w Workloads) HasLosses() bool { return len(w.describeLosses()) > 0 }

// summarize returns the result of the comparison. That may lack a workload which was given up, such as a Job, so it then does not speak of
// all workloads.
func (w Workloads) summarize() string {
	c := w.Comparison
	if !c.IsKnown() || c.AsBefore < c.Total || c.Total == 0 || len(w.GivenUp) == 0 {
		return c.Summary()
	}

	return fmt.Sprintf("Muster has compared %s, and found no pod missing", humanize.Count(c.Total, "workload"))
}

// describeLosses returns a line for each workload that lacks pods, and for each that was given up. No reason is given twice.
func (w Workloads) describeLosses() (lines []string) {
	reasons := map[string]string{}
	for _, workload := range w.GivenUp {
		reasons[workload.Name] = workload.Reason
	}

	if c := w.Comparison; c.IsKnown() {
		for _, short := range c.Short {
			reason, isGivenUp := reasons[short.Name]
			if !isGivenUp || !strings.HasSuffix(short.Reason, ": "+reason) {
				lines = append(lines, short.Name+" "+short.Reason)
			}
		}
		if more := c.Total - c.AsBefore - len(c.Short); more > 0 {
			lines = append(lines, fmt.Sprintf("the list leaves out %s with fewer pods", humanize.Count(more, "more workload")))
		}
	}

	for _, workload := range w.GivenUp {
		lines = append(lines, fmt.Sprintf("Muster went on without %s: %s", workload.Name, workload.Reason))
	}

	return lines
}

// comparisonAt returns the comparison that was made when the run last came to a step's approval; nil if there is none.
func comparisonAt(entries []journal.Entry, s plan.Planned) *journal.Comparison {
	for _, e := range slices.Backward(entries) {
		var c journal.Comparison
		if e.Kind == journal.Note && e.Result == ResultWorkloads && e.Step == journal.StepKey(s) && e.Decode(&c) == nil {
			return &c
		}
	}
	return nil
}

// workloadChecklist returns what is left for the operator to check about the workloads before an approval.
func workloadChecklist(w Workloads) (lines []string) {
	if !w.Comparison.IsKnown() {
		lines = append(lines, "your workloads are healthy")
	}
	if c := w.Comparison; c != nil && c.NotChecked != "" {
		lines = append(lines, "not checked: workloads: "+c.NotChecked)
	}

	for _, loss := range w.describeLosses() {
		lines = append(lines, "warning: "+loss)
	}

	return lines
}

// stoppedWorkloads returns the workloads with which the last process has ended, the worst first, and when that was. A process that is
// killed names none. For as long as a workload has been down since, those of the process before it stand.
func (r Record) stoppedWorkloads(at Position) ([]journal.Workload, time.Time) {
	_, staysDown := at.States[WorkloadDown]
	for _, e := range slices.Backward(r.Entries) {
		var end journal.EndedDetail
		if e.Kind == journal.Ended && e.Decode(&end) == nil && len(end.Workloads) > 0 {
			return sortWorstFirst(end.Workloads), e.Time
		}

		var note StateNote
		wentDown := e.Result == ResultClusterState && e.Decode(&note) == nil && note.State == WorkloadDown
		if !staysDown || wentDown {
			break
		}
	}

	return nil, time.Time{}
}

// IgnorePodFlag is the flag that names the pods which a run goes on without.
const IgnorePodFlag = "ignore-pod"

// ignoredPatterns returns the values of [IgnorePodFlag] that the run's last process had.
func (r Record) ignoredPatterns() []string {
	var start journal.BegunDetail
	_ = r.lastEntry(func(e journal.Entry) bool { return e.Kind == journal.Begun }).Decode(&start) // Replay has decoded it
	flag, _ := lists.Find(start.Flags, func(f journal.Flag) bool { return f.Name == IgnorePodFlag })

	return flag.Values
}

// PatternsWithout returns the values of [IgnorePodFlag] with which the run goes on without some more workloads. They include those that it
// has already, since a flag that is passed replaces the one that the run remembers.
func (s Stop) PatternsWithout(workloads ...journal.Workload) []string {
	patterns := slices.Clone(s.Ignored)
	for _, w := range workloads {
		patterns = lists.Union(patterns, w.IgnorePods)
	}

	return patterns
}
