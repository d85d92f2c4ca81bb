package live

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// model is what is shown of a run. It has neither clock nor terminal.
type model struct {
	problem         plan.Problem
	operatorApplies bool
	pass            runstate.Pass
	began           time.Time // of the pass, which an earlier process may have begun
	stages          []stageProgress
	// step is zero until one begins, and done is the number of the last step before it.
	step plan.Planned
	done int
	left runstate.TimeLeft

	action     reconcile.Action   // zero between actions
	replacing  []reconcile.Action // replacements in progress, oldest first
	lastOutput string
	kopsRuns   bool        // the action has started kOps
	waits      []roll.Wait // oldest first
	waiting    string      // what the run waits for the operator to do; empty if there is nothing

	endSoak string // the command that ends the soak

	paths      []probe.Availability
	lastFailed time.Time // when a probe last failed

	interrupted bool
	keys        []Key
	keyResult   string // result of the last key
	// unconfirmed is the key that waits for its confirmation; nil if none does.
	unconfirmed *Key
}

// startPass shows a migration, rollback or abort after its last completed step: a resumed run may wait for approval before it
// starts a step.
func (m *model) startPass(cfg Config, pass runstate.Pass, now time.Time) {
	m.pass, m.began, m.stages = pass, now, measureStages(cfg, pass)
	if first, ok := lists.Find(cfg.Journal, func(e journal.Entry) bool {
		var b journal.BegunDetail
		return e.Kind == journal.Begun && e.Decode(&b) == nil && b.Pass == pass.Number
	}); ok {
		m.began = first.Time
	}
	m.step, m.done, m.left = plan.Planned{}, 0, runstate.TimeLeft{}
	if pass.Done < len(pass.Steps) {
		m.done = pass.Steps[pass.Done].Number - 1
	}
}

func (m *model) startStep(s plan.Planned) {
	m.step, m.done = s, s.Number-1
	m.startAction(reconcile.Action{})
}

// startAction shows an action in place of the one before. Only replacements overlap.
func (m *model) startAction(a reconcile.Action) {
	if !isReplacement(a) || len(m.replacing) == 0 {
		m.action, m.lastOutput, m.kopsRuns, m.waiting, m.replacing = a, "", false, "", nil
	}
	if isReplacement(a) {
		m.replacing = append(m.replacing, a)
	}
	switch stage := m.currentStage(); {
	case a.Manual: // Muster does not count the nodes that the operator replaces
		stage.total = 0
	case a.Roll != nil && !m.step.ID.IsCanary(): // the plan knows neither of autoscaling nor of what an earlier process has replaced
		stage.total = stage.replaced + len(a.Roll.Expected)
	}
}

// isReplacement reports whether an action replaces a node, or launches a canary for that.
func isReplacement(a reconcile.Action) bool { return a.Replaces > 0 || runstate.IsCanaryLaunch(a.ID) }

// currentStage returns the stage of the current step, or one that is not shown.
func (m *model) currentStage() *stageProgress {
	if i := slices.IndexFunc(m.stages, func(s stageProgress) bool { return s.has(m.step.Number) }); i >= 0 {
		return &m.stages[i]
	}
	return new(stageProgress)
}

func (m *model) endAction(a reconcile.Action, failure string) {
	if failure == "" {
		m.currentStage().replaced += a.Replaces
	}
	m.replacing = slices.DeleteFunc(m.replacing, func(r reconcile.Action) bool { return r.ID == a.ID || a.ID == runstate.RollID })
	if len(m.replacing) == 0 {
		m.action, m.lastOutput, m.kopsRuns = reconcile.Action{}, "", false
	}
}

// kopsTasks matches the line in which kOps counts the tasks of an update.
var kopsTasks = regexp.MustCompile(`Tasks: (\d+) done / (\d+) total`)

// setOutput shows a line of an action's output. Of kOps's log it shows only the progress: that log also advises commands, such as
// kops rolling-update cluster, which the operator must not run.
func (m *model) setOutput(line string) {
	log, ofKops := strings.CutPrefix(line, kopsbin.LogPrefix)
	switch tasks := kopsTasks.FindStringSubmatch(log); {
	case !ofKops && slices.ContainsFunc(m.waits, func(w roll.Wait) bool { return strings.HasSuffix(line, w.What) }):
		m.lastOutput = ""
	case !ofKops:
		m.lastOutput = line
	case tasks != nil:
		m.lastOutput, m.kopsRuns = "kOps has done "+tasks[1]+" of "+tasks[2]+" tasks.", true
	case !strings.HasPrefix(m.lastOutput, "kOps has done "):
		m.lastOutput, m.kopsRuns = "kOps is running.", true
	}
}

// isUpdating reports whether an interrupt may leave an update of kOps incomplete.
func (m *model) isUpdating() bool {
	return m.waiting == "" && !m.operatorApplies && (m.step.ID.ChangesTemplates() != "" || m.kopsRuns && m.step.ID.Replaces() == "")
}

func (m *model) setWait(w roll.Wait) {
	switch i := slices.IndexFunc(m.waits, func(old roll.Wait) bool { return old.Subject == w.Subject }); {
	case i >= 0 && w.What == "":
		m.waits = slices.Delete(m.waits, i, i+1)
	case i >= 0:
		m.waits[i] = w
	case w.What != "":
		m.waits = append(m.waits, w)
	}
}

// setAPIAvailability sets what probes have measured so far.
func (m *model) setAPIAvailability(all []probe.Availability, now time.Time) {
	_, before, _ := sumProbeResults(m.paths)
	if _, failed, _ := sumProbeResults(all); failed > before {
		m.lastFailed = now
	}
	m.paths = all
}

func sumProbeResults(all []probe.Availability) (sent, failed int, longestOutageMs float64) {
	for _, a := range all {
		sent += a.Sent
		failed += a.Failed
		longestOutageMs = max(longestOutageMs, a.Longest)
	}
	return sent, failed, longestOutageMs
}

func (m *model) isSoaking() bool {
	return slices.ContainsFunc(m.waits, func(w roll.Wait) bool { return w.IsSoak })
}

func (m *model) isAwaitingApproval() bool {
	next, ok := m.nextPlanStep()
	return m.waiting != "" && ok && next.NeedsApproval
}

// nextPlanStep returns the step after the current one; false after the last.
func (m *model) nextPlanStep() (plan.Planned, bool) {
	return lists.Find(m.pass.Steps, func(s plan.Planned) bool { return s.Number > max(m.step.Number, m.done) })
}
