package live

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/humanize/columns"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/report"
)

const (
	// maxWaits is how many waits are shown at once.
	maxWaits = 3
	// briefWait is how long a wait lasts before it is shown.
	briefWait = 3 * time.Second
	// recentFailure is how long the API counts as failing after a probe has failed.
	recentFailure = 10 * time.Second
)

// describeModes returns from which DNS mode to which a run goes in a direction.
func describeModes(p plan.Problem, d journal.Direction) string {
	if d == journal.Back {
		return plan.Headline{From: p.To, To: p.StartMode()}.DescribeModes()
	}
	return p.DescribeModes()
}

// rows renders the live view in at most height rows. Text is wrapped at width; without room for all rows, those about the current
// action are left out.
func (m *model) rows(width, height int, now time.Time) []row {
	if len(m.pass.Steps) == 0 {
		return nil
	}
	started := "started " + formatSeconds(now.Sub(m.began)) + " ago"
	left := m.describeTimeLeft(now)
	if m.interrupted {
		left = "Muster is cleaning up after the interrupt."
	}
	top := slices.Concat(
		[]row{{{strings.Repeat("─", max(width, 0)), faint}}},
		packSpans(width, span{m.problem.Cluster, bold}, span{text: describeModes(m.problem, m.pass.Direction)}, span{text: started}),
		m.stageRows(width),
		paragraph(width, " ", plain, left),
		[]row{nil})
	middle := slices.Concat(m.actionRows(width), m.waitRows(width, now))
	bottom := slices.Concat([]row{nil}, m.probeRows(width, now), m.keyRows(width))
	all := slices.Concat(top, middle[:min(len(middle), max(height-len(top)-len(bottom), 0))], bottom)
	return all[max(len(all)-max(height, 0), 0):]
}

func (m *model) stageRows(width int) []row {
	var stages []span
	for _, s := range m.stages {
		stages = append(stages, s.describe(m.done+1, m.done))
	}
	return packSpans(width, stages...)
}

// actionRows returns the current step, its action, and the action's last output.
func (m *model) actionRows(width int) []row {
	switch {
	case m.waiting != "":
		return paragraph(width, " ! ", yellow, m.waiting)
	case m.step.Number == 0:
		return paragraph(width, " ", bold, "Muster is checking the cluster before the next step.")
	}
	action := describeAction(m.action)
	if len(m.replacing) > 0 {
		action = describeReplacements(m.replacing, width-3)
	}
	if action == m.step.Title {
		action = ""
	}
	output := m.lastOutput
	if m.isSoaking() { // it is about a move that has ended
		output = ""
	}
	return slices.Concat(
		paragraph(width, " ", bold, fmt.Sprintf("Step %d of %d: %s", m.step.Number, m.lastStepNumber(), m.step.Title)),
		paragraph(width, "   ", plain, action),
		paragraph(width, "   ", plain, output))
}

func (m *model) lastStepNumber() int {
	if len(m.pass.Steps) == 0 {
		return 0
	}
	return m.pass.Steps[len(m.pass.Steps)-1].Number
}

// waitRows says what the run waits for, and until when. Blocked drains come first.
func (m *model) waitRows(width int, now time.Time) (rows []row) {
	waits := slices.DeleteFunc(slices.Clone(m.waits), func(w roll.Wait) bool { return now.Sub(w.Since) < briefWait })
	slices.SortStableFunc(waits, func(a, b roll.Wait) int { return cmp.Compare(min(len(b.Budget), 1), min(len(a.Budget), 1)) })
	for _, w := range waits[:min(len(waits), maxWaits)] {
		waited, left := formatRoughly(now.Sub(w.Since)), formatRoughly(w.Until.Sub(now))
		switch {
		case w.IsSoak:
			rows = append(rows, paragraph(width, "   ", plain, fmt.Sprintf("Waiting for %s more: %s.", left, w.What))...)
			if len(m.keys) == 0 {
				rows = append(rows, paragraph(width, "   ", plain, "To end the soak now: "+m.endSoak)...)
			}
		case w.Budget != "":
			rows = append(rows, paragraph(width, " ! ", yellow, fmt.Sprintf("Blocked for %s by PodDisruptionBudget %s. Stops in %s.", waited, w.Budget, left))...)
		case w.Until.IsZero():
			rows = append(rows, paragraph(width, "   ", plain, fmt.Sprintf("Waiting for %s: %s.", waited, w.What))...)
		default:
			rows = append(rows, paragraph(width, "   ", plain, fmt.Sprintf("Waiting for %s, and for at most %s more: %s.", waited, left, w.What))...)
		}
	}
	if more := len(waits) - maxWaits; more > 0 {
		rows = append(rows, paragraph(width, "   ", plain, "The run also waits for "+humanize.Count(more, "other thing")+".")...)
	}
	return rows
}

