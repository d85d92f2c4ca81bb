package reconcile

import (
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/words"
)

// redactedProgress removes secrets from the text that a run shows, as the journal does from what it stores.
type redactedProgress struct{ Progress }

func (p redactedProgress) Said(line string) { p.Progress.Said(words.Redact(line)) }

func (p redactedProgress) Note(text string) { p.Progress.Note(words.Redact(text)) }

func (p redactedProgress) Waiting(what, how string) { p.Progress.Waiting(words.Redact(what), how) }

func (p redactedProgress) Outcome(a Action, failure string) {
	p.Progress.Outcome(a, words.Redact(failure))
}

func (p redactedProgress) Gate(node string, g report.Gate) {
	g.Reason = words.Redact(g.Reason)
	p.Progress.Gate(node, g)
}
