package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

// renderSteps renders each step with its actions and the results of its gates. Steps that need attention are expanded.
func (m Migration) renderSteps(p *page.Page) {
	p.Put("<h2>Steps</h2>\n<ol class=\"steps\">\n")
	for _, s := range m.Steps {
		open, status := page.Markup(""), m.describeStepStatus(s)
		if s.Status == StepStopped || s.Status == StepUnderWay {
			open = " open=\"open\""
		}
		p.Put("<li><details%s><summary><span class=\"num\">%s</span><span>%s%s</span>%s<span class=\"soft\">%s</span></summary>\n<div class=\"body\">\n",
			open, s.label(), s.Title, s.tags(), page.Tag(statusCSSClass(status), status), s.describeDurationAndChecks())
		if s.Why != "" {
			p.Put("<p>%s</p>\n", s.Why)
		}
		if len(s.By) > 0 {
			p.Put("<p class=\"soft\">%s to %s, by %s.</p>\n", formatTime(s.Began), formatUTCTimeOfDay(s.Ended), strings.Join(s.By, ", "))
		}
		m.renderCommands(p, s)
		renderCheckResultsTable(p, "precondition", s.Preconditions)
		for _, a := range s.Actions {
			a.render(p)
		}
		p.Put("</div></details></li>\n")
	}
	p.Put("</ol>\n")
}

// tags renders the HTML badges that mark a step as needing approval or as having no rollback.
func (s MigrationStep) tags() page.Markup {
	all := page.Markup("")
	if s.NeedsApproval {
		all += " " + page.Tag("", "needs approval")
	}
	if s.Irreversible {
		all += " " + page.Tag("wait", "no rollback afterwards")
	}
	return all
}

// renderCommands renders the approvals, pauses and aborts recorded at a step, each with its time and author.
func (m Migration) renderCommands(p *page.Page, s MigrationStep) {
	for _, r := range m.Requests {
		if r.Direction == s.Direction && r.Step == s.key() {
			p.Put("<p class=\"soft\">%s, %s.</p>\n", formatTime(r.At), r.describe())
		}
	}
}

func (a MigrationAction) render(p *page.Page) {
	p.Put("<div class=\"act\"><h3>%s</h3>\n<p class=\"soft\">%s</p>\n", strings.TrimSpace(a.What+" "+a.nodeNote()), a.describeOutcome())
	if a.Error != "" {
		p.Put("<p class=\"bad\">%s</p>\n", a.Error)
	}
	renderCheckResultsTable(p, "check", a.Gates)
	if a.Evidence != "" {
		p.Put("<pre>%s</pre>\n", a.Evidence)
	}
	if len(a.Messages) > 0 {
		p.Put("<details><summary class=\"soft\"> output, %s</summary><pre>%s</pre></details>\n", humanize.Count(len(a.Messages), "line"), strings.Join(a.Messages, "\n"))
	}
	p.Put("</div>\n")
}

func renderCheckResultsTable(p *page.Page, nameColumnHeading string, all []GateResult) {
	var rows [][]any
	for _, g := range all {
		rows = append(rows, []any{page.Tag(string(g.Verdict), string(g.Verdict)), g.Name, g.Reason, humanize.Duration(g.Took), formatUTCTimeOfDay(g.At)})
	}
	p.Table([]string{"result", nameColumnHeading, "evidence", ">took", ">at"}, rows)
}

func statusCSSClass(status string) string {
	switch status {
	case StepDone:
		return "done"
	case StepStopped:
		return "stopped"
	case "not started":
		return ""
	default:
		return "wait"
	}
}

func formatUTCTimeOfDay(t time.Time) string { return t.UTC().Format(time.TimeOnly) }

// dateRange returns when the migration took place.
func (m Migration) dateRange() string {
	switch {
	case m.Began.IsZero():
		return "The run has not started"
	case m.Began.UTC().Format(time.DateOnly) == m.Ended.UTC().Format(time.DateOnly):
		return fmt.Sprintf("%s, %s to %s UTC", m.Began.UTC().Format("2 January 2006"), m.Began.UTC().Format("15:04"), m.Ended.UTC().Format("15:04"))
	default:
		return fmt.Sprintf("%s to %s UTC", m.Began.UTC().Format("2 January 2006, 15:04"), m.Ended.UTC().Format("2 January 2006, 15:04"))
	}
}
