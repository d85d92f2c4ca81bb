package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// replaceInstances returns the actions of a step that replaces instances: one roll, preceded by refills and manual
// replacements.
func (r *Replacer) replaceInstances(ctx context.Context, w step.Snapshot, s plan.Planned) (actions []reconcile.Action, err error) {
	role := s.ID.Replaces()
	if s.Reverts {
		if expected, err := r.requireRestored(w, s); err != nil {
			return expected, err
		}
	}
	policies, err := limit.Policies(w.Spec)
	if err != nil {
		return nil, err
	}
	var nodes step.NodeIndex
	if s.ID.IsCanary() {
		nodes, _ = r.env.ListNodes(ctx) // without them the roll finds out whether a canary is needed
	}
	var expected []reconcile.Action
	for _, g := range w.GroupsOf(role) {
		if r.needsRefill(w, g) {
			actions = append(actions, r.createMissingInstancesAction(w, g))
		}
		if why := r.manualReason(g, policies[g.Name]); why != "" {
			if len(r.env.InstancesToReplace(s, g)) > 0 {
				actions = append(actions, r.manualNodeReplacementAction(s, g, why))
			}
			continue
		}
		if err := r.checkTemplateVersionsKnown(s, g); err != nil {
			return nil, err
		}
		expected = append(expected, r.expectedReplacements(w, g, policies[g.Name], nodes, s)...)
	}
	if len(expected) == 0 {
		return actions, nil
	}
	return append(actions, r.rollingReplacementAction(s, expected)), nil
}

// expectedReplacements returns what a step would replace in a group, for a dry run. The roll chooses the order.
func (r *Replacer) expectedReplacements(w step.Snapshot, g cloud.Group, p limit.Policy, nodes step.NodeIndex, s plan.Planned) (all []reconcile.Action) {
	left, canary := r.env.InstancesToReplace(s, g), s.ID.IsCanary()
	hasNoLimit := r.env.Problem.Limit().IsZero() && r.env.Problem.LaunchesTogether(g.Name) && p.Budget(g.Desired, r.env.OnAWS()).Together
	onlyLaunch := canary && hasNoLimit

	if canary {
		proven := slices.ContainsFunc(g.Living(), func(i cloud.Instance) bool {
			n := nodes.ForInstance(i)
			return !r.env.IsOutdated(g, i) && n != nil && health.NodeProblem(n) == ""
		})

		// The next step takes up a detached instance too.
		switch at := slices.IndexFunc(left, func(i cloud.Instance) bool { return i.Detached }); {
		case proven:
			left = nil
		case at >= 0:
			left = left[at:]
		}
		left = left[:min(len(left), 1)]
	}
	for _, i := range step.OutdatedWarmPoolInstances(g) {
		all = append(all, reconcile.Action{ID: "warm-pool/" + i.ID, Group: g.Name, What: fmt.Sprintf("terminate %s in the warm pool of %s", i.ID, g.Name)})
	}
	for _, i := range left {
		a := reconcile.ReplacementAction(roll.Replacement{Group: g.Name, ID: i.ID, OnlyLaunch: onlyLaunch}, canary)
		if s.Reverts {
			a.What += r.rollbackReason(g, i)
		}
		if !r.env.OnAWS() {
			a.Commands = []string{r.env.LastKops(w).Command(append(r.kopsDeleteInstanceArgs(i), "--yes")).String()}
		}
		all = append(all, a)
	}
	for _, id := range r.strandedWorkers(s, g) {
		all = append(all, reconcile.Action{ID: "attach/" + id, Group: g.Name, What: fmt.Sprintf("attach %s to %s again", id, g.Name)})
	}
	return all
}

// rollingReplacementAction returns the action that replaces a step's outdated nodes. expected is what a dry run lists.
func (r *Replacer) rollingReplacementAction(s plan.Planned, expected []reconcile.Action) reconcile.Action {
	return reconcile.Action{ID: runstate.RollID, What: s.Title, Roll: &reconcile.Roll{
		Expected: expected,
		New:      func(sup reconcile.Supervisor, j roll.Journal) reconcile.Roller { return r.newRoller(s, sup, j) },
	}}
}

// checkTemplateVersionsKnown fails if it is unknown which instances of a group are outdated. On AWS an instance whose
// launch template version was deleted counts as outdated, provided that the group's current version is known.
func (r *Replacer) checkTemplateVersionsKnown(s plan.Planned, g cloud.Group) error {
	for _, i := range r.env.InstancesToReplace(s, g) {
		if i.Generation == cloud.GenerationUnknown && (!r.env.OnAWS() || g.Template.Boot == nil || g.Karpenter) {
			return fmt.Errorf("cannot tell whether %s of %s is outdated; to see what is unreadable, run: %s", i.ID, g.Name, r.env.Shell.Muster("describe cluster"))
		}
	}
	return nil
}

// manualReason says why the operator has to replace a group's nodes; empty if the roll does.
func (r *Replacer) manualReason(g cloud.Group, p limit.Policy) string {
	switch {
	case p.Manual:
		return "rollingUpdate.drainAndTerminate is false"
	case g.ID == "" && !g.Karpenter && r.env.OnAWS():
		return "it has no Auto Scaling group"
	}
	return ""
}

func (r *Replacer) manualNodeReplacementAction(s plan.Planned, g cloud.Group, why string) reconcile.Action {
	return r.env.ManualAction("by-hand/"+g.Name, fmt.Sprintf("replace the nodes of %s yourself, because %s", g.Name, why), g.Name+" has no outdated nodes", func(w step.Snapshot) (bool, string) {
		g, _ := w.Group(g.Name)
		left := len(r.env.InstancesToReplace(s, g))
		return left == 0, "it has " + humanize.Count(left, "outdated node")
	})
}

// Rebuild returns an action of a step that the journal shows as started, with its gates, unless that action is a part of the roll.
func (r *Replacer) Rebuild(w step.Snapshot, s plan.Planned, b reconcile.UnverifiedAction) (_ reconcile.Action, ok bool) {
	g, _ := w.Group(b.Group)
	switch kind, name, _ := strings.Cut(b.ID, "/"); kind {
	case "refill":
		return r.createMissingInstancesAction(w, g), true
	case "by-hand":
		g.Name = name
		return r.manualNodeReplacementAction(s, g, ""), true
	}
	return reconcile.Action{}, false
}

// RebuildRoll returns a roll with nothing left to replace, which still waits until the last replacement works. There is none while
// that replacement has yet to be created.
func (r *Replacer) RebuildRoll(w step.Snapshot, s plan.Planned) []reconcile.Action {
	if slices.ContainsFunc(w.GroupsOf(s.ID.Replaces()), func(g cloud.Group) bool { return r.needsRefill(w, g) }) {
		return nil
	}
	return []reconcile.Action{r.rollingReplacementAction(s, nil)}
}

// IsRollAction reports whether an action is a roll or a part of one. A journal may have an action for each part.
func IsRollAction(s plan.Planned, b reconcile.UnverifiedAction) bool {
	kind, _, _ := strings.Cut(b.ID, "/")
	return s.ID.Replaces() != "" && slices.Contains([]string{runstate.RollID, "replace", "successor", "join", "delete", "warm-pool"}, kind)
}
