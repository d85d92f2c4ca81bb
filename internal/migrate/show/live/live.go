// Package live shows the progress of a run. On a terminal it redraws a few lines at the bottom, below permanent ones:
// the stages, the time left, the current action, what it waits for, and what probes measured. Elsewhere, such as in CI,
// it prints one plain line per event.
//
// It decides nothing; the caller defines what keys do.
//
// # Invariants
//
//   - What is drawn is a pure function of the events, the width and the time.
//   - No line is wider than the terminal, and no text shown can send it control sequences.
//   - From 40 columns on, nothing is cut off: text is wrapped between words and figures.
//   - The terminal is in its previous state when Run returns.
//   - A key acts only if it was pressed by itself during Run. Pasted text does nothing.
package live

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/shell"
)

// Config configures the output of a View and its keys.
type Config struct {
	// Out is the output. Required. Lines are redrawn only if it is a terminal that supports it. Events wait for it, unless it is
	// a [Spool].
	Out io.Writer
	// In is read for keys if it is a terminal; nil means no keys.
	In *os.File
	// Plan is the plan being carried out. Required.
	Plan plan.File
	// Stages are those of the plan. Default none.
	Stages []Stage
	// Journal has the entries that earlier processes of the run have written. Default none.
	Journal []journal.Entry
	// OperatorApplies means that the operator applies the steps, with the commands that the actions log.
	OperatorApplies bool
	// Keys are the keys to read; none are read if empty.
	Keys []Key
	// EndSoak is the command that ends the soak.
	EndSoak shell.Line
	// Verbose prints a permanent line for every gate, action and line of output.
	Verbose bool
}

// View shows one run. It implements [reconcile.Progress] and is safe for concurrent use.
type View struct {
	cfg         Config
	interactive bool                 // on a terminal; otherwise plain lines
	earlier     []probe.Availability // what earlier processes of the run have measured

	mu        sync.Mutex // guards the fields below
	screen    Screen
	model     model
	lastPlain time.Time // when figures were last printed
	soakEnd   time.Time // as last printed
	stopped   bool
	lent      bool               // another program has the terminal
	keyboard  *keyboard.Keyboard // nil unless keys are read
}

var (
	_ reconcile.Progress   = (*View)(nil)
	_ reconcile.Timekeeper = (*View)(nil)
)

// New returns a terminal view of a migration's progress. It shows nothing before [View.Run].
func New(cfg Config) *View {
	v := &View{cfg: cfg, model: model{problem: cfg.Plan.Problem, operatorApplies: cfg.OperatorApplies, keys: cfg.Keys, endSoak: cfg.EndSoak.String()}}
	v.screen.Out, v.screen.color, v.interactive = cfg.Out, wantsColor(), CanRedraw(cfg.Out)
	for _, e := range cfg.Journal {
		var measured struct{ Availability []probe.Availability }
		if e.Decode(&measured) == nil {
			v.earlier = append(v.earlier, measured.Availability...)
		}
	}
	v.model.paths = v.earlier
	return v
}

// redrawInterval is how often lines are redrawn without an event, because they show elapsed time.
const redrawInterval = 500 * time.Millisecond

// Run reads keys and redraws until ctx ends. It always returns nil.
func (v *View) Run(ctx context.Context) error {
	var reporting sync.WaitGroup
	reporting.Go(func() { v.reportSlowStart(ctx) })
	defer reporting.Wait()

	if !v.interactive {
		<-ctx.Done()
		return nil
	}
	var reading sync.WaitGroup
	if v.cfg.In != nil && len(v.cfg.Keys) > 0 {
		keys, err := keyboard.Open(v.cfg.In)
		if err == nil {
			defer keys.Close()
			v.useKeyboard(keys)
			reading.Go(func() { v.readKeys(ctx, keys.ReadKey) })
		} else {
			v.updateModelAndRedraw(func(m *model) { m.keys = nil })
		}
	}
	tick := time.NewTicker(redrawInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		v.updateModelAndRedraw(func(*model) {})
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	reading.Wait()
	v.mu.Lock()
	defer v.mu.Unlock()
	v.stopped, v.keyboard = true, nil
	v.screen.Clear()
	return nil
}

// slowStart is how often the view says that the run has not begun yet.
const slowStart = 30 * time.Second

// reportSlowStart prints a line now and then until the run begins, before which nothing is drawn.
func (v *View) reportSlowStart(ctx context.Context) {
	for waited := slowStart; ; waited += slowStart {
		select {
		case <-ctx.Done():
			return
		case <-time.After(slowStart):
		}

		hasBegun := false
		v.updateModelAndRedraw(func(m *model) { hasBegun = !m.began.IsZero() })
		if hasBegun {
			return
		}
		v.printLine("Taking the lock and reading the run ... %s", humanize.Duration(waited))
	}
}

func (v *View) useKeyboard(keys *keyboard.Keyboard) {
	v.mu.Lock()
	defer v.mu.Unlock()

	v.keyboard = keys
	if v.lent {
		keys.Suspend(v.cfg.Out)
	}
}

// LendTerminal lets another program ask a question. Until takeBack is called, the view reads no keys, and prints only permanent lines.
func (v *View) LendTerminal() (takeBack func()) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.isDrawing() {
		v.screen.Clear()
	}
	v.lent = true
	if v.keyboard != nil {
		v.keyboard.Suspend(v.cfg.Out)
	}

	return func() {
		v.updateModelAndRedraw(func(*model) {
			v.lent = false
			if v.keyboard != nil {
				v.keyboard.Resume(v.cfg.Out)
			}
		})
	}
}

