package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// A WorkloadTable shows the workloads that have stopped a run. Each has a row with its ready pods, and below that its reason and what the
// operator can do. Reasons and commands are too long for columns of their own.
type WorkloadTable struct {
	Workloads []journal.Workload
	// AsOf is when the pods were counted; zero if that was just now.
	AsOf time.Time
	// Kubectl is how commands reach the cluster.
	Kubectl shell.Target
	// Without returns the command that goes on without one workload. Default: the table has no such commands.
	Without func(journal.Workload) shell.Line
}

// podsColumn is where the pods begin in a row. A longer name moves only its own.
const podsColumn = 50

// String returns the table without a final line break; empty if there are no workloads.
func (t WorkloadTable) String() string {
	if len(t.Workloads) == 0 {
		return ""
	}

	name, pods := "WORKLOAD", ""
	if asOf := t.DescribeAsOf(); asOf != "" {
		name += ", " + asOf
	}
	if t.Workloads[0].Pods != nil {
		pods = "READY PODS"
	}

	lines := []string{formatWorkloadRow(name, pods)}
	for _, w := range t.Workloads {
		lines = append(lines, formatWorkloadRow(w.Name, DescribePods(w)))
		lines = append(lines, lists.Map(t.Details(w), Row.String)...)
	}

	return strings.Join(lines, "\n")
}

// DescribeAsOf says when the pods were counted; empty if that was just now.
func (t WorkloadTable) DescribeAsOf() string {
	if t.AsOf.IsZero() {
		return ""
	}
	return "as of " + clockTime(t.AsOf)
}

func formatWorkloadRow(name, pods string) string {
	return strings.TrimRight(fmt.Sprintf("%-*s  %s", podsColumn-2, oneLine(name), pods), " ")
}

// Details returns the reason of one of the workloads, and what the operator can do.
func (t WorkloadTable) Details(w journal.Workload) (rows Rows) {
	reason := oneLine(w.Reason)
	if strings.HasPrefix(reason, "has ") { // it begins with the pods, and continues the workload's name
		reason = "it " + reason
	}
	if reason != "" {
		rows.Add("reason", reason)
	}

	label := "what to do"
	if w.Advice != "" {
		rows.Add(label, oneLine(w.Advice))
		label = ""
	}
	if len(w.Command) > 0 {
		rows.AddCommands(label, t.Kubectl.Kubectl("%s", w.Command))
	}

	if t.Without != nil && len(w.IgnorePods) > 0 {
		rows.AddCommands("without it", t.Without(w))
	}

	return rows
}

// oneLine keeps text from the cluster from adding rows or columns to a table.
func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// DescribePods returns how many pods of a workload are ready, such as "0 of 2, DOWN"; empty if that is unknown.
func DescribePods(w journal.Workload) string {
	if w.Pods == nil {
		return ""
	}

	text := humanize.Thousands(w.Pods.Ready) + " of " + humanize.Thousands(w.Pods.Wanted)
	if rankByPods(w) == isDown {
		text += ", DOWN"
	}

	return text
}

// The ranks of a workload, the worst first.
const (
	isDown = iota
	lacksPods
	lacksNoPods
)

func rankByPods(w journal.Workload) int {
	switch {
	case w.Pods == nil || w.Pods.Ready >= w.Pods.Wanted:
		return lacksNoPods
	case w.Pods.Ready == 0:
		return isDown
	}

	return lacksPods
}

// sortWorstFirst returns the workloads that are down, then those that lack some pods, and then the others.
func sortWorstFirst(workloads []journal.Workload) []journal.Workload {
	return slices.SortedStableFunc(slices.Values(workloads), func(a, b journal.Workload) int {
		return cmp.Compare(rankByPods(a), rankByPods(b))
	})
}
