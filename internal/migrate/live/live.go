// Package live shows the progress of a run. On a terminal it redraws a few lines at the bottom, below permanent ones:
// the state of each group, the current action, the gates, what probes measured, the next step. Elsewhere, such as in CI,
// it prints one plain line per event.
//
// It decides nothing; the caller defines what keys do.
//
// # Invariants
//
//   - What is drawn is a pure function of the events, the width and the time.
//   - No line is wider than the terminal, and no text shown can send it control sequences.
//   - From 40 columns on, no figure is cut: counts and times are wrapped, and other text is shortened between words.
//   - The terminal is in its previous state when Run returns.
package live

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/migrate/runstate"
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
	// Replaced is the number of nodes replaced by earlier runs of the plan, by group.
	Replaced map[string]int
	// Keys are the keys to read; none are read if empty.
	Keys []Key
	// Verbose prints a permanent line for every gate, not only for those that do not pass.
	Verbose bool
}

// Key is a key that does something during a run.
type Key struct {
	Rune  rune   // ASCII
	Label string // one or two words, shown with the key
	// ApprovalOnly is true for a key that is shown only while the run waits for approval.
	ApprovalOnly bool
	// Do handles the key and returns a message to show. Its context has a deadline of 30 s.
	Do func(ctx context.Context) (message string, err error)
}

// keyTimeout bounds Key.Do.
const keyTimeout = 30 * time.Second

// View shows one run. It implements [reconcile.Progress] and is safe for concurrent use.
type View struct {
	cfg         Config
	interactive bool // on a terminal; otherwise plain lines

	mu        sync.Mutex // guards the fields below
	screen    Screen
	model     model
	lastPlain time.Time // when figures were last printed
	stopped   bool
}

var _ reconcile.Progress = (*View)(nil)

// New returns a terminal view of a migration's progress. It shows nothing before [View.Run].
func New(cfg Config) *View {
	v := &View{cfg: cfg, model: newViewModel(cfg)}
	v.screen.Out, v.interactive = cfg.Out, CanRedraw(cfg.Out)
	return v
}

// redrawInterval is how often lines are redrawn without an event, because they show elapsed time.
const redrawInterval = 500 * time.Millisecond

