package reconcile

import (
	"context"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// When is the kind of a [Moment].
type When string

// The kinds of moments. Operators' scripts compare these values.
const (
	InDryRun       When = "dry-run"
	BeforeStep     When = "before-step"
	BeforePodsMove When = "before-pods-move"
	AfterAction    When = "after-action"
)

// A Moment is the point of a run at which an operator's gate is checked.
type Moment struct {
	When When
	// Step is empty in a dry run.
	Step plan.StepID
	// Node is the name of the Node whose pods are about to move; empty at other moments.
	Node string
	// Replaced has the IDs of the instances that the action has replaced; usually none.
	Replaced []string
}

// at returns the gate as it is checked at a moment.
func (g Gate) at(m Moment) Gate {
	if g.CheckAt != nil {
		g.Check = func(ctx context.Context) (journal.Verdict, string) { return g.CheckAt(ctx, m) }
	}
	return g
}

// operatorGates returns [Config.Gates] as they are checked at a moment.
func (d *driver) operatorGates(m Moment) []Gate {
	return lists.Map(d.Gates, func(g Gate) Gate { return g.at(m) })
}

// momentAfter returns the moment at which some actions of a step have ended.
func momentAfter(s plan.Planned, actions ...Action) Moment {
	m := Moment{When: AfterAction, Step: s.ID}
	for _, a := range actions {
		if a.Replaces > 0 && a.Node != "" {
			m.Replaced = append(m.Replaced, a.Node)
		}
	}

	return m
}
