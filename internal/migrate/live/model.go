package live

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

// model is what is shown of a run. It has neither clock nor terminal.
type model struct {
	plan        plan.File
	pass        runstate.Pass
	began       time.Time
	step        plan.Planned
	action      string
	activeGroup string             // the group of the current action
	replacing   []reconcile.Action // replacements in progress, oldest first
	progress    string             // nodes done and time left in the step's roll
	lastOutput  string
	gates       []journal.GateResult // the last few, oldest first
	groups      []group
	states      []string // the possible states of the cluster, as text
	paths       []probe.Availability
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

// bootFact is the fact of a group that is shown.
const bootFact = "boot path"

const (
	maxGates       = 3
	maxOutputLines = 3
	historyLen     = 40 // seconds
)

func newViewModel(cfg Config) model {
	m := model{plan: cfg.Plan, keys: cfg.Keys}
	for _, g := range cfg.Plan.Problem.Groups {
		m.groups = append(m.groups, group{name: g.Name, size: g.Size(), replaced: cfg.Replaced[g.Name], facts: map[string]string{}})
	}
	return m
}

func (m *model) setObservedClusterState(w reconcile.Snapshot) {
	m.states = lists.Map(w.States, plan.State.String)
	for _, f := range w.Facts {
		for i := range m.groups {
			if m.groups[i].name == f.Subject {
				m.groups[i].facts[f.What] = f.Value
			}
		}
	}
}

// startPass shows a migration, rollback or abort at its last completed step: a resumed run may wait for approval before
// it starts a step.
func (m *model) startPass(l runstate.Pass, now time.Time) {
	if m.pass, m.began = l, now; l.Done > 0 {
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
		m.action, m.activeGroup, m.lastOutput, m.waiting, m.gates, m.replacing = describeAction(a), a.Group, "", "", nil, nil
	}
	if a.Replaces > 0 {
		m.replacing = append(m.replacing, a)
	}
}

func (m *model) recordCheckResult(g journal.GateResult) {
	if g.Name == runstate.ValidationGate && g.Verdict == journal.Pass {
		m.progress = g.Reason
		return
	}
	if m.gates = append(m.gates, g); len(m.gates) > maxGates {
		m.gates = m.gates[1:]
	}
}

func (m *model) endAction(a reconcile.Action, errorTextIfFailed string) {
	for i := range m.groups {
		if errorTextIfFailed == "" && m.groups[i].name == a.Group {
			m.groups[i].replaced += a.Replaces
		}
	}
	m.replacing = slices.DeleteFunc(m.replacing, func(r reconcile.Action) bool { return r.ID == a.ID || a.ID == runstate.RollID })
	if len(m.replacing) == 0 {
		m.action, m.lastOutput = "", ""
	}
}

func (m *model) countNodesBeingReplaced(g group) (n int) {
	for _, a := range m.replacing {
		if a.Group == g.name {
			n += a.Replaces
		}
	}
	return n
}

// setAPIAvailability sets what probes have measured so far. It is called once a second.
func (m *model) setAPIAvailability(all []probe.Availability) {
	_, before, _ := sumProbeResults(m.paths)
	_, now, _ := sumProbeResults(all)
	m.paths = all
	if m.failures = append(m.failures, max(now-before, 0)); len(m.failures) > historyLen {
		m.failures = m.failures[1:]
	}
}

func sumProbeResults(all []probe.Availability) (sent, failed int, longestOutageMs float64) {
	for _, a := range all {
		sent += a.Sent
		failed += a.Failed
		longestOutageMs = max(longestOutageMs, a.Longest)
	}
	return sent, failed, longestOutageMs
}

func (m *model) isAwaitingApproval() bool {
	next, ok := m.nextPlanStep()
	return m.waiting != "" && ok && next.NeedsApproval
}

// nextPlanStep returns the step after the current one; false after the last.
func (m *model) nextPlanStep() (plan.Planned, bool) {
	return lists.Find(m.pass.Steps, func(s plan.Planned) bool { return s.Number > m.step.Number })
}
