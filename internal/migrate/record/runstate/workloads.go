package runstate

import (
	"fmt"
	"slices"
	"strings"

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
}

// WorkloadsOf returns what a journal says about the cluster's applications.
func WorkloadsOf(entries []journal.Entry) (w Workloads) {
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

// Lines returns whole sentences: the comparison, the workloads that lack pods, and those that were given up. Each list has at most some
// items, or all with 0.
func (w Workloads) Lines(most int) (lines []string) {
	if c := w.Comparison; c != nil {
		lines = append(lines, humanize.Capitalize(c.Summary())+".")
		for _, short := range describeShort(c, most) {
			if !w.repeatsGivenUp(short, most) {
				lines = append(lines, humanize.Capitalize(short)+".")
			}
		}
	}

	for n, workload := range w.GivenUp {
		if n == most && most > 0 {
			return append(lines, fmt.Sprintf("Muster went on without %s more; the report names them.", humanize.Thousands(len(w.GivenUp)-n)))
		}
		lines = append(lines, fmt.Sprintf("Muster went on without %s: %s.", workload.Name, workload.Reason))
	}
	return lines
}

// repeatsGivenUp reports whether a line of [describeShort] gives the same reason as that of one of the first workloads that were given up.
func (w Workloads) repeatsGivenUp(short string, most int) bool {
	for n, workload := range w.GivenUp {
		isListed := n < most || most == 0
		if isListed && strings.HasPrefix(short, workload.Name+" ") && strings.HasSuffix(short, ": "+workload.Reason) {
			return true
		}
	}

	return false
}

// describeShort returns a line for each of the first workloads that lack pods, or for all with 0, and one that counts the rest.
func describeShort(c *journal.Comparison, most int) (lines []string) {
	for n, workload := range c.Short {
		if n < most || most == 0 {
			lines = append(lines, workload.Name+" "+workload.Reason)
		}
	}
	if more := c.Total - c.AsBefore - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("the list leaves out %s with fewer pods", humanize.Count(more, "more workload")))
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
func workloadChecklist(c *journal.Comparison) (lines []string) {
	const ask, most = "your workloads are healthy", 3
	switch {
	case c == nil:
		return []string{ask}
	case c.NotChecked != "":
		return []string{ask, "not checked: workloads: " + c.NotChecked}
	}

	for _, short := range describeShort(c, most) {
		lines = append(lines, "warning: "+short)
	}
	return lines
}

// IgnorePodFlag is the flag that names the pods which a run goes on without.
const IgnorePodFlag = "ignore-pod"

// patternsToIgnore returns the values of [IgnorePodFlag] with which a run goes on without some more workloads; nil for none.
func (r Record) patternsToIgnore(workloads []journal.Workload) (patterns []string) {
	if len(workloads) == 0 {
		return nil
	}

	var start journal.BegunDetail
	_ = r.lastEntry(func(e journal.Entry) bool { return e.Kind == journal.Begun }).Decode(&start) // Replay has decoded it
	for _, flag := range start.Flags {
		if flag.Name == IgnorePodFlag {
			patterns = flag.Values
		}
	}

	for _, w := range workloads {
		patterns = lists.Union(patterns, w.IgnorePods)
	}
	return patterns
}
