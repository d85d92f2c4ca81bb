package runstate

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
)

// Status is a run's progress, for display.
type Status struct {
	Cluster string `json:"cluster"`
	Run     string `json:"run"`
	Plan    string `json:"plan"` // the plan's whole ID
	// Pass is the current pass.
	Pass Pass `json:"-"`
	// Over is done, returned or aborted; empty while something is left to do.
	Over string `json:"over,omitempty"`
	// Ended and Why are how the last process ended, if it recorded that.
	Ended string `json:"ended,omitempty"`
	Why   string `json:"why,omitempty"`
	// Begun reports whether the next step has been begun.
	Begun bool `json:"begun"`
	// Reached is the last step of the plan that was begun and not undone; 0 if none.
	Reached int `json:"reached"`
	// Temporary has the IDs of the steps whose temporary changes may be in place.
	Temporary []plan.StepID `json:"bridges"`
	// ExtraInstances is [Position.ExtraInstances].
	ExtraInstances int `json:"extraInstances,omitempty"`
	// TimeLeft is zero if the run is over. [Rollback] has the time that a rollback would take.
	TimeLeft TimeLeft `json:"timeLeft,omitzero"`
	// WaitsFor is what has held up the replacement of nodes for a while, if a process is running.
	WaitsFor Wait `json:"waitsFor,omitzero"`
	// Lock names who holds the cluster's lock, or held it last.
	Lock    lock.State `json:"lock"`
	Control Control    `json:"control"`

	outage *journal.Outage
}

// Outage returns what the run knows of an API that is down; nil if it works, as far as the run knows.
func (s Status) Outage() *journal.Outage { return s.outage }

// Next returns the next step; false after the last.
func (s Status) Next() (plan.Planned, bool) {
	if s.Pass.Done >= len(s.Pass.Steps) {
		return plan.Planned{}, false
	}
	return s.Pass.Steps[s.Pass.Done], true
}

// Status derives a run's progress. l is the state of the cluster's lock.
func (r Record) Status(l lock.State) (Status, error) {
	p, err := Replay(r.Plan, r.Entries)
	if err != nil {
		return Status{}, fmt.Errorf("journal of run %s: %w", r.ID, err)
	}

	// Without a process, the run is where its last entry has left it.
	now, waitsFor := time.Now(), Wait{}
	if l.Alive(now) {
		waitsFor = r.lastWait()
	} else if len(r.Entries) > 0 {
		now = r.Entries[len(r.Entries)-1].Time
	}

	schedule := p.Schedule(r, now)
	if p.Pass.Done < len(p.Pass.Steps) {
		p.Pass.Steps = slices.Concat(p.Pass.Steps[:p.Pass.Done], schedule.Steps)
	}

	return Status{
		TimeLeft: schedule.TimeLeft(), WaitsFor: waitsFor,
		Cluster: r.Plan.Problem.Cluster, Run: r.ID, Plan: r.Plan.ID, Pass: p.Pass, Over: p.FinalResult(), Ended: p.Ended, Why: p.Why,
		Begun: p.Begun, Reached: p.Reached, Lock: l, Control: r.Control, outage: p.Outage, ExtraInstances: p.ExtraInstances(),
		Temporary: lists.Map(p.Temporary, func(s plan.Planned) plan.StepID { return s.ID }),
	}, nil
}