// describeReplacements counts replacements, and names as many of their nodes as fit.
func describeReplacements(all []reconcile.Action, width int) string {
	if len(all) == 1 {
		return describeAction(all[0])
	}
	count := "replacing " + humanize.Count(len(all), "node")
	if !slices.ContainsFunc(all, func(a reconcile.Action) bool { return a.Replaces > 0 }) {
		count = "launching the successors of " + humanize.Count(len(all), "node")
	}
	text, names := count, []string(nil)
	for _, a := range all {
		names = append(names, a.Node)
		longer := count + ": " + strings.Join(names, ", ")
		if more := len(all) - len(names); more > 0 {
			longer += fmt.Sprintf(" and %d more", more)
		}
		if len(longer) > width {
			break
		}
		text = longer
	}
	return text
}

// probeRows says whether the API has answered the probes of this run, and names the paths on which it has not.
func (m *model) probeRows(width int, now time.Time) []row {
	sent, failed, longest := sumProbeResults(m.paths)
	switch {
	case sent == 0:
		return paragraph(width, " ", plain, "The API has not been probed yet.")
	case failed == 0:
		return paragraph(width, " ", green, "The API has answered every probe ("+humanize.Thousands(sent)+" so far).")
	}
	var paths []string
	for _, a := range m.paths {
		if a.Failed > 0 && !slices.Contains(paths, string(a.Path)) {
			paths = append(paths, string(a.Path))
		}
	}
	color, when := red, "Probes of the API are failing."
	if ago := now.Sub(m.lastFailed); m.lastFailed.IsZero() {
		color, when = yellow, "Probes of the API failed earlier in this run."
	} else if ago >= recentFailure {
		color, when = yellow, "A probe of the API last failed "+formatRoughly(ago)+" ago."
	}
	return paragraph(width, " ! ", color, fmt.Sprintf("%s The longest gap was %s (%s).", when, report.FormatGap(longest), strings.Join(paths, ", ")))
}

// keyRows renders the keys that are available and the result of the last one, or else the question that a key has raised.
func (m *model) keyRows(width int) []row {
	if m.unconfirmed != nil {
		return paragraph(width, " ! ", yellow, cmp.Or(m.unconfirmed.Ask, m.unconfirmed.AskDuringUpdate)+" Press y for yes, or any other key for no.")
	}
	var keys []span
	for _, k := range m.keys {
		isHidden := k.ApprovalOnly && !m.isAwaitingApproval() || k.SoakOnly && !m.isSoaking()
		if !isHidden {
			keys = append(keys, span{fmt.Sprintf("%c %s", k.Rune, k.Label), faint})
		}
	}
	return append(packSpans(width, keys...), paragraph(width, " ", plain, m.keyResult)...)
}

// paragraph wraps text after a margin, which only the first row shows.
func paragraph(width int, margin string, s style, text string) (rows []row) {
	for _, line := range wrap(removeControlCharacters(text), width-len(margin)) {
		rows, margin = append(rows, row{{margin + line, s}}), strings.Repeat(" ", len(margin))
	}
	return rows
}

// packSpans puts spans side by side in rows of at most width characters, and never breaks one.
func packSpans(width int, spans ...span) (rows []row) {
	const gap = "   "
	for _, s := range spans {
		if last := len(rows) - 1; last >= 0 && columns.Count(rows[last].String()+gap+s.text) <= width {
			rows[last] = append(rows[last], span{text: gap}, s)
		} else {
			rows = append(rows, row{{text: " "}, s})
		}
	}
	return rows
}

func formatSeconds(d time.Duration) string {
	return humanize.Duration(max(d.Truncate(time.Second), time.Second))
}

// formatRoughly returns seconds below one minute, and whole minutes from then on.
func formatRoughly(d time.Duration) string {
	if d < time.Minute {
		return formatSeconds(d)
	}
	return humanize.Duration(d.Round(time.Minute))
}
