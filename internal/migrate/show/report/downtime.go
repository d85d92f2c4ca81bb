package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// Downtime is the announced API downtime of a step that was begun, and what was measured during that step.
type Downtime struct {
	plan.Downtime
	Direction journal.Direction `json:"direction"`
	Step      int               `json:"step"` // its number among those of its direction
	// Measured has, for each probe source, the path with the shortest gap. It is empty if nothing was measured.
	Measured []probe.Availability `json:"measured"`
	// Events say which successors were terminated unused, and when the old node released the etcd volumes.
	Events []string `json:"events,omitempty"`
}

// recordDowntime attributes measurements to the step at index i of the report, if it has announced downtime.
func (b *builder) recordDowntime(i int, measured []probe.Availability) {
	if b.file.Problem.Downtime(b.m.Steps[i].ID).IsZero() {
		return
	}
	for _, a := range measured {
		a.Timeline = nil
		paths := b.duringDowntime[i]
		if at := slices.IndexFunc(paths, func(p probe.Availability) bool { return p.ProbeSource == a.ProbeSource && p.Path == a.Path }); at >= 0 {
			paths[at].Add(a)
		} else {
			b.duringDowntime[i] = append(paths, a)
		}
	}
}

// downtimes returns the downtime of the steps that were begun.
func (b *builder) downtimes() (all []Downtime) {
	for i, s := range b.m.Steps {
		announced := b.file.Problem.Downtime(s.ID)
		if announced.IsZero() || len(s.Actions) == 0 {
			continue
		}
		d := Downtime{Downtime: announced, Direction: s.Direction, Step: s.Number, Measured: []probe.Availability{}, Events: b.downtimeEvents[i]}
		sources := lists.Map(b.duringDowntime[i], func(a probe.Availability) string { return a.ProbeSource })
		slices.Sort(sources)
		for _, v := range slices.Compact(sources) {
			best, _ := probe.BestPath(b.duringDowntime[i], v)
			d.Measured = append(d.Measured, best)
		}
		all = append(all, d)
	}
	return all
}

func (d Downtime) stepLabel() string {
	return MigrationStep{Direction: d.Direction, Number: d.Step}.label()
}

// measuredLines describes the measurements, one line for each probe source, and then the events.
func (d Downtime) measuredLines() (lines []string) {
	for _, a := range d.Measured {
		lines = append(lines, fmt.Sprintf("measured from %s: longest gap %s, %s of %s probes failed", a.ProbeSource, FormatGap(a.Longest), humanize.Thousands(a.Failed), humanize.Thousands(a.Sent)))
	}
	if lines == nil {
		lines = []string{"not measured"}
	}
	return append(lines, d.Events...)
}

func (m Migration) writeDowntimeSection(b *strings.Builder) {
	if len(m.Downtime) > 0 {
		b.WriteString("\nAPI DOWNTIME\n")
	}
	for _, d := range m.Downtime {
		fmt.Fprintf(b, "  step %s, announced: %s\n", d.stepLabel(), d.Description)
		for _, line := range d.measuredLines() {
			fmt.Fprintf(b, "    %s\n", line)
		}
	}
}

func (m Migration) renderDowntimeTable(p *page.Page) {
	if len(m.Downtime) == 0 {
		return
	}
	p.Put("<h2>API downtime</h2>\n")
	var rows [][]any
	for _, d := range m.Downtime {
		rows = append(rows, []any{d.stepLabel(), d.Description, strings.Join(d.measuredLines(), "; ")})
	}
	p.Table([]string{"=step", "announced", "result"}, rows)
}
