package reconcile

import (
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// redactedProgress removes secrets from the text that a run shows, as the journal does from what it stores.
type redactedProgress struct{ Progress }

func (p redactedProgress) Output(line string) { p.Progress.Output(redact.Text(line)) }

func (p redactedProgress) Note(text string) { p.Progress.Note(redact.Text(text)) }

func (p redactedProgress) Waiting(what, how string) { p.Progress.Waiting(redact.Text(what), how) }

func (p redactedProgress) Outcome(a Action, failure string) {
	p.Progress.Outcome(a, redact.Text(failure))
}

func (p redactedProgress) Gate(node string, g journal.GateResult) {
	g.Reason = redact.Text(g.Reason)
	p.Progress.Gate(node, g)
}

// timekeeper passes events on to a run's [Progress] if that is a [Timekeeper], without secrets. Its zero value discards them.
type timekeeper struct{ progress Progress }

func (t timekeeper) Awaiting(w roll.Wait) {
	if to, ok := t.progress.(Timekeeper); ok {
		w.What = redact.Text(w.What)
		to.Awaiting(w)
	}
}
