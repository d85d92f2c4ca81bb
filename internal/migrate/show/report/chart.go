package report

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// Size of a row of a chart, in pixels; the page scales its width.
const (
	rowWidth  = 1000
	rowHeight = 24
	okHeight  = 5 // height of a cell without failures
	baseline  = 3 // space below it
	// minLabelShare is the smallest share of a chart's width in which a step's number fits.
	minLabelShare = 0.022
)

// availabilityCharts draws all paths over the same time axis: a row for each probe source, with a thin line where
// probes succeeded, red blocks as tall as the share that failed, and gaps where nothing was measured. Above them are
// the steps.
func (m Migration) availabilityCharts(p *page.Page) {
	p.Put("<h2>API availability</h2>\n")
	if age := m.probeAge(); age != "" {
		p.Put("<p class=\"soft\">%s</p>\n", age)
	}
	if len(m.Availability) == 0 {
		p.Put("<p class=\"warn\">No probes are recorded.</p>\n")
	} else {
		p.Put("<figure>\n")
		m.drawStepTimeline(p)
		for _, paths := range m.byPath() {
			name, figures := describePath(paths)
			p.Put("<h3>%s <span>%s</span></h3>\n", name, figures)
			for _, a := range paths {
				m.pathRow(p, name, a)
			}
		}
		m.drawTimeAxis(p)
		p.Put("<figcaption><span class=\"key ok\"></span>succeeded<span class=\"key no\"></span>failed (height shows the share)<span class=\"key off\"></span>not measured</figcaption>\n</figure>\n")
		var rows [][]any
		for _, a := range m.Availability {
			rows = append(rows, []any{string(a.Path), a.ProbeSource, humanize.Thousands(a.Sent), humanize.Thousands(a.Failed), FormatGap(a.Longest), a.LastErr})
		}
		p.Table([]string{"=path", "from", ">sent", ">failed", ">longest gap", "last error"}, rows)
	}
	for _, u := range m.Unmeasured {
		p.Put("<p class=\"warn\">Not measured from %s: %s.</p>\n", u.ProbeSource, u.Why)
	}
}

func (m Migration) drawStepTimeline(p *page.Page) {
	span := m.chartTimeRange()
	p.Put("<div class=\"lane\"><span class=\"soft\">steps</span><div class=\"track\">")
	for _, s := range m.Steps {
		if s.Began.IsZero() {
			continue
		}
		from := span.elapsedFraction(s.Began)
		share := max(span.elapsedFraction(s.Ended)-from, .002)
		label := ""
		if share > minLabelShare && s.Direction == journal.Forward {
			label = fmt.Sprint(s.Number)
		}
		p.Put("<span style=\"left:%s%%;width:%s%%\" title=\"%s\">%s</span>", formatSVGCoordinate(100*from), formatSVGCoordinate(100*share), "step "+s.label()+": "+s.Title, label)
	}
	p.Put("</div></div>\n")
}

// pathRow draws the chart row that shows over time whether one probe source reached the API by the path called name.
func (m Migration) pathRow(p *page.Page, name string, a probe.Availability) {
	span := m.chartTimeRange()
	label := fmt.Sprintf("%s from %s: %s sent, %s failed, longest gap %s", name, a.ProbeSource, humanize.Thousands(a.Sent), humanize.Thousands(a.Failed), FormatGap(a.Longest))
	p.Put("<div class=\"lane\"><span>%s</span><div class=\"track\"><svg role=\"img\" aria-label=\"%s\" viewBox=\"0 0 %d %d\" preserveAspectRatio=\"none\">\n", a.ProbeSource, label, rowWidth, rowHeight)
	for _, r := range barRuns(a) {
		r.draw(p, span)
	}
	p.Put("</svg></div></div>\n")
}

func (m Migration) drawTimeAxis(p *page.Page) {
	layout := time.TimeOnly
	if m.Ended.Sub(m.Began) > 20*time.Hour {
		layout = "02 Jan 15:04"
	}
	p.Put("<div class=\"lane axis\"><span></span><div class=\"track\">")
	for i := range 3 {
		p.Put("<b>%s</b>", m.Began.Add(m.Ended.Sub(m.Began)/2*time.Duration(i)).UTC().Format(layout))
	}
	p.Put("</div></div>\n")
}

// span maps times to fractions of a chart's width.
type span struct {
	began time.Time
	took  time.Duration
}

func (m Migration) chartTimeRange() span {
	return span{m.Began, max(m.Ended.Sub(m.Began), time.Second)}
}

func (s span) elapsedFraction(t time.Time) float64 {
	return min(max(float64(t.Sub(s.began))/float64(s.took), 0), 1)
}

// barRun is a run of cells drawn as one bar.
type barRun struct {
	from, until  time.Time
	sent, failed int
}

// barRuns turns a probe timeline into chart bars. Adjacent intervals without failures are joined into one bar.
func barRuns(a probe.Availability) (all []barRun) {
	for _, c := range a.Timeline {
		from := time.Unix(c.At, 0)
		cell := barRun{from, from.Add(probe.CellTime), c.Sent, c.Failed}
		if n := len(all); n > 0 && all[n-1].failed == 0 && c.Failed == 0 && all[n-1].until.Equal(from) {
			all[n-1].until = cell.until
			all[n-1].sent += c.Sent
			continue
		}
		all = append(all, cell)
	}
	return all
}

func (r barRun) draw(p *page.Page, s span) {
	x := s.elapsedFraction(r.from) * rowWidth
	width := max(s.elapsedFraction(r.until)*rowWidth-x, 2)
	height, fill := float64(okHeight), "var(--ok)"
	if r.failed > 0 {
		height, fill = okHeight+float64(r.failed)/float64(r.sent)*(rowHeight-okHeight-baseline), "var(--no)"
	}
	p.Put("<rect x=\"%s\" y=\"%s\" width=\"%s\" height=\"%s\" fill=\"%s\"><title>%s: %s sent, %s failed</title></rect>\n",
		formatSVGCoordinate(x), formatSVGCoordinate(rowHeight-height-baseline), formatSVGCoordinate(width), formatSVGCoordinate(height), fill,
		formatUTCTimeOfDay(r.from), humanize.Thousands(r.sent), humanize.Thousands(r.failed))
}

func formatSVGCoordinate(f float64) string { return fmt.Sprintf("%.2f", f) }
