package live

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lab/probe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// model is what is shown of a run. It has neither clock nor terminal.
type model struct {
	plan        plan.File
	leg         reconcile.Leg
	began       time.Time
	step        plan.Planned
	action      string
	activeGroup string             // the group of the current action
	replacing   []reconcile.Action // replacements in progress, oldest first
	progress    string             // nodes done and time left in the step's roll
	said        string
	gates       []report.Gate // the last few, oldest first
	groups      []group
	states      []string // the possible states of the cluster, as text
	paths       []report.Availability
	failures    []int // failed probes in each of the last seconds

	waiting   string // what the run waits for; empty if it does not wait
	keys      []Key
	keyResult string // result of the last key
}

// group is what is shown of an instance group.
type group struct {
	name     string
	size     int
	replaced int
	facts    map[string]string // by plan.Fact.What
}

// The facts of a group that are shown.
const (
	bootFact        = "boot path"
	generationsFact = "generations"
)

const (
	maxGates     = 3
	maxSaidLines = 3
	historyLen   = 40 // seconds
)

func newModel(cfg Config) model {
	m := model{plan: cfg.Plan, keys: cfg.Keys}
	for _, g := range cfg.Plan.Problem.Groups {
		m.groups = append(m.groups, group{name: g.Name, size: g.Size(), replaced: cfg.Replaced[g.Name], facts: map[string]string{}})
	}
	return m
}

func (m *model) setWorld(w reconcile.World) {
	m.states = nil
	for _, s := range w.States {
		m.states = append(m.states, s.String())
	}
	for _, f := range w.Facts {
		for i := range m.groups {
			if m.groups[i].name == f.Subject {
				m.groups[i].facts[f.What] = f.Value
			}
		}
	}
}

// startLeg begins after the last step that is done: a run that is resumed may wait for approval before it starts a step.
func (m *model) startLeg(l reconcile.Leg, now time.Time) {
	if m.leg, m.began = l, now; l.Done > 0 {
		m.startStep(plan.Planned{Number: l.Steps[l.Done-1].Number})
	}
}

func (m *model) startStep(s plan.Planned) {
	m.step, m.progress = s, ""
	m.startAction(reconcile.Action{})
}

// startAction shows an action in place of the one before. Only replacements overlap.
func (m *model) startAction(a reconcile.Action) {
	if a.Replaces == 0 || len(m.replacing) == 0 {
		m.action, m.activeGroup, m.said, m.waiting, m.gates, m.replacing = describe(a), a.Group, "", "", nil, nil
	}
	if a.Replaces > 0 {
		m.replacing = append(m.replacing, a)
	}
}

func (m *model) gate(g report.Gate) {
	if g.Name == reconcile.ValidationGate && g.Verdict == report.Pass {
		m.progress = g.Reason
		return
	}
	if m.gates = append(m.gates, g); len(m.gates) > maxGates {
		m.gates = m.gates[1:]
	}
}

func (m *model) endAction(a reconcile.Action, problem string) {
	for i := range m.groups {
		if problem == "" && m.groups[i].name == a.Group {
			m.groups[i].replaced += a.Replaces
		}
	}
	m.replacing = slices.DeleteFunc(m.replacing, func(r reconcile.Action) bool { return r.ID == a.ID || a.ID == reconcile.RollID })
	if len(m.replacing) == 0 {
		m.action, m.said = "", ""
	}
}

// inProgress counts a group's nodes that are being replaced.
func (m *model) inProgress(g group) (n int) {
	for _, a := range m.replacing {
		if a.Group == g.name {
			n += a.Replaces
		}
	}
	return n
}

// setPaths sets what probes have measured so far. It is called once a second.
func (m *model) setPaths(all []report.Availability) {
	_, before, _ := sumPaths(m.paths)
	_, now, _ := sumPaths(all)
	m.paths = all
	if m.failures = append(m.failures, max(now-before, 0)); len(m.failures) > historyLen {
		m.failures = m.failures[1:]
	}
}

func sumPaths(all []report.Availability) (sent, failed int, longest float64) {
	for _, a := range all {
		sent += a.Sent
		failed += a.Failed
		longest = max(longest, a.Longest)
	}
	return sent, failed, longest
}