// isDrawing reports whether the lines at the bottom are redrawn now. The caller holds mu.
func (v *View) isDrawing() bool { return v.interactive && !v.stopped && !v.lent }

func (v *View) updateModelAndRedraw(change func(*model)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.model)
	if v.isDrawing() {
		v.draw()
	}
}

// draw draws the model. The caller holds mu.
func (v *View) draw() {
	if spool, ok := v.cfg.Out.(*Spool); ok && spool.isBehind() { // a later picture replaces this one anyway
		return
	}
	width, height := v.screen.UsableSize()
	v.screen.drawRows(v.model.rows(width, height, time.Now()))
}

// printLine prints a permanent line, above what is drawn.
func (v *View) printLine(format string, args ...any) { v.printStyled(plain, format, args...) }

func (v *View) printStyled(s style, format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	text := removeControlCharacters(fmt.Sprintf(format, args...))
	if v.isDrawing() {
		v.screen.printAbove(s, text)
		v.draw()
		return
	}
	fmt.Fprintln(v.cfg.Out, text)
}

// Started shows that a migration, rollback or abort begins or resumes, with its number of steps and how many are done.
func (v *View) Started(l runstate.Pass) {
	v.updateModelAndRedraw(func(m *model) { m.startPass(v.cfg, l, time.Now()) })
	what := ""
	if l.Direction != journal.Forward {
		what = l.Direction.Label() + " of "
	}
	zone := ""
	if v.interactive {
		zone = "   times in UTC"
	}
	v.printLine("%s%s   %s   %s, %d done%s", what, v.cfg.Plan.Problem.Cluster, describeModes(v.cfg.Plan.Problem, l.Direction), humanize.Count(len(l.Steps), "step"), l.Done, zone)
}

// Observed implements [reconcile.Progress]. The view shows nothing of a snapshot.
func (*View) Observed(reconcile.Snapshot) {}

// Step shows that a plan step begins, and prints its number and title.
func (v *View) Step(s plan.Planned) {
	steps := 0
	v.updateModelAndRedraw(func(m *model) { m.startStep(s); steps = m.lastStepNumber() })
	v.printLine("step %2d/%d  %s%s", s.Number, steps, v.timeOfDay(), s.Title)
}

// Acting shows the action that begins. In verbose or non-interactive mode it also prints it.
func (v *View) Acting(a reconcile.Action) {
	title := ""
	v.updateModelAndRedraw(func(m *model) { m.startAction(a); title = m.step.Title })
	// The only action of a step has the step's title, which was printed just before.
	if (v.cfg.Verbose || !v.interactive) && describeAction(a) != title {
		v.printLine("            %s", describeAction(a))
	}
}

// Output shows a line of the current action's output, or prints it if it is an instruction to the operator. In verbose or
// non-interactive mode it always prints it.
func (v *View) Output(text string) {
	instructs := v.cfg.OperatorApplies && !strings.HasPrefix(text, kopsbin.LogPrefix)
	if !instructs {
		v.updateModelAndRedraw(func(m *model) { m.setOutput(text) })
	}
	if v.cfg.Verbose || !v.interactive || instructs {
		v.printLine("              %s", text)
	}
}

