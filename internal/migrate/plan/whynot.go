package plan

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Proposal is a proposed order of steps, and the verdict on it.
type Proposal struct {
	Order      string      `json:"order"`
	Steps      []string    `json:"steps"` // titles, in order
	Violations []Violation `json:"violations"`
	Cost       Cost        `json:"cost"`
	// ReachesGoal reports whether the order completes the migration.
	ReachesGoal bool `json:"arrives"`
	// SafeOrder has the IDs of the plan's own steps, in order.
	SafeOrder []StepID `json:"instead"`
}

// Safe reports whether the proposed order of migration steps violates no safety invariant.
func (p Proposal) Safe() bool { return len(p.Violations) == 0 }

// namedOrders are the orders that can be checked by name.
var namedOrders = []struct {
	name string
	text string
	make func(p *Problem) []Step
}{
	{"reconcile", "kops reconcile cluster with the spec unchanged", func(p *Problem) []Step { return p.kopsReconcile() }},
	{"reconcile twice", "kOps's own guide: reconcile, set None, reconcile", func(p *Problem) []Step {
		return append(append(p.kopsReconcile(), p.setDNSTypeNoneStep()), p.kopsReconcile()...)
	}},
	{"none directly", "set None and reconcile once", func(p *Problem) []Step { return append([]Step{p.setDNSTypeNoneStep()}, p.kopsReconcile()...) }},
	{"roll control plane first", "set None, update and replace the control plane, then the workers", func(p *Problem) []Step {
		return []Step{p.setDNSTypeNoneStep(), p.kopsUpdate(false), p.kopsRoll(false), p.updateWorkerTemplatesStep(), p.rollWorkersStep()}
	}},
	{"roll workers first", "set None, update everything, replace the workers, then the control plane", func(p *Problem) []Step {
		return []Step{p.setDNSTypeNoneStep(), p.kopsUpdate(true), p.rollWorkersStep(), p.kopsRoll(false)}
	}},
	{"narrow first", "remove the workers' gossip permissions before anything else", func(p *Problem) []Step { return []Step{p.removeGossipIAMPermissionsStep()} }},
	{"terraform apply", "apply everything that kOps generated at once", func(p *Problem) []Step { return []Step{p.setDNSTypeNoneStep(), p.terraformFirstPass()} }},
}

// ProposalNames returns the name and description of each predefined order of steps that [WhyNot] can check.
func ProposalNames() (all [][2]string) {
	for _, i := range namedOrders {
		all = append(all, [2]string{i.name, i.text})
	}
	return all
}

// WhyNot checks a proposed order. text is one of [ProposalNames], or a change to the
// plan: "without STEP", "STEP first", "STEP last" or "STEP before STEP", each STEP
// by its ID. Gates are ignored: they would only stop the order sooner. The error
// means that text is not understood, or that the check was interrupted or has too
// many states.
func WhyNot(ctx context.Context, pl Plan, text string) (Proposal, error) {
	p := pl.Problem
	steps, err := p.parseOrder(pl, strings.Join(strings.Fields(strings.ToLower(text)), " "))
	if err != nil {
		return Proposal{}, err
	}
	proposal := Proposal{Order: text, Violations: []Violation{}, SafeOrder: append([]StepID{}, IDs(pl.Steps)...)}
	for i := range steps {
		steps[i].preconditions = nil
		proposal.Steps = append(proposal.Steps, steps[i].Title)
	}
	violations, err := p.findViolations(ctx, steps)
	if err != nil {
		return Proposal{}, fmt.Errorf("check %q: %w", humanize.Short(text), err)
	}
	proposal.Violations = append(proposal.Violations, violations...)
	if plain := len(steps) > 0 && steps[0].ID == p.kopsReconcile()[0].ID; plain && proposal.Safe() && len(p.UpdateHazards) > 0 {
		proposal.Violations = []Violation{{Invariant: Boot.String(), Step: 1, Trace: p.UpdateHazards}}
	}
	w := p.walkSteps(ctx, steps, true)
	if w.err != nil {
		return Proposal{}, fmt.Errorf("check %q: %w", humanize.Short(text), w.err)
	}
	proposal.Cost, proposal.ReachesGoal = w.end.cost, w.blockedAt < 0 && w.end.allStatesSatisfy(p.IsGoal)
	return proposal, nil
}

// parseOrder returns the steps that text stands for: a predefined order, or a change to pl such as "without STEP".
func (p *Problem) parseOrder(pl Plan, text string) ([]Step, error) {
	for _, i := range namedOrders {
		if i.name == text {
			return i.make(p), nil
		}
	}
	if len(pl.Steps) == 0 {
		return nil, fmt.Errorf("%q reorders the plan's steps, and there are no steps; want one of %s", humanize.Short(text), joinPredefinedStepOrderNames())
	}
	var steps []Step
	for _, s := range pl.Steps {
		i := slices.IndexFunc(p.steps(), func(t Step) bool { return t.ID == s.ID })
		if i < 0 {
			return nil, fmt.Errorf("the plan has a step %q that this muster does not know", humanize.Short(s.ID))
		}
		steps = append(steps, p.steps()[i])
	}
	parts := lists.Map(strings.Fields(text), func(word string) StepID { return StepID(word) })
	switch {
	case len(parts) == 2 && parts[0] == "without":
		return removeStep(steps, parts[1])
	case len(parts) == 2 && parts[1] == "first":
		return moveStep(steps, parts[0], steps[0].ID)
	case len(parts) == 2 && parts[1] == "last":
		return moveStep(steps, parts[0], "")
	case len(parts) == 3 && parts[1] == "before":
		return moveStep(steps, parts[0], parts[2])
	}
	return nil, fmt.Errorf("unknown order %q; want one of %s, 'without STEP', 'STEP first', 'STEP last', 'STEP before STEP'", humanize.Short(text), joinPredefinedStepOrderNames())
}

