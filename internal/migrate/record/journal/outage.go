package journal

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// Outage is a time in which a run finds the API down.
type Outage struct {
	// Since is when the API went down, and Expected when it should be back, according to the plan and the successors.
	Since    time.Time `json:"since"`
	Expected time.Time `json:"expected"`
	// Terminated is the control-plane instance whose replacement was unfinished then; empty if there was none.
	Terminated   string    `json:"terminated,omitempty"`
	TerminatedAt time.Time `json:"terminatedAt,omitzero"`
	// Successors are as of Observed; none before the first observation.
	Successors []Successor `json:"successors,omitempty"`
	Observed   time.Time   `json:"observed,omitzero"`
}

// Successor is a control-plane instance that does not work yet, or the lack of one.
type Successor struct {
	Group string `json:"group"`
	// ID is empty if the group has launched no instance. Why is then the cloud's reason, if it gives one.
	ID  string `json:"id,omitempty"`
	Why string `json:"why,omitempty"`
	// State is the instance's, and Health that of its target in the API's load balancer, if there is one.
	State  string `json:"state,omitempty"`
	Health string `json:"health,omitempty"`
	// Awaits is what the instance waits for that ends by itself, at an unknown time; empty if there is nothing.
	Awaits string `json:"awaits,omitempty"`
	// Due is by when its API server answers if nothing is wrong. It is zero until the instance has the etcd volumes.
	Due time.Time `json:"due,omitzero"`
	// Console is the end of its console output.
	Console []string `json:"console,omitempty"`
}

// OutageDetail is the detail of a note that the API is down.
type OutageDetail struct {
	Successors []Successor `json:"successors"`
}

// String describes a successor without its console output.
func (s Successor) String() string {
	if s.ID == "" {
		return fmt.Sprintf("%s has no instance: %s", s.Group, cmp.Or(s.Why, "none has been launched yet"))
	}
	text := fmt.Sprintf("%s of %s is %s", s.ID, s.Group, s.State)
	if s.Health != "" {
		text += "; target health: " + s.Health
	}
	if s.Health == "healthy" {
		text += ", which shows only an open port"
	}
	if s.Awaits != "" {
		text += "; it waits for " + s.Awaits
	}
	if !s.Due.IsZero() {
		text += "; it has the etcd volumes, and its API server is due by " + formatSeconds(s.Due)
	}
	return text
}

// MayYetAnswer reports whether waiting can still help the instance.
func (s Successor) MayYetAnswer(now time.Time) bool { return s.Awaits != "" || now.Before(s.Due) }

// Headline says since when the API is down, and why. It stays true if the API has come back while no process was watching.
func (o Outage) Headline() string {
	unseen := "has not seen the API work since"
	if !o.Since.Equal(o.TerminatedAt) {
		unseen += " " + formatSeconds(o.Since)
	}
	if o.Terminated == "" {
		return "Muster " + unseen
	}
	return fmt.Sprintf("Muster terminated the control-plane node %s at %s, and %s", o.Terminated, formatSeconds(o.TerminatedAt), unseen)
}

const (
	// afterWait is how long a successor gets when what it has waited for has ended. etcd-manager looks for free volumes once a minute.
	afterWait = 80 * time.Second
	// maxWait is how long an outage may last before [Successor.Awaits] stops being an excuse.
	maxWait = 15 * time.Minute
)

// Observe records how the successors are at a time, and postpones the expected end for as long as waiting can help.
func (o *Outage) Observe(successors []Successor, at time.Time) {
	expected := []time.Time{o.Expected}
	if o.isWaiting(at) {
		expected = append(expected, at.Add(afterWait))
	}
	for _, s := range successors {
		expected = append(expected, s.Due)
	}
	o.Successors, o.Observed, o.Expected = successors, at, slices.MaxFunc(expected, time.Time.Compare)
}

// IsOverdue reports whether the API should be back by a time. Until then it is better to wait than to roll back.
func (o Outage) IsOverdue(now time.Time) bool { return now.After(o.Deadline(now)) }

// Deadline returns when the outage becomes overdue, as far as that is known now.
func (o Outage) Deadline(now time.Time) time.Time {
	if limit := o.Since.Add(maxWait); o.isWaiting(now) && limit.After(o.Expected) {
		return limit
	}
	return o.Expected
}

func (o Outage) isWaiting(now time.Time) bool {
	return now.Sub(o.Since) < maxWait && slices.ContainsFunc(o.Successors, func(s Successor) bool { return s.Awaits != "" })
}

// Details returns a line for each successor, followed by its console output.
func (o Outage) Details() (lines []string) {
	for _, s := range o.Successors {
		lines = append(lines, fmt.Sprintf("%s (at %s)", s, formatSeconds(o.Observed)))
		for _, line := range s.Console {
			lines = append(lines, "  | "+line)
		}
	}
	return lines
}

func formatSeconds(t time.Time) string { return t.UTC().Format("15:04:05 UTC") }