// lines returns at most height lines of at most width characters. Without room for all groups, those where nothing
// happens are summarized.
func (m *model) lines(width, height int, now time.Time) []string {
	if len(m.leg.Steps) == 0 {
		return nil
	}
	p := m.plan.Problem
	top := []string{
		strings.Repeat("─", max(width, 0)),
		row("run", "%s   %s -> %s   step %d/%d   %s", p.Cluster, p.From, p.To, m.step.Number, len(m.leg.Steps), now.Sub(m.began).Round(time.Second)),
	}
	rest := m.lowerLines(width, maxGates)
	for gates := maxGates - 1; gates >= 0 && len(top)+1+len(rest) > height; gates-- {
		rest = m.lowerLines(width, gates)
	}
	all := slices.Concat(top, m.groupLines(width, height-len(top)-len(rest)), rest)
	for i, l := range all {
		all[i] = truncate(l, width)
	}
	return all[:min(len(all), max(height, 0))]
}

// lowerLines returns the lines below the groups, with at most the given number of gates.
func (m *model) lowerLines(width, gates int) (lines []string) {
	add := func(head, format string, args ...any) { lines = append(lines, row(head, format, args...)) }
	if m.progress != "" {
		add("nodes", "%s", m.progress)
	}
	m.worldLines(add, width)
	m.nowLines(add, width-headWidth, gates)
	m.pathLines(add, width-headWidth)
	add("next", "%s", m.nextText())
	m.keyLines(add)
	return lines
}

// headWidth is the width of a line's heading.
const headWidth = 8

// row formats a line with a heading; a continuation line has an empty one.
func row(head, format string, args ...any) string {
	return fmt.Sprintf(" %-*s", headWidth-1, head) + fmt.Sprintf(format, args...)
}

// groupLines returns a line for each group, in at most room lines.
func (m *model) groupLines(width, room int) (lines []string) {
	shown := m.groups
	if len(shown) > max(room, 1) {
		shown = slices.Clone(shown)
		slices.SortStableFunc(shown, func(a, b group) int { return cmp.Compare(m.groupRank(a), m.groupRank(b)) })
		shown = shown[:max(room-1, 0)]
	}
	nameWidth := 0
	for _, g := range shown {
		nameWidth = max(nameWidth, len(g.name))
	}
	head := "groups"
	for _, g := range shown {
		lines = append(lines, row(head, "%s", g.line(nameWidth, width-headWidth, m.inProgress(g))))
		head = ""
	}
	if left := len(m.groups) - len(shown); left > 0 {
		replaced, size := 0, 0
		for _, g := range m.groups {
			if !slices.ContainsFunc(shown, func(s group) bool { return s.name == g.name }) {
				replaced += g.replaced
				size += g.size
			}
		}
		more := fmt.Sprintf("%d more", left)
		if len(shown) == 0 {
			more = fmt.Sprintf("all %d", left)
		}
		lines = append(lines, row(head, "%s: %d of %d nodes replaced", more, replaced, size))
	}
	return lines
}

// groupRank sorts groups: those where something happens first, those that are done last.
func (m *model) groupRank(g group) int {
	switch {
	case g.name == m.activeGroup || m.inProgress(g) > 0 || g.replaced > 0 && g.replaced < g.size:
		return 0
	case g.replaced == 0:
		return 1
	default:
		return 2
	}
}

// worldLines adds the state of the cluster, in at most two lines.
func (m *model) worldLines(add func(head, format string, args ...any), width int) {
	if len(m.states) == 0 {
		return
	}
	text := m.states[0]
	if len(m.states) > 1 {
		text = fmt.Sprintf("one of %d, such as: %s", len(m.states), text)
	}
	head := row("world", "")
	// A state is a list: break the line after an item.
	if cut := strings.LastIndex(text[:min(len(text), max(width-len(head), 0))], "; "); len(head)+len(text) > width && cut > 0 {
		add("world", "%s", text[:cut+1])
		add("", "%s", text[cut+2:])
		return
	}
	add("world", "%s", text)
}

// keyLines adds the keys, and the result of the last one pressed.
func (m *model) keyLines(add func(head, format string, args ...any)) {
	var parts []string
	for _, k := range m.keys {
		if !k.Holding || m.holding() {
			parts = append(parts, fmt.Sprintf("%c %s", k.Rune, k.Does))
		}
	}
	if len(parts) > 0 {
		add("keys", "%s", strings.Join(parts, "   "))
	}
	if m.keyResult != "" {
		add("", "%s", m.keyResult)
	}
}

