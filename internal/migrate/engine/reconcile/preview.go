package reconcile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Preview is what a run would do now: a dry run.
type Preview struct {
	Cluster string `json:"cluster"`
	Run     string `json:"run"`
	// Over says why nothing is left to do; empty if something is.
	Over string `json:"over,omitempty"`
	// Direction is the direction of the pass that would run.
	Direction journal.Direction `json:"direction"`
	// Steps are the remaining ones, in order.
	Steps []PreviewStep `json:"steps"`
	// Control holds the operators' requests, which a run applies before anything else.
	Control runstate.Control `json:"control"`
	// ExtraInstances is how many old workers run beside their successors now.
	ExtraInstances int `json:"extraInstances,omitempty"`
	// Window says where the run would pause because of [Config.Until]; empty without that.
	Window string `json:"window,omitempty"`
	// Missing lists what the run needs before it can begin, one line each.
	Missing []string `json:"lacks,omitempty"`
	// Failing is what fails cluster validation before the migration has begun.
	Failing []journal.Failure `json:"failing,omitempty"`
	// Checks must pass now for the next step to start. Only shadow mode evaluates more than the step's preconditions.
	Checks []journal.GateResult `json:"checks,omitempty"`
	// Refused is why the run would not begin; empty if it would.
	Refused string `json:"refused,omitempty"`
	// Changed lists facts that differ from what was expected, one line each.
	Changed []string `json:"changed,omitempty"`
}

// PreviewStep is a remaining step.
type PreviewStep struct {
	Number        int         `json:"number"`
	ID            plan.StepID `json:"id"`
	Title         string      `json:"title"`
	NeedsApproval bool        `json:"hold,omitempty"`
	// Approved means that the step needs approval and has it.
	Approved bool `json:"approved,omitempty"`
	// NoRollback means that no rollback is possible once the step has started.
	NoRollback bool `json:"noRollback,omitempty"`
	Begun      bool `json:"begun,omitempty"`
	Minutes    int  `json:"minutes"` // estimated
	// Downtime is the API downtime that it causes.
	Downtime plan.Downtime `json:"downtime,omitzero"`
	// Preconditions are the step's preconditions, evaluated now. For steps after the next one, earlier steps may change
	// the result.
	Preconditions []plan.Precondition `json:"needs"`
	// Actions are what the executor would do, as far as it can tell now.
	Actions []PreviewAction `json:"actions"`
	// Unknown is why it cannot tell.
	Unknown string `json:"unknown,omitempty"`
	// Advice is what to know before a step of a rollback, such as that etcd has no backup.
	Advice []string `json:"advice,omitempty"`

	// The rest is what the step will do once the steps before it have run.

	// Commands are the commands and cloud API calls of the step.
	Commands []string `json:"commands,omitempty"`
	// Changes are those to resources other than the spec and instances.
	Changes []Change `json:"changes,omitempty"`
	// SpecDiff is the change to the spec, as lines of text. The caller of [DryRun] sets it.
	SpecDiff []string `json:"specDiff,omitempty"`
	// Replaces counts the nodes that the step replaces, and Instances are those of them that exist now.
	Replaces  int               `json:"replaces,omitempty"`
	Instances []journal.Machine `json:"instances,omitempty"`
}

// PreviewAction is an action that would be carried out.
type PreviewAction struct {
	ID    string `json:"id"`
	What  string `json:"what"`
	Group string `json:"group,omitempty"`
	Node  string `json:"node,omitempty"`
	// Writes is the document that it would write, if any.
	Writes string `json:"writes,omitempty"`
	// Commands are those that it would run, if the executor names them.
	Commands []string `json:"commands,omitempty"`
	// Gates are checked after it. They have verdicts only in shadow mode: those of
	// now, with nothing done.
	Gates []PreviewGate `json:"gates"`
}

// PreviewGate is a check that follows an action.
type PreviewGate struct {
	journal.GateResult
	// NotYet means that the check does not pass because its action has not run, which is no failure.
	NotYet bool `json:"notYet,omitempty"`
	// Custom means that the check is the operator's own. It must pass now as well, and is among [Preview.Checks].
	Custom bool `json:"custom,omitempty"`
}