// Gate prints the result of a check if it did not pass or the view is verbose.
func (v *View) Gate(node string, g journal.GateResult) {
	color := map[journal.Verdict]style{journal.Fail: red, journal.Unknown: yellow}[g.Verdict]
	if v.cfg.Verbose || g.Verdict != journal.Pass {
		v.printStyled(color, "            check %-8s %s: %s (%s)", g.Verdict, strings.TrimSpace(node+" "+g.Name), g.Reason, humanize.Duration(g.Took))
	}
}

// Outcome shows that an action has ended; problem is empty on success. It prints failures and node replacements.
func (v *View) Outcome(a reconcile.Action, problem string) {
	v.updateModelAndRedraw(func(m *model) { m.endAction(a, problem) })
	switch {
	case problem != "":
		color := red
		if problem == runstate.EndedInterrupted {
			color = yellow
		}

		what := describeAction(a)
		if !v.interactive || v.cfg.Verbose { // in a terminal, the command ends with the reason on the same screen
			what += ": " + problem
		}
		v.printStyled(color, "            not done: %s", what)
	case isReplacement(a):
		v.printStyled(green, "            %sdone: %s", v.timeOfDay(), describeAction(a))
	}
}

// Waiting shows what the run waits for, and prints how the operator can make it continue.
func (v *View) Waiting(what, how string) {
	v.updateModelAndRedraw(func(m *model) { m.waiting = what })
	v.printStyled(yellow, "%s", what)
	for line := range strings.SplitSeq(how, "\n") {
		v.printLine("%s", line)
	}
}

// Interrupted acknowledges an interrupt at once, since the cleanup that follows can take minutes.
func (v *View) Interrupted() {
	v.updateModelAndRedraw(func(m *model) { m.interrupted, m.keys, m.unconfirmed = true, nil, nil })
	v.printStyled(yellow, "Interrupted: cleaning up, for at most %s. Do not kill this process.", humanize.Duration(reconcile.RollCleanupTimeout))
}

// Note prints an indented message as a permanent line.
func (v *View) Note(text string) {
	color := plain
	if strings.HasPrefix(text, "warning: ") {
		color = yellow
	}
	v.printStyled(color, "            %s", text)
}

// Warn prints a warning that is about no step.
func (v *View) Warn(text string) { v.printStyled(yellow, "Warning: %s", text) }

// Awaiting shows what the run waits for, and until when. In non-interactive mode it prints a wait for the soak, once.
func (v *View) Awaiting(w roll.Wait) {
	isNews := false
	v.updateModelAndRedraw(func(m *model) {
		m.setWait(w)
		isNews = reconcile.IsSoakNews(w, v.soakEnd)
		if isNews {
			v.soakEnd = w.Until
		}
	})

	if isNews && !v.interactive {
		v.printLine("            %s; then the run goes on", w.What)
		v.printLine("            to end the soak now: %s", v.cfg.EndSoak)
	}
}

// Estimated shows the time that is left, and the title of the current step, which changes with the limit.
func (v *View) Estimated(current plan.Planned, left runstate.TimeLeft) {
	v.updateModelAndRedraw(func(m *model) {
		m.left = left
		if current.Number == m.step.Number {
			m.step.Title = current.Title
		}
	})
}

// timeOfDay returns the time for a permanent line in a terminal. A log has timestamps of its own.
func (v *View) timeOfDay() string {
	if !v.interactive {
		return ""
	}
	return time.Now().UTC().Format("15:04  ")
}

// plainInterval is how often plain output includes what probes measured.
const plainInterval = time.Minute

// Measured shows the API availability that probes have measured. In non-interactive mode it prints totals periodically.
func (v *View) Measured(all []probe.Availability) {
	all = slices.Concat(v.earlier, all)
	v.updateModelAndRedraw(func(m *model) { m.setAPIAvailability(all, time.Now()) })
	if v.interactive {
		return
	}
	v.mu.Lock()
	due := time.Since(v.lastPlain) >= plainInterval
	if due {
		v.lastPlain = time.Now()
	}
	v.mu.Unlock()
	if due {
		sent, _, longest := sumProbeResults(all)
		v.printLine("            %s, longest gap %s", humanize.Count(sent, "probe"), report.FormatGap(longest))
	}
}

func describeAction(a reconcile.Action) string {
	if a.Node == "" || strings.Contains(a.What, a.Node) {
		return a.What
	}
	return a.Node + ": " + a.What
}
