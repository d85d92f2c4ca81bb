package report

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/page"
)

func (m Migration) renderReplacedNodes(p *page.Page) {
	r := m.Replacements
	p.Put("<h2>Nodes replaced</h2>\n<p>%s and %s.</p>\n", humanize.Count(r.Workers, "worker"), humanize.Count(r.ControlPlane, "control-plane node"))
	var rows [][]any
	for _, n := range r.Nodes {
		name := page.Fragment(func(p *page.Page) {
			p.Put("%s", n.Name)
			if n.Canary {
				p.Put(" %s", page.Tag("", "canary"))
			}
		})
		rows = append(rows, []any{n.Group, name, n.Step, formatTime(n.At)})
	}
	p.Table([]string{"instance group", "node", "=in step", "=at"}, rows)
}

func (m Migration) renderPermissions(p *page.Page) {
	p.Put("<h2>Permissions</h2>\n")
	if len(m.Permissions) == 0 {
		p.Put("<p class=\"soft\">No IAM roles were observed.</p>\n")
		return
	}
	p.Put("<div class=\"roles\">\n")
	for _, r := range m.Permissions {
		open, class := page.Markup(""), ""
		if r.Changed() {
			open, class = " open=\"open\"", "wait"
		}
		p.Put("<details%s><summary> %s %s <span class=\"soft\">%s</span></summary><div class=\"body\">\n", open, r.Role, page.Tag(class, r.statusText()), r.describePermissionCounts())
		p.Lines("Removed", "minus", r.Dropped)
		p.Lines("Added", "plus", r.Gained)
		p.Lines("Allowed now", "", r.AllowedAfter)
		p.Put("<p class=\"soft\">Digest of its policies: <code>%s</code> before, <code>%s</code> after.</p>\n</div></details>\n", r.Before, r.After)
	}
	p.Put("</div>\n")
}

func (m Migration) renderTemporaryChanges(p *page.Page) {
	if len(m.TemporaryChanges) == 0 {
		return
	}
	p.Put("<h2>Temporary changes</h2>\n<p class=\"soft\">One step makes each of these changes, and a later step removes it.</p>\n")
	var rows [][]any
	for _, b := range m.TemporaryChanges {
		down, in := any(formatTime(b.RemovedAt)), b.RemovedInStep
		if b.RemovedAt.IsZero() {
			down = page.Tag("wait", "may still be in place")
		}
		rows = append(rows, []any{b.Title, b.By, formatTime(b.MadeAt), down, in})
	}
	p.Table([]string{"change", "~by", "=made", "=removed", "=removed in step"}, rows)
}

// renderRollbacks renders the rollback from the current state, and from after each earlier step. Consecutive steps with
// the same rollback share a row.
func (m Migration) renderRollbacks(p *page.Page) {
	p.Put("<h2>Rollback</h2>\n")
	now := m.RollbackNow
	isImpossible := now != nil && now.WhyImpossible != ""
	switch {
	case m.State == journal.StateRolledBack:
		p.Put("<p>The run was rolled back, so no step is left to undo. The steps of that rollback are listed above.</p>\n")
		return
	case isImpossible:
		p.Put("<p>A rollback is no longer possible: %s.</p>\n", now.WhyImpossible)
	case now != nil:
		p.Put("<p>A rollback now %s.</p>\n<ol>\n%s</ol>\n", now.Summary(), page.Items(now.Titles))
	}

	switch {
	case len(m.Rollback) == 0:
		p.Put("<p class=\"soft\">No step is done.</p>\n")
		return
	case isImpossible:
		p.Put("<p>Until then, the run had these rollbacks, which the planner verified:</p>\n")
	default:
		p.Put("<p><code>%s</code> previews a rollback, and <code>--yes</code> runs it. With <code>--to N</code> it keeps steps 1 to N. The planner verified these complete rollbacks:</p>\n",
			m.shell().Muster("rollback").String())
	}

	var rows [][]any
	for i := 0; i < len(m.Rollback); {
		first, way := m.Rollback[i], m.Rollback[i].describeStepsOrWhyImpossible()
		last := first
		for i++; i < len(m.Rollback) && m.Rollback[i].describeStepsOrWhyImpossible() == way; i++ {
			last = m.Rollback[i]
		}
		after := fmt.Sprint(first.After)
		if last.After != first.After {
			after += " to " + fmt.Sprint(last.After)
		}
		rows = append(rows, []any{after, formatTime(first.At), way})
	}
	p.Table([]string{"=after step", "=since", "rollback"}, rows)
}

// renderProcesses renders a list, since a table would leave no room for why a process has ended.
func (m Migration) renderProcesses(p *page.Page) {
	p.Put("<h2>Processes</h2>\n<ol id=\"processes\">\n")
	for _, r := range m.Runs {
		result := "no result is recorded, so it is still running or was killed"
		if r.Result != "" {
			result = DescribeResult(r.Result)
		}

		p.Put("<li><p>%s, started %s: %s</p>\n", humanize.Capitalize(r.Direction.Label()), formatTime(r.Began), result)
		p.Put("<p class=\"soft\">By %s, for %s, with lock token %s. %s</p>\n", r.By, humanize.Duration(r.Ended.Sub(r.Began)), fmt.Sprint(r.Token), r.describeVersion())
		if r.Why != "" && r.Why != r.Result {
			p.Put("<p>%s</p>\n", lineBreaks(strings.Split(r.Why, "\n")))
		}
		p.Put("</li>\n")
	}
	p.Put("</ol>\n")
}

func (r Run) describeVersion() string {
	if r.MusterVersion == "" {
		return ""
	}

	return "Muster's version: " + r.MusterVersion + "."
}