// Run reads keys and redraws until ctx ends. It always returns nil.
func (v *View) Run(ctx context.Context) error {
	if !v.interactive {
		<-ctx.Done()
		return nil
	}
	var reading sync.WaitGroup
	if v.cfg.In != nil && len(v.cfg.Keys) > 0 {
		restore, err := rawMode(v.cfg.In)
		if err == nil {
			defer restore()
			reading.Go(func() { v.readKeys(ctx, v.cfg.In) })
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
	v.stopped = true
	v.screen.Clear()
	return nil
}

// emptyReadDelay is the pause after a read without a key.
const emptyReadDelay = 100 * time.Millisecond

// readKeys handles keys until ctx ends. Reads of the terminal do not wait; see rawMode.
func (v *View) readKeys(ctx context.Context, in io.Reader) {
	var b [1]byte
	for ctx.Err() == nil {
		n, err := in.Read(b[:])
		if err != nil && err != io.EOF {
			return
		}
		if n == 0 {
			select {
			case <-ctx.Done():
			case <-time.After(emptyReadDelay):
			}
			continue
		}
		for _, k := range v.cfg.Keys {
			if rune(b[0]) == k.Rune {
				v.handleKey(ctx, k)
			}
		}
	}
}

func (v *View) handleKey(ctx context.Context, k Key) {
	v.updateModelAndRedraw(func(m *model) { m.keyResult = k.Label + " ..." })
	ctx, cancel := context.WithTimeout(ctx, keyTimeout)
	defer cancel()
	message, err := k.Do(ctx)
	if err != nil {
		message = k.Label + ": " + err.Error()
	}
	v.updateModelAndRedraw(func(m *model) { m.keyResult = message })
}

func (v *View) updateModelAndRedraw(change func(*model)) {
	v.mu.Lock()
	defer v.mu.Unlock()
	change(&v.model)
	if v.interactive && !v.stopped {
		v.draw()
	}
}

// draw draws the model. The caller holds mu.
func (v *View) draw() {
	if spool, ok := v.cfg.Out.(*Spool); ok && spool.isBehind() { // a later picture replaces this one anyway
		return
	}
	width, height := v.screen.UsableSize()
	v.screen.Draw(v.model.lines(width, height, time.Now()))
}

// printLine prints a permanent line, above what is drawn.
func (v *View) printLine(format string, args ...any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	text := removeControlCharacters(fmt.Sprintf(format, args...))
	if v.interactive && !v.stopped {
		v.screen.PrintAbove(text)
		v.draw()
		return
	}
	fmt.Fprintln(v.cfg.Out, text)
}

// Started shows that a migration, rollback or abort begins or resumes, with its number of steps and how many are done.
func (v *View) Started(l runstate.Pass) {
	v.updateModelAndRedraw(func(m *model) { m.startPass(l, time.Now()) })
	what := ""
	if l.Direction != journal.Forward {
		what = l.Direction.Label() + " of "
	}
	v.printLine("%s%s   %s   %s, %d done", what, v.cfg.Plan.Problem.Cluster, describeModes(v.cfg.Plan.Problem, l.Direction), humanize.Count(len(l.Steps), "step"), l.Done)
}

// Observed updates the view with a new snapshot of the cluster's state and its instance groups.
func (v *View) Observed(w reconcile.Snapshot) {
	v.updateModelAndRedraw(func(m *model) { m.setObservedClusterState(w) })
}

// Step shows that a plan step begins, and prints its number and title.
func (v *View) Step(s plan.Planned) {
	v.updateModelAndRedraw(func(m *model) { m.startStep(s) })
	v.mu.Lock()
	steps := len(v.model.pass.Steps)
	v.mu.Unlock()
	v.printLine("step %2d/%d  %s", s.Number, steps, s.Title)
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

// Output shows a line of the current action's output. In verbose or non-interactive mode it also prints it.
func (v *View) Output(text string) {
	v.updateModelAndRedraw(func(m *model) { m.lastOutput = text })
	if v.cfg.Verbose || !v.interactive {
		v.printLine("              %s", text)
	}
}

// Gate shows the result of a check, and prints it if it did not pass or the view is verbose.
func (v *View) Gate(node string, g journal.GateResult) {
	v.updateModelAndRedraw(func(m *model) { m.recordCheckResult(g) })
	if v.cfg.Verbose || g.Verdict != journal.Pass {
		v.printLine("            check %-8s %s: %s (%s)", g.Verdict, strings.TrimSpace(node+" "+g.Name), g.Reason, humanize.Duration(g.Took))
	}
}

// Outcome shows that an action has ended; problem is empty on success. It prints failures and node replacements.
func (v *View) Outcome(a reconcile.Action, problem string) {
	v.updateModelAndRedraw(func(m *model) { m.endAction(a, problem) })
	switch {
	case problem != "":
		if v.interactive && !v.cfg.Verbose { // the command ends with the whole message, on the same screen
			problem, _, _ = strings.Cut(problem, "; ")
		}
		v.printLine("            not done: %s: %s", describeAction(a), problem)
	case a.Replaces > 0:
		v.printLine("            done: %s", describeAction(a))
	}
}

// Waiting shows what the run waits for, and prints how the operator can make it continue.
func (v *View) Waiting(what, how string) {
	v.updateModelAndRedraw(func(m *model) { m.waiting = what })
	v.printLine("%s", what)
	for line := range strings.SplitSeq(how, "\n") {
		v.printLine("%s", line)
	}
}

// Note prints an indented message as a permanent line.
func (v *View) Note(text string) { v.printLine("            %s", text) }

// plainInterval is how often plain output includes what probes measured.
const plainInterval = time.Minute

// Measured shows the API availability that probes have measured. In non-interactive mode it prints totals periodically.
func (v *View) Measured(all []probe.Availability) {
	v.updateModelAndRedraw(func(m *model) { m.setAPIAvailability(all) })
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
		sent, failed, longest := sumProbeResults(all)
		v.printLine("            %s, %s failed, longest gap %s", humanize.Count(sent, "probe"), humanize.Thousands(failed), report.FormatGap(longest))
	}
}

func describeAction(a reconcile.Action) string {
	if a.Node == "" || strings.Contains(a.What, a.Node) {
		return a.What
	}
	return a.Node + ": " + a.What
}
