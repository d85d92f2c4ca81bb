package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// outageMethod says what the outages of workloads are, and which of them Muster can see.
const outageMethod = "A workload is down while it wants pods, and none is ready. Muster watches for that while it replaces nodes."

// writeWorkloads renders the comparison with the workloads before the run, and each outage.
func (m Migration) writeWorkloads(b *strings.Builder) {
	lines := m.Workloads.Lines()
	if o := m.Workloads.Outages; o != nil {
		lines = slices.Concat(lines, o.Lines(0), []string{outageMethod})
	}

	if len(lines) > 0 {
		fmt.Fprintf(b, "\nWORKLOADS\n  %s\n", strings.Join(lines, "\n  "))
	}
}

func (m Migration) renderWorkloads(p *page.Page) {
	lines, outages := m.Workloads.Lines(), m.Workloads.Outages
	if len(lines) == 0 && outages == nil {
		return
	}

	p.Put("<h2>Workloads</h2>\n")
	if len(lines) > 0 {
		p.Put("<ul>\n%s</ul>\n", page.Items(lines))
	}
	if outages == nil {
		return
	}

	var rows [][]any
	for _, d := range outages.Workloads {
		rows = append(rows, []any{d.Name, d.Describe(), lineBreaks(lists.Map(d.Outages, describePeriod))})
	}
	p.Put("<p>%s. <span class=\"soft\">%s</span></p>\n", outages.Summary(), outageMethod)
	p.Table([]string{"workload", "~down", "=when"}, rows)
}

func describePeriod(o runstate.WorkloadOutage) string {
	if o.To.IsZero() {
		return "since " + formatTime(o.From)
	}

	return formatTime(o.From) + " to " + formatUTCTimeOfDay(o.To)
}

// lineBreaks returns some lines of text, one below the other.
func lineBreaks(lines []string) page.Markup {
	return page.Fragment(func(p *page.Page) {
		for i, line := range lines {
			if i > 0 {
				p.Put("<br/>")
			}
			p.Put("%s", line)
		}
	})
}