// Headline returns the totals of a dry run's remaining steps: their number, duration, replaced nodes and API downtime.
func (p Preview) Headline(f plan.File) plan.Headline {
	h := f.Headline()
	h.Steps, h.Minutes, h.Replaced, h.Downtime = len(p.Steps), 0, plan.Replacements{}, nil
	for _, s := range p.Steps {
		h.Minutes += s.Minutes
		h.Replaced.Total += s.Replaces
		if s.ID.Replaces() == cluster.RoleControlPlane {
			h.Replaced.ControlPlane += s.Replaces
		}
		if !s.Downtime.IsZero() {
			h.Downtime = append(h.Downtime, plan.StepDowntime{Step: s.Number, Downtime: s.Downtime})
		}
	}

	h.Replaced.Workers = h.Replaced.Total - h.Replaced.ControlPlane
	return h
}

// DryRun returns what a run would do, and does none of it: it reads the state store
// and the cluster, takes no lock and writes nothing. With shadow it also checks each
// gate once.
func DryRun(ctx context.Context, cfg Config, shadow bool) (Preview, error) {
	if err := cfg.validate(); err != nil {
		return Preview{}, err
	}

	d := &driver{Config: cfg, cluster: cfg.Plan.Problem.Cluster, id: runstate.RunID(cfg.Plan), alive: ctx}
	d.Store = readOnly{cfg.Store}

	if err := d.openJournal(ctx); err != nil {
		return Preview{}, err
	}

	p := Preview{Cluster: d.cluster, ExtraInstances: d.pos.ExtraInstances(), Run: d.id, Direction: d.Direction, Steps: []PreviewStep{}}
	if result, over := d.nothingLeft(); over {
		p.Over = result.Why
		return p, nil
	}

	var err error
	p.Control, err = runstate.ReadControl(ctx, d.Store, d.cluster, d.id)
	if err != nil {
		return p, err
	}
	if err := d.observe(ctx); err != nil {
		return p, err
	}

	begun, err := d.choosePass(ctx, d.Direction, d.To)
	var refused *RefusedError
	switch {
	case errors.As(err, &refused):
		p.Refused, p.Changed = refused.Error(), refused.Changed
		return p, nil
	case err != nil:
		return p, err
	}

	p.Missing, p.Failing = d.missingInputs(begun), d.validateCluster(ctx)
	isNewPass := begun.Pass != d.pos.Pass.Number
	if isNewPass {
		d.pos.Pass = runstate.NewPass(d.Plan, begun)
		d.pos.Begun, d.pos.Facts = false, d.snapshot.Facts
	}

	v := previewer{driver: d, shadow: shadow, isNewRollback: isNewPass && d.Direction == journal.Back}
	err = v.previewPass(ctx, &p)
	return p, err
}

// previewPass adds the remaining steps of the pass to a preview, and what would keep the first of them from starting.
func (v *previewer) previewPass(ctx context.Context, p *Preview) error {
	d, shadow := v.driver, v.shadow
	next, ok := d.nextStep()
	if !ok {
		return nil
	}

	p.Changed = plan.ChangedBetweenSteps(d.pos.Facts, d.snapshot.Facts)
	if d.pos.Begun {
		p.Changed = d.Plan.Problem.ChangedByOthers(d.pos.Pass.Steps[d.pos.Pass.Done:], d.pos.Facts, d.snapshot.Facts)
	}

	v.custom = previewGates(ctx, d.Gates, shadow)
	d.control = p.Control
	schedule := d.schedule()
	if d.hasWindow() {
		p.Window = schedule.DescribeWindow(d.Until)
	}

	for i, s := range schedule.Steps {
		step, err := v.previewStep(ctx, s)
		if err != nil {
			return err
		}
		step.Minutes = schedule.StepMinutes(i)
		_, approved := p.Control.Approval(d.pos.Pass.Number, s)
		step.Approved = approved && s.NeedsApproval
		p.Steps = append(p.Steps, step)
	}

	p.Steps[0].Begun = d.pos.Begun
	if !d.pos.Begun {
		for _, n := range p.Steps[0].Preconditions {
			p.Checks = append(p.Checks, journal.GateResult{Name: n.Description, Verdict: verdicts[n.Met]})
		}
		if shadow {
			p.Checks = append(p.Checks, previewGates(ctx, d.stepGates(next), true)...)
		}
	}

	if shadow {
		p.Checks = append(p.Checks, v.custom...)
	}

	return context.Cause(ctx)
}

// previewGates lists the checks for a dry run. With shadow it evaluates each once; otherwise results have only names.
func previewGates(ctx context.Context, gates []Gate, shadow bool) (results []journal.GateResult) {
	for _, g := range gates {
		result := journal.GateResult{Name: g.Name}
		if shadow {
			g.Within = 0
			result = g.Await(ctx)
		}
		results = append(results, result)
	}

	return results
}

