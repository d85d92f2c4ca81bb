package change

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// addDrift reports the changes of some answers. For each that blocks and is not accepted, it looks for a fix that kOps confirms.
func (r *planReview) addDrift(ctx context.Context, a answers) error {
	r.Found.KeyProblems = r.keyProblems(a)
	isKeyProblem := func(c drift.Change) bool { return c.WritesKey() || c.CreatesVolume() }

	changes, err := r.separateChosenEdits(ctx, slices.DeleteFunc(r.changes(a), isKeyProblem), a)
	if err != nil {
		return err
	}

	var blockers []*remedy.Blocker
	for _, c := range changes {
		d := driftOf(c)
		switch {
		case c.RestoresLifetime():
			r.Found.RestoredLifetimes = append(r.Found.RestoredLifetimes, c.Resource.Name)
		case c.Effect == drift.Neutral:
		case d.Harmless:
			r.Found.Drift = append(r.Found.Drift, d)
		case d.IsAccepted(r.Accepted, r.Input.Now):
			blockers = append(blockers, &remedy.Blocker{Change: c})
		default:
			r.prepareTrials(ctx)
			blockers = append(blockers, &remedy.Blocker{Change: c, Candidates: r.candidates(c, a)})
		}
	}

	if err := remedy.Find(ctx, blockers, r.trial); err != nil {
		return err
	}

	for _, b := range blockers {
		d := driftOf(b.Change)
		d.Fix = r.describeFix(b)
		r.Found.Drift = append(r.Found.Drift, d)
	}
	r.blockers, r.addons = blockers, r.reviewer.addons
	return nil
}

// keyProblems returns those that either preview shows. kOps writes keys even while it generates Terraform's files, but no volumes.
func (r *planReview) keyProblems(a answers) []audit.KeyProblem {
	changes := slices.Concat(a.migration.Changes, a.baseline.Changes)
	if r.Plan.Problem.Via == plan.Terraform {
		changes = slices.DeleteFunc(changes, drift.Change.CreatesVolume)
	}
	return drift.KeyProblems(changes)
}

func driftOf(c drift.Change) audit.Drift {
	text, row := "an update would "+c.Text, audit.InstanceRow{}
	switch {
	case c.InstanceLoss != nil:
		text, row = c.InstanceLoss.String(), c.InstanceLoss.Row()
	case c.NodeSetting != nil:
		text = c.NodeSetting.String()
	case c.OfMigration:
		text = "the migration would " + c.Text
	}

	return audit.Drift{
		Resource: c.Resource.Address(), Text: text, Values: c.Checksum(), Row: row,
		Harmless: !c.Blocks(), OfMigration: c.OfMigration, IsChoice: !c.ThreatensData(), IsImpossible: c.IsImpossible(),
		CanBeMadeAgain: c.Remake.IsPossible,
	}
}

// prepareTrials finds the kOps with which the operator would edit the spec, once. No kOps is looked for unless a fix is needed.
func (r *planReview) prepareTrials(ctx context.Context) {
	if r.drafts != nil {
		return
	}

	r.drafts = map[string]store.Store{}
	r.editor = r.findLastKops(ctx)
	if r.editor == nil {
		r.editor = r.OldKops
	}
}

// candidates returns the fixes that may keep an update from making a change. Only a preview of the migration can show that an override
// leaves out none of it, and Terraform would destroy what an override takes out of its files.
func (r *planReview) candidates(c drift.Change, a answers) (fixes []remedy.Fix) {
	source := a.migration.Result
	for _, listed := range a.baseline.Resources {
		if listed.Address() == c.Resource.Address() {
			source = a.baseline.Result
		}
	}
	edit, hasEdit := r.reviewer.cluster().EditFor(c, source)
	if hasEdit && r.editor != nil {
		fixes = append(fixes, remedy.Fix{Edit: &edit})
	}

	canTryOverride := r.Kops != nil && r.Plan.Problem.Via == plan.Kops
	if canTryOverride && c.CanBeKept() && !slices.Contains(r.needed(a), c.Resource.Type) {
		fixes = append(fixes, remedy.Fix{LeaveAlone: c.Resource.Type})
	}
	return fixes
}

