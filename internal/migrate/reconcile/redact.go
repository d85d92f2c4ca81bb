package reconcile

import (
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/redact"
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