// previewer describes the remaining steps of a pass, in order.
type previewer struct {
	*driver
	shadow        bool
	isNewRollback bool                 // its steps were planned from the cluster's current state
	custom        []journal.GateResult // the results of the operator's own checks
	forecast      forecast
}

func (v *previewer) previewStep(ctx context.Context, s plan.Planned) (PreviewStep, error) {
	step := PreviewStep{
		Number: s.Number, ID: s.ID, Title: s.Title, NeedsApproval: s.NeedsApproval, Downtime: v.Plan.DowntimeOf(s),
		NoRollback: s.Irreversible, Advice: v.rollbackAdvice(ctx, s),
		Preconditions: []plan.Precondition{}, Actions: []PreviewAction{},
	}

	var err error
	step.Preconditions, err = v.requiredPreconditions(s)
	if err != nil {
		return step, err
	}

	asking, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	actions, err := v.Executor.Actions(asking, s)
	if lister, ok := v.Executor.(ChangeLister); ok {
		changes, listErr := lister.Changes(asking, s)
		step.Changes, err = changes, cmp.Or(err, listErr)
	}

	if ctx.Err() != nil {
		return step, context.Cause(ctx)
	}

	if err != nil {
		step.Unknown = err.Error()
	}
	if i := slices.IndexFunc(actions, func(a Action) bool { return a.Roll != nil }); i >= 0 {
		actions = slices.Replace(actions, i, i+1, actions[i].Roll.Expected...)
	}

	for _, a := range actions {
		step.Actions = append(step.Actions, v.previewAction(ctx, a))
		step.Commands = append(step.Commands, a.Commands...)
	}

	if len(step.Commands) == 0 {
		step.Commands = v.plannedCommands(s)
	}

	step.Instances, step.Replaces = v.forecast.nextReplacements(v.Plan.Plan, s, v.snapshot.Nodes, actions)

	// The executor knows which nodes differ only once the launch templates are restored.
	if v.isNewRollback {
		step.Replaces = max(step.Replaces, s.Cost.Replaced)
	}
	if step.Replaces > 0 {
		step.Downtime = v.downtime(s)
	}

	return step, nil
}

func (v *previewer) previewAction(ctx context.Context, a Action) PreviewAction {
	p := PreviewAction{ID: a.ID, What: a.What, Group: a.Group, Node: a.Node, Writes: a.Writes, Commands: a.Commands, Gates: []PreviewGate{}}
	for _, g := range previewGates(ctx, a.Gates, v.shadow) {
		awaitsConfirmation := g.Verdict == journal.Unknown && a.Confirm != ""
		p.Gates = append(p.Gates, PreviewGate{GateResult: g, NotYet: g.Verdict == journal.Fail || awaitsConfirmation})
	}

	for _, g := range v.custom {
		p.Gates = append(p.Gates, PreviewGate{GateResult: g, Custom: true})
	}

	return p
}

// plannedCommands returns the commands of a step whose actions name none. The plan's are what will run only via kops, and
// not for a change to the spec, which Muster writes to the state store itself.
func (v *previewer) plannedCommands(s plan.Planned) []string {
	if lister, ok := v.Executor.(CommandLister); ok {
		if commands := lister.Commands(s); commands != nil {
			return commands
		}
	}

	p := v.Plan.Problem
	runsKops := p.Via == plan.Kops && len(s.How) > 0

	onlyEditsSpec := s.ID.EditsSpec() && !s.ID.CreatesLoadBalancer() && !s.ID.DeletesForGood()
	if !runsKops || onlyEditsSpec {
		return nil
	}

	return p.Commands(s.ID, plan.Workspace{})
}

// missingInputs describes what the operator has yet to provide for the executor to run the remaining steps of b.
func (d *driver) missingInputs(b journal.BegunDetail) []string {
	e, ok := d.Executor.(PreflightChecker)
	if !ok {
		return nil
	}

	left := runstate.NewPass(d.Plan, b).Steps
	if b.Pass == d.pos.Pass.Number {
		left = left[d.pos.Pass.Done:]
	}

	return e.MissingInputs(left)
}

// errReadOnly is returned by the store of a dry run for writes.
var errReadOnly = errors.New("a dry run writes nothing")

// readOnly is a store that rejects writes.
type readOnly struct{ store.Store }

func (readOnly) Put(_ context.Context, key string, _ []byte, _ store.Version) (store.Version, error) {
	return "", fmt.Errorf("write %s: %w", key, errReadOnly)
}

func (readOnly) Delete(_ context.Context, key string, _ store.Version) error {
	return fmt.Errorf("delete %s: %w", key, errReadOnly)
}
