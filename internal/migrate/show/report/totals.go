package report

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func (b *builder) addAvailability(all []probe.Availability) {
	for _, a := range all {
		r := pathKey{a.ProbeSource, string(a.Path)}
		i, ok := b.pathIndex[r]
		if !ok {
			i = len(b.m.Availability)
			b.pathIndex[r] = i
			b.m.Availability = append(b.m.Availability, probe.Availability{Path: a.Path, ProbeSource: a.ProbeSource})
		}
		b.m.Availability[i].Add(a)
	}
}

// finish computes the status, the verdict and the totals.
func (b *builder) finish(entries []journal.Entry) {
	m := &b.m
	slices.SortFunc(m.Availability, func(a, b probe.Availability) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.ProbeSource, b.ProbeSource))
	})
	m.Status, m.Verdict = StepNotBegun, journal.Unknown
	if len(entries) > 0 {
		m.Began, m.Ended = entries[0].Time, entries[len(entries)-1].Time
		m.Took = m.Ended.Sub(m.Began)
		m.Status = StepUnderWay
		m.Journal.Head = entries[len(entries)-1].Hash()
	}
	done := 0
	for _, s := range m.Steps {
		if s.Status == StepDone && s.Direction == journal.Forward {
			done = max(done, s.Number)
		}
	}
	if n := len(m.Runs); n > 0 && m.Runs[n-1].Result != "" {
		m.Status, m.Why = m.Runs[n-1].Result, m.Runs[n-1].Why
		switch m.Status {
		case StepDone:
			m.Verdict = journal.Pass
		case "holding", "paused", "interrupted":
		default:
			m.Verdict = journal.Fail
		}
	}
	for _, s := range m.Steps {
		if m.Verdict == journal.Pass && s.Direction == journal.Forward && s.Status != StepDone {
			m.Verdict, m.Why = journal.Unknown, fmt.Sprintf("the run ended without an error, but the journal does not record step %d (%s) as done", s.Number, s.ID)
		}
	}
	for _, w := range b.file.RollbacksToOffer() {
		if w.After > done {
			continue
		}
		r := Rollback{PlannedRollback: w, Titles: lists.Map(w.Steps, b.file.Problem.RollbackTitle)}
		if i := slices.IndexFunc(m.Steps, func(s MigrationStep) bool { return s.Direction == journal.Forward && s.Number == w.After }); i >= 0 {
			r.At = m.Steps[i].Ended
		}
		m.Rollback = append(m.Rollback, r)
	}
	b.countReplacements()
	m.Downtime = b.downtimes()
	m.Permissions = comparePermissions(b.file.Observed, b.facts)
}

// countReplacements computes the totals of replaced nodes. Nodes change their names, so how often a worker was replaced at most is
// computed from the size of its group.
func (b *builder) countReplacements() {
	r := &b.m.Replacements
	r.Total = len(r.Nodes)
	for _, g := range b.file.Problem.Groups {
		n := 0
		for _, node := range r.Nodes {
			if node.Group == g.Name {
				n++
			}
		}
		if g.Role != cluster.RoleNode {
			r.ControlPlane += n
			continue
		}
		r.Workers += n
		if size := g.Size(); size > 0 {
			r.MaxPerWorker = max(r.MaxPerWorker, (n+size-1)/size)
		}
	}
}
