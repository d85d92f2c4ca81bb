package live

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// headWidth is the width of a line's heading.
const headWidth = 9

// withHeading returns lines with a heading beside the first.
func withHeading(head string, lines ...string) []string {
	all := make([]string, len(lines))
	for i, line := range lines {
		all[i], head = fmt.Sprintf(" %-*s%s", headWidth-1, head, line), ""
	}
	return all
}

// describeModes returns from which DNS mode to which a run goes in a direction.
func describeModes(p plan.Problem, d journal.Direction) string {
	if d == journal.Back {
		return plan.Headline{From: p.To, To: p.StartMode()}.DescribeModes()
	}
	return p.DescribeModes()
}

// lines renders the live view in at most height lines of at most width characters. Without room for all instance
// groups, those where nothing happens are summarized.
func (m *model) lines(width, height int, now time.Time) []string {
	if len(m.pass.Steps) == 0 {
		return nil
	}
	room, p := width-headWidth, m.plan.Problem
	step, elapsed := fmt.Sprintf("step %d/%d", m.step.Number, len(m.pass.Steps)), humanize.Duration(max(now.Sub(m.began).Truncate(time.Second), time.Second))
	top := append([]string{strings.Repeat("─", max(width, 0))}, withHeading("run", packLines(room, "   ", p.Cluster, describeModes(p, m.pass.Direction), step, elapsed)...)...)
	rest := m.lowerLines(room, maxGates)
	for gates := maxGates - 1; gates >= 0 && len(top)+1+len(rest) > height; gates-- {
		rest = m.lowerLines(room, gates)
	}
	all := slices.Concat(top, withHeading("groups", m.groupLines(room, height-len(top)-len(rest))...), rest)
	for i, l := range all {
		all[i] = truncate(l, width)
	}
	return all[:min(len(all), max(height, 0))]
}

// lowerLines renders the live view below the instance groups, from node progress to keys, with at most gates checks.
func (m *model) lowerLines(width, gates int) []string {
	var checks []string
	for _, g := range m.gates[max(len(m.gates)-gates, 0):] {
		checks = append(checks, fmt.Sprintf("%-7s %s: %s", g.Verdict, g.Name, g.Reason))
	}
	return slices.Concat(
		withHeading("nodes", packLines(width, " ", strings.SplitAfter(m.progress, ",")...)...),
		withHeading("cluster", m.stateLines(width)...),
		withHeading("now", m.nowLines(width)...),
		withHeading("checks", checks...),
		m.probeRows(width),
		withHeading("next", m.describeNextStep()),
		withHeading("keys", m.keyLines(width)...))
}

// groupLines shows as many groups as fit into height lines, and sums up the others.
func (m *model) groupLines(width, height int) []string {
	if lines := m.renderGroups(m.groups, nil, width); len(lines) <= max(height, 1) {
		return lines
	}
	ranked := slices.Clone(m.groups)
	slices.SortStableFunc(ranked, func(a, b group) int { return cmp.Compare(m.groupRank(a), m.groupRank(b)) })
	for n := min(len(ranked), height) - 1; n > 0; n-- {
		if lines := m.renderGroups(ranked[:n], ranked[n:], width); len(lines) <= height {
			return lines
		}
	}
	return m.renderGroups(nil, ranked, width)
}

// renderGroups renders the replacement progress of each instance group in shown, and one total for the others.
func (m *model) renderGroups(shown, others []group, width int) (lines []string) {
	nameWidth := 0
	for _, g := range shown {
		nameWidth = max(nameWidth, len(g.name))
	}
	for _, g := range shown {
		lines = append(lines, g.lines(nameWidth, width, m.countNodesBeingReplaced(g))...)
	}
	if len(others) == 0 {
		return lines
	}
	replaced, size := 0, 0
	for _, g := range others {
		replaced, size = replaced+g.replaced, size+g.size
	}
	which := fmt.Sprintf("%d more:", len(others))
	if len(shown) == 0 {
		which = fmt.Sprintf("all %d:", len(others))
	}
	return append(lines, packLines(width, " ", which, humanize.Thousands(replaced)+" of "+humanize.Count(size, "node")+" replaced")...)
}