func joinPredefinedStepOrderNames() string {
	var names []string
	for _, i := range namedOrders {
		names = append(names, "'"+i.name+"'")
	}
	return strings.Join(names, ", ")
}

func indexOfStep(steps []Step, id StepID) (int, error) {
	i := slices.IndexFunc(steps, func(t Step) bool { return t.ID == id })
	if i < 0 {
		return 0, fmt.Errorf("the plan has no step %q", humanize.Short(id))
	}
	return i, nil
}

func removeStep(steps []Step, id StepID) ([]Step, error) {
	i, err := indexOfStep(steps, id)
	if err != nil {
		return nil, err
	}
	return slices.Delete(steps, i, i+1), nil
}

// moveStep moves a step before another, or to the end if before is empty.
func moveStep(steps []Step, id, before StepID) ([]Step, error) {
	i, err := indexOfStep(steps, id)
	if err != nil {
		return nil, err
	}
	moved := steps[i]
	steps = slices.Delete(steps, i, i+1)
	if before == "" {
		return append(steps, moved), nil
	}
	if before == id {
		return slices.Insert(steps, i, moved), nil
	}
	j, err := indexOfStep(steps, before)
	if err != nil {
		return nil, err
	}
	return slices.Insert(steps, j, moved), nil
}

// FindStep returns the step with a number or an ID.
func (pl Plan) FindStep(step string) (Planned, error) {
	for _, s := range pl.Steps {
		if string(s.ID) == step || fmt.Sprint(s.Number) == step {
			return s, nil
		}
	}
	return Planned{}, fmt.Errorf("no step %q; the plan has steps 1 to %d", humanize.Short(step), len(pl.Steps))
}

// Diff describes the differences between two plans, one line each.
func Diff(a, b Plan) (lines []string) {
	if a.Problem.Cluster != b.Problem.Cluster {
		lines = append(lines, fmt.Sprintf("cluster   %s -> %s", a.Problem.Cluster, b.Problem.Cluster))
	}
	of := func(what string, was, is any) {
		if was, is := fmt.Sprint(was), fmt.Sprint(is); was != is {
			lines = append(lines, fmt.Sprintf("%s   %s -> %s", what, was, is))
		}
	}
	of("target", a.Problem.To, b.Problem.To)
	of("kOps", a.Problem.Release(), b.Problem.Release())
	of("via", a.Problem.Via, b.Problem.Via)
	of("endpoints", a.Problem.Endpoints, b.Problem.Endpoints)
	of("temporary changes", !a.Problem.NoTemporaryChanges, !b.Problem.NoTemporaryChanges)
	of("workers replaced at once", a.Problem.withoutRoom().MaxWorkersAway(), b.Problem.withoutRoom().MaxWorkersAway())
	of("soak", FormatSoak(a.Problem.Soak()), FormatSoak(b.Problem.Soak()))
	of("refused", a.Refused != nil, b.Refused != nil)
	of("replacements per worker", a.Replaced.MaxPerWorker, b.Replaced.MaxPerWorker)
	of("nodes replaced", a.Replaced.Total, b.Replaced.Total)

	// The estimate alone is no difference, since it changes with Muster's release.
	steps := diffSteps(a.Steps, b.Steps)
	if len(lines)+len(steps) > 0 {
		of("duration", humanize.Minutes(a.Cost.Minutes), humanize.Minutes(b.Cost.Minutes))
	}

	return append(lines, steps...)
}

// withoutRoom leaves out what changes with the account's other instances, and is read again by a run.
func (p Problem) withoutRoom() Problem {
	p.Groups = slices.Clone(p.Groups)
	for n := range p.Groups {
		p.Groups[n].Room = 0
	}
	return p
}

// diffSteps lists what is outside the longest common subsequence.
func diffSteps(a, b []Planned) (lines []string) {
	n, m := len(a), len(b)
	common := make([][]int, n+1)
	for i := range common {
		common[i] = make([]int, m+1)
	}
	for i := n - 1; i >= 0; i-- {
		for j := m - 1; j >= 0; j-- {
			common[i][j] = max(common[i+1][j], common[i][j+1])
			if a[i].ID == b[j].ID {
				common[i][j] = common[i+1][j+1] + 1
			}
		}
	}
	for i, j := 0, 0; i < n || j < m; {
		switch {
		case i < n && j < m && a[i].ID == b[j].ID:
			i, j = i+1, j+1
		case j == m || i < n && common[i+1][j] >= common[i][j+1]:
			lines = append(lines, fmt.Sprintf("- %d  %s", a[i].Number, a[i].Title))
			i++
		default:
			lines = append(lines, fmt.Sprintf("+ %d  %s", b[j].Number, b[j].Title))
			j++
		}
	}
	return lines
}