// trial implements [remedy.Trial] with the checks that the operator's next command would make after following some fixes.
func (r *planReview) trial(ctx context.Context, fixes []remedy.Fix) iter.Seq2[[]drift.Change, error] {
	return func(yield func([]drift.Change, error) bool) {
		tried := describeFixes(fixes)
		r.Progress("Trying " + tried + " on a copy of the spec")
		fixed, err := r.with(ctx, fixes)
		if err != nil {
			yield(nil, err)
			return
		}

		batch := preview.NewBatch(ctx, r.Progress)
		defer batch.Close()

		baseline := fixed.startBaseline(ctx, batch, todaysSpec+" with "+tried)
		var migration *pendingReview
		if r.Kops != nil {
			migration = fixed.reviewer.start(batch, "the migration with "+tried, fixed.migrationUpdate())
		}

		var a answers
		if err := fixed.finishBaseline(ctx, baseline, &a); err != nil {
			yield(nil, err)
			return
		}
		if !yield(fixed.blocking(a), nil) || migration == nil {
			return
		}

		a.migration, err = fixed.reviewer.finish(ctx, migration)
		if err != nil {
			yield(nil, err)
			return
		}
		if objection := fixed.objectToOverrides(a); objection != "" {
			what, _, _ := strings.Cut(objection, "; ")
			yield(nil, errors.New(what))
			return
		}
		yield(fixed.blocking(a), nil)
	}
}

func describeFixes(fixes []remedy.Fix) string {
	if len(fixes) == 1 {
		return "a fix"
	}
	return fmt.Sprintf("%d fixes", len(fixes))
}

func (r *planReview) blocking(a answers) (all []drift.Change) {
	for _, c := range r.changes(a) {
		if c.Blocks() {
			all = append(all, c)
		}
	}
	return all
}

// with returns the review of the cluster as some fixes would leave it. It fails if kOps refuses an edit, or the audit has a new blocker.
func (r *planReview) with(ctx context.Context, fixes []remedy.Fix) (*planReview, error) {
	draft, err := r.edited(ctx, editsOf(fixes))
	if err != nil {
		return nil, err
	}

	reviewer := *r.reviewer
	fixed := &planReview{Migration: r.Migration, reviewer: &reviewer}
	fixed.Store, fixed.Overrides = draft, kops.MergeOverrides(r.Overrides, overridesOf(fixes))
	if err := fixed.readSpec(ctx); err != nil {
		return nil, err
	}
	fixed.configureReviewer()

	known := audit.Run(r.Input, r.Accepted).Blockers()
	for _, f := range audit.Run(fixed.Input, r.Accepted).Blockers() {
		isKnown := slices.ContainsFunc(known, func(k audit.Finding) bool { return k.ID == f.ID && k.Subject == f.Subject })
		if !isKnown {
			return nil, fmt.Errorf("it causes the blocker %s: %s", f.ID, f.Observed)
		}
	}
	return fixed, nil
}

// readSpec gives the review's input the spec that is in its store.
func (r *planReview) readSpec(ctx context.Context) error {
	stored, err := store.Read(ctx, r.Store, r.Seen.Spec.Name)
	if err != nil {
		return err
	}
	r.Input.Spec, err = stored.Parse()
	if err != nil {
		return err
	}
	r.Input.Manifest, err = audit.ReadManifest(stored.Manifest())
	return err
}

// edited returns a draft of the state store after some commands of kops edit. Most trials begin with the commands of an earlier one, which
// are not run again.
func (r *planReview) edited(ctx context.Context, commands [][]string) (store.Store, error) {
	st := r.Store
	for i, args := range commands {
		key := fmt.Sprintf("%q", commands[:i+1])
		if r.drafts[key] == nil {
			draft, err := preview.Edit(ctx, r.editor, st, r.Seen.Spec.Name, args)
			if err != nil {
				return nil, err
			}
			r.drafts[key] = draft
		}
		st = r.drafts[key]
	}
	return st, nil
}

// editsOf returns the arguments of kops for each edit among some fixes.
func editsOf(fixes []remedy.Fix) (commands [][]string) {
	for _, f := range fixes {
		if f.Edit != nil {
			commands = append(commands, f.Edit.Args())
		}
	}
	return commands
}

func overridesOf(fixes []remedy.Fix) string {
	return kops.MergeOverrides(lists.Map(fixes, remedy.Fix.LifecycleOverrides)...)
}