// holding reports whether the run waits at a hold.
func (m *model) holding() bool {
	next, ok := m.nextStep()
	return m.waiting != "" && ok && next.Hold
}

// nowLines adds the current action and its last gates.
func (m *model) nowLines(add func(head, format string, args ...any), width, gates int) {
	switch {
	case m.waiting != "":
		add("now", "WAITS: %s", m.waiting)
	case len(m.replacing) > 1:
		add("now", "%s", describeReplacements(m.replacing, width))
	case len(m.replacing) == 1:
		add("now", "%s", describe(m.replacing[0]))
	case m.action != "":
		add("now", "%s", m.action)
	default:
		add("now", "%s", cmp.Or(m.step.Title, "looks at the cluster"))
	}
	for _, line := range wrap(m.said, width-2, maxSaidLines) {
		add("", "  %s", line)
	}
	head := "gates"
	for _, g := range m.gates[max(len(m.gates)-gates, 0):] {
		add(head, "%-7s %s: %s", g.Verdict, g.Name, g.Reason)
		head = ""
	}
}

// describeReplacements counts replacements, and names as many of their nodes as fit.
func describeReplacements(all []reconcile.Action, width int) string {
	count := fmt.Sprintf("replacing %d nodes", len(all))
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

// pathLines adds a line for each path, and the failures of the last seconds. Without room it leaves out the number of probe
// sources and then shortens names, so that no figure is cut.
func (m *model) pathLines(add func(head, format string, args ...any), width int) {
	if len(m.paths) == 0 {
		return
	}
	byPath := map[probe.Path][]report.Availability{}
	var order []probe.Path
	for _, a := range m.paths {
		if byPath[a.Path] == nil {
			order = append(order, a.Path)
		}
		byPath[a.Path] = append(byPath[a.Path], a)
	}
	slices.Sort(order)
	var names, figures, short []string
	for _, path := range order {
		sent, failed, longest := sumPaths(byPath[path])
		names = append(names, fmt.Sprintf("%-14s", path))
		figures = append(figures, fmt.Sprintf(" %6d sent from %-8s  %d failed   longest gap %s", sent, places(len(byPath[path])), failed, formatMillis(longest)))
		short = append(short, fmt.Sprintf(" %6d sent  %d failed  longest gap %s", sent, failed, formatMillis(longest)))
	}
	if widest(names)+widest(figures) > width {
		figures = short
	}
	head, nameWidth := "paths", max(min(widest(names), width-widest(figures)), 1)
	for i, name := range names {
		add(head, "%-*s%s", nameWidth, truncate(strings.TrimSpace(name), nameWidth), figures[i])
		head = ""
	}
	add("failed", "%s", Sparkline(m.failures))
}

func places(n int) string {
	if n == 1 {
		return "1 place"
	}
	return fmt.Sprintf("%d places", n)
}

// nextStep returns the step after the current one; false after the last.
func (m *model) nextStep() (plan.Planned, bool) {
	i := slices.IndexFunc(m.leg.Steps, func(s plan.Planned) bool { return s.Number > m.step.Number })
	if i < 0 {
		return plan.Planned{}, false
	}
	return m.leg.Steps[i], true
}

// nextText describes the next step.
func (m *model) nextText() string {
	s, ok := m.nextStep()
	switch {
	case !ok:
		return "nothing: this is the last step"
	case s.Hold:
		return fmt.Sprintf("%d  %s (waits for approval)", s.Number, s.Title)
	default:
		return fmt.Sprintf("%d  %s", s.Number, s.Title)
	}
}

// line returns the line of a group, with its name padded to nameWidth characters. It leaves out the details that do not fit.
func (g group) line(nameWidth, width, inProgress int) string {
	parts := []string{fmt.Sprintf("%-*s   %d of %d replaced", nameWidth, g.name, g.replaced, g.size)}
	if inProgress > 0 {
		parts = append(parts, fmt.Sprintf("%d in progress", inProgress))
	}
	if v := g.facts[bootFact]; v != "" {
		parts = append(parts, "boots by "+v)
	}
	if v := g.facts[generationsFact]; v != "" {
		parts = append(parts, "alive: "+v)
	}
	for len(parts) > 1 && len(strings.Join(parts, "   ")) > width {
		parts = parts[:len(parts)-1]
	}
	return strings.Join(parts, "   ")
}