// groupRank sorts groups: those where something happens first, those that are done last.
func (m *model) groupRank(g group) int {
	switch {
	case g.name == m.activeGroup || m.countNodesBeingReplaced(g) > 0 || g.replaced > 0 && g.replaced < g.size:
		return 0
	case g.replaced == 0:
		return 1
	default:
		return 2
	}
}

// lines shows a group, with its name padded to nameWidth characters. It wraps the counts, and leaves out what new nodes use
// if that does not fit beside them.
func (g group) lines(nameWidth, width, inProgress int) []string {
	parts := []string{fmt.Sprintf("%-*s", nameWidth, g.name), humanize.Thousands(g.replaced) + " of " + humanize.Thousands(g.size) + " replaced"}
	if inProgress > 0 {
		parts = append(parts, humanize.Thousands(inProgress)+" in progress")
	}
	line := strings.Join(parts, "   ")
	if len(line) > width {
		return append([]string{g.name}, indent(packLines(width-2, "   ", parts[1:]...))...)
	}
	if longer := line + "   new nodes use: " + g.facts[bootFact]; g.facts[bootFact] != "" && len(longer) <= width {
		line = longer
	}
	return []string{line}
}

// stateLines returns the observed state of the cluster, in at most two lines.
func (m *model) stateLines(width int) []string {
	if len(m.states) == 0 {
		return nil
	}
	text := m.states[0]
	if len(m.states) > 1 {
		text = fmt.Sprintf("one of %d possible states: %s", len(m.states), text)
	}
	// A state is a list: break the line after an item.
	if cut := strings.LastIndex(text[:min(len(text), max(width, 0))], "; "); len(text) > width && cut > 0 {
		return []string{text[:cut+1], text[cut+2:]}
	}
	return []string{text}
}

// keyLines renders the keyboard shortcuts that are available, and the result of the last one pressed.
func (m *model) keyLines(width int) []string {
	var parts []string
	for _, k := range m.keys {
		if !k.ApprovalOnly || m.isAwaitingApproval() {
			parts = append(parts, fmt.Sprintf("%c %s", k.Rune, k.Label))
		}
	}
	return append(packLines(width, "   ", parts...), wrap(m.keyResult, width, 2)...)
}

// nowLines returns the current action and its last output.
func (m *model) nowLines(width int) []string {
	now := cmp.Or(m.action, m.step.Title, "observing the cluster")
	switch {
	case m.waiting != "":
		now = m.waiting
	case len(m.replacing) > 1:
		now = describeReplacements(m.replacing, width)
	case len(m.replacing) == 1:
		now = describeAction(m.replacing[0])
	}
	return append(wrap(now, width, 2), indent(wrap(m.lastOutput, width-2, maxOutputLines))...)
}

// describeReplacements counts replacements, and names as many of their nodes as fit.
func describeReplacements(all []reconcile.Action, width int) string {
	count := "replacing " + humanize.Count(len(all), "node")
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

// probeRows returns the totals of each path to the API, and the failures of the last seconds. Where a path's name leaves its
// figures no room, they are below it.
func (m *model) probeRows(width int) []string {
	if len(m.paths) == 0 {
		return nil
	}
	byPath := map[probe.Path][]probe.Availability{}
	nameWidth := 0
	for _, a := range m.paths {
		byPath[a.Path], nameWidth = append(byPath[a.Path], a), max(nameWidth, len(a.Path))
	}
	var wide, narrow []string
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		sent, failed, longest := sumProbeResults(byPath[path])
		figures := []string{humanize.Thousands(sent) + " sent", humanize.Thousands(failed) + " failed", "longest gap " + report.FormatGap(longest)}
		wide = append(wide, fmt.Sprintf("%-*s  %s", nameWidth, path, strings.Join(figures, "  ")))
		narrow = append(append(narrow, string(path)), indent(packLines(width-2, "  ", figures...))...)
	}
	if maxWidth(wide) > width {
		wide = narrow
	}
	recent := m.failures[max(len(m.failures)-max(width, 0), 0):]
	return append(withHeading("probes", wide...), withHeading("failed", Sparkline(recent))...)
}

func (m *model) describeNextStep() string {
	s, ok := m.nextPlanStep()
	switch {
	case !ok:
		return "nothing: this is the last step"
	case s.NeedsApproval:
		return fmt.Sprintf("%d  (needs approval) %s", s.Number, s.Title)
	default:
		return fmt.Sprintf("%d  %s", s.Number, s.Title)
	}
}
