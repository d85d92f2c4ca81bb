package report

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// HTML renders the report as one self-contained page.
func (m Migration) HTML() string {
	var p page.Page
	p.Begin(m.Cluster + ": " + m.FormatTransition("to"))
	asOf := ""
	if !m.State.Final() && !m.AsOf.IsZero() {
		asOf = " As of " + m.AsOf.UTC().Format("2006-01-02 15:04 UTC") + "."
	}
	m.NoAges = true
	m.renderHeader(&p, asOf)
	p.Put("<main>\n")
	m.renderNext(&p)
	m.availabilityCharts(&p)
	m.renderDowntimeTable(&p)
	m.renderSteps(&p)
	m.renderReplacedNodes(&p)
	m.renderWorkloads(&p)
	m.renderAccount(&p)
	m.renderPermissions(&p)
	m.renderTemporaryChanges(&p)
	m.renderRollbacks(&p)
	m.renderRequests(&p)
	m.renderProcesses(&p)
	p.Put("</main>\n<footer>Made from plan <code>%s</code> and a journal of %s. The SHA-256 of the last entry is <code>%s</code>. Times are UTC. "+
		"If this report was signed, verify it with <code>muster report verify FILE --key PUBLIC-KEY</code>.</footer>\n",
		m.Plan, m.Journal.describeEntryCount(), m.Journal.Head)
	p.End()
	return p.String()
}

// renderHeader renders the verdict, its reason and the key figures.
func (m Migration) renderHeader(p *page.Page, asOf string) {
	p.Put("<header>\n<p class=\"soft\">Migration report</p>\n<h1>%s</h1>\n<p>%s, via %s, run %s. %s.%s</p>\n<p class=\"verdict\">%s %s</p>\n",
		m.Cluster, m.FormatTransition("→"), m.Via, m.Run, m.dateRange(), asOf, page.Tag(m.statusColor(), m.statusText()), strings.Join(m.verdictLines(), " "))
	for _, line := range m.costLines() {
		p.Put("<p>%s</p>\n", line)
	}

	p.Put("<dl class=\"figures\">\n")
	sent, failed, longest := m.probeTotals()
	done, planned := m.countPlannedSteps()
	passed, gates := m.countChecks()
	until := ""
	if last := m.lastProbe(); !last.IsZero() && !m.State.Final() {
		until = ", until " + m.Ago(last)
	}
	p.Figure("", fmt.Sprintf("%d of %d", done, planned), "steps done")
	p.Figure(cssClassIfBad(passed < gates), fmt.Sprintf("%s of %s", humanize.Thousands(passed), humanize.Thousands(gates)), "checks passed")
	_, nodes, _ := strings.Cut(humanize.Count(m.Replacements.Total, "node"), " ")
	p.Figure("", humanize.Thousands(m.Replacements.Total), nodes+" replaced, "+m.describeReplacementsPerWorker())
	p.Figure(cssClassIfBad(failed > 0), humanize.Thousands(failed), fmt.Sprintf("of %s probes failed%s", humanize.Thousands(sent), until))
	p.Figure("", formatLongestTimeWithoutResponse(sent, longest), "longest gap in API responses")
	p.Figure("", humanize.Duration(m.Took), "in total, including waits")
	p.Put("</dl>\n</header>\n")
}

func cssClassIfBad(bad bool) string {
	if bad {
		return "bad"
	}
	return ""
}
