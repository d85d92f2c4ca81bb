package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/page"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// A Request is an approval, a pause, an abort or a change of a limit. Unlike a [Command], it has the time at which the operator made it,
// and need not have reached the run. One that only the journal has is given with the time and the author of its entry.
type Request struct {
	Command
	// PickedUp is when a process first acted on it; zero if none has.
	PickedUp time.Time `json:"pickedUp,omitzero"`
	// Ended is set for a pause that is over.
	Ended time.Time `json:"ended,omitzero"`
}

// A storedRequest is one of the control object, with the text of the note in which a process journals it.
type storedRequest struct {
	Request
	note string
}

func newRequest(what, note string, r runstate.Request) storedRequest {
	if r.Why != "" {
		what += ": " + redact.Text(r.Why)
	}

	return storedRequest{Request{Command: Command{At: r.At, By: r.By, What: what}}, redact.Text(note)}
}

// requestsIn returns the requests that a run's control object has.
func requestsIn(c runstate.Control) (all []storedRequest) {
	for _, a := range c.Approvals {
		number, id, _ := strings.Cut(a.Step, " ")
		r := newRequest(fmt.Sprintf("approved step %s (%s)", number, id), "approved "+a.String(), a.Request)
		r.Direction, r.Step = journal.Forward, a.Step
		all = append(all, r)
	}

	for _, a := range c.WithoutBackup {
		r := newRequest("allowed step "+a.Step+" without a usable backup of etcd", "", a.Request)
		r.Direction, r.Step, r.PickedUp = journal.Forward, a.Step, a.At // no note says when a process has read it
		all = append(all, r)
	}

	pauses := c.EndedPauses
	if c.Paused != nil {
		pauses = append(slices.Clone(pauses), runstate.EndedPause{Request: *c.Paused})
	}
	for _, pause := range pauses {
		r := newRequest("paused the run", "paused "+pause.String(), pause.Request)
		r.Ended = pause.Ended
		all = append(all, r)
	}

	if c.Abort != nil {
		all = append(all, newRequest("requested an abort", "abort requested "+c.Abort.String(), *c.Abort))
	}
	for _, change := range c.Limits() {
		all = append(all, newRequest("set "+change.Flag+" "+change.Value, change.String(), change.Request))
	}

	return all
}

// addRequest joins a journal's note with the request that it is about: the last one with its text that was made before it.
func (b *builder) addRequest(c Command) {
	// The operator's clock and that of the process may differ.
	const clockSkew = time.Minute

	for i, r := range slices.Backward(b.stored) {
		isAboutIt := r.note == c.What && (r.Step == "" || r.Step == c.Step)
		if !isAboutIt || r.At.After(c.At.Add(clockSkew)) {
			continue
		}

		if r.PickedUp.IsZero() {
			r.PickedUp, r.At = c.At, cmp.Or(r.At, c.At)
			r.Direction, r.Step = c.Direction, c.Step
			b.stored[i] = r
		}
		return
	}

	b.m.Requests = append(b.m.Requests, Request{Command: c, PickedUp: c.At})
}

// sortRequests adds the stored requests to those that only the journal has, and puts all in the order in which they were made.
func (b *builder) sortRequests() {
	for _, r := range b.stored {
		b.m.Requests = append(b.m.Requests, r.Request)
	}
	slices.SortStableFunc(b.m.Requests, func(x, y Request) int { return x.At.Compare(y.At) })
}

// describe returns who has requested what, and what became of it.
func (r Request) describe() string {
	var fate []string
	switch {
	case r.PickedUp.IsZero():
		fate = append(fate, "no process has acted on it")
	case r.PickedUp.Sub(r.At) >= time.Minute:
		fate = append(fate, "in effect from "+formatTime(r.PickedUp))
	}
	if !r.Ended.IsZero() {
		fate = append(fate, "ended "+formatTime(r.Ended))
	}

	text := strings.TrimSpace(humanize.Line(r.By) + ": " + strings.Join(strings.Fields(r.What), " "))
	if len(fate) == 0 {
		return text
	}

	return text + " (" + strings.Join(fate, "; ") + ")"
}

func (m Migration) writeRequests(b *strings.Builder) {
	if len(m.Requests) > 0 {
		b.WriteString("\nAPPROVALS, PAUSES AND LIMITS\n")
	}
	for _, r := range m.Requests {
		fmt.Fprintf(b, "  %s UTC  %s\n", formatTime(r.At), r.describe())
	}
}

func (m Migration) renderRequests(p *page.Page) {
	if len(m.Requests) == 0 {
		return
	}

	p.Put("<h2>Approvals, pauses and limits</h2>\n<ul>\n")
	for _, r := range m.Requests {
		p.Put("<li><span class=\"soft\">%s</span> %s</li>\n", formatTime(r.At), r.describe())
	}
	p.Put("</ul>\n")
}
