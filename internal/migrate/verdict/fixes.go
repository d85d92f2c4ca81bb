package verdict

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// addDrift reports the changes of some previews. For each that blocks and is not accepted, it looks for a fix that kOps confirms.
func (r *review) addDrift(ctx context.Context, p previews) error {
	c := r.cluster()
	var blockers []*remedy.Blocker
	for _, change := range r.changes(p) {
		d := driftOf(change)
		switch {
		case change.RestoresLifetime():
			r.found.RestoredLifetimes = append(r.found.RestoredLifetimes, change.Resource.Name)
		case change.Effect == drift.Neutral:
		case d.Harmless:
			r.found.Drift = append(r.found.Drift, d)
		case d.IsAccepted(r.accepted, r.in.Now):
			blockers = append(blockers, &remedy.Blocker{Change: change})
		default:
			if r.drafts == nil { // so that no kOps is looked for unless a fix is needed
				r.editor, r.drafts = r.findEditor(ctx), map[string]store.Store{}
			}
			blockers = append(blockers, &remedy.Blocker{Change: change, Candidates: r.candidates(c, change, p)})
		}
	}
	if err := remedy.Find(ctx, blockers, r.trial); err != nil {
		return err
	}
	for _, b := range blockers {
		d := driftOf(b.Change)
		d.Fix = r.describeFix(b)
		r.found.Drift = append(r.found.Drift, d)
	}
	r.blockers = blockers
	return nil
}

func driftOf(c drift.Change) audit.Drift {
	d := audit.Drift{
		Resource: c.Resource.Address(), Text: "an update would " + c.Text, Values: c.Checksum(),
		Harmless: !c.Blocks(), OfMigration: c.OfMigration, IsChoice: !c.ThreatensData(),
	}
	if c.OfMigration {
		d.Text = "the migration would " + c.Text
	}
	if c.NodeSetting != nil {
		d.Text = c.NodeSetting.String()
	}
	return d
}

// findEditor returns the kOps with which the operator would edit the spec; nil if this machine lacks it.
func (r *review) findEditor(ctx context.Context) *kopsbin.Kops {
	if last := r.findLastKops(ctx); last != nil {
		return last
	}
	return r.OldKops
}

// candidates returns the fixes that may keep an update from making a change. Only a preview of the migration can show that an override
// leaves out none of it, and Terraform would destroy what an override takes out of its files.
func (r *review) candidates(c drift.Cluster, change drift.Change, p previews) (fixes []remedy.Fix) {
	source := p.migration
	if slices.ContainsFunc(p.baseline.Resources, func(listed preview.Resource) bool { return listed.Address() == change.Resource.Address() }) {
		source = p.baseline
	}
	if edit, ok := c.EditFor(change, source); ok && r.editor != nil {
		fixes = append(fixes, remedy.Fix{Edit: &edit})
	}
	if task := change.Resource.Type; change.CanBeKept() && r.Kops != nil && r.plan.Problem.Via == plan.Kops && !slices.Contains(r.needed(p), task) {
		fixes = append(fixes, remedy.Fix{LeaveAlone: task})
	}
	return fixes
}

// trial implements [remedy.Trial] with the checks that the operator's next command would make after following some fixes.
func (r *review) trial(ctx context.Context, fixes []remedy.Fix) iter.Seq2[[]drift.Change, error] {
	return func(yield func([]drift.Change, error) bool) {
		if r.Say != nil {
			r.Say("Trying " + describeTrial(fixes) + ".")
		}
		fixed, err := r.with(ctx, fixes)
		var p previews
		if err == nil {
			err = fixed.previewBaseline(ctx, &p)
		}
		if !yield(fixed.blocking(p, err)) || r.Kops == nil {
			return
		}
		if p.migration, err = fixed.previewMigration(ctx); err == nil {
			if objection, _, _ := strings.Cut(fixed.objectToOverrides(p), "; "); objection != "" {
				err = errors.New(objection)
			}
		}
		yield(fixed.blocking(p, err))
	}
}

func describeTrial(fixes []remedy.Fix) string {
	if len(fixes) == 1 {
		return "a fix on a copy of the spec"
	}
	return fmt.Sprintf("%d fixes on a copy of the spec", len(fixes))
}

func (r *review) blocking(p previews, err error) ([]drift.Change, error) {
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(r.changes(p), func(c drift.Change) bool { return !c.Blocks() }), nil
}

// with returns the review of the cluster as some fixes would leave it. It fails if kOps refuses an edit, or the audit has a new blocker.
func (r *review) with(ctx context.Context, fixes []remedy.Fix) (_ *review, err error) {
	fixed := &review{Preview: r.Preview, seen: r.seen, in: r.in, plan: r.plan, addons: r.addons, credentials: r.credentials, mayLackDigest: r.mayLackDigest}
	fixed.Overrides = kops.MergeOverrides(r.Overrides, overridesOf(fixes))
	if fixed.Store, err = r.edited(ctx, editsOf(fixes)); err != nil {
		return nil, err
	}
	stored, err := store.Read(ctx, fixed.Store, r.seen.Spec.Name)
	if err == nil {
		fixed.in.Spec, err = stored.Parse()
	}
	if err == nil {
		fixed.in.Manifest, err = audit.ReadManifest(stored.Manifest())
	}
	if err != nil {
		return nil, err
	}
	known := audit.Run(r.in, r.accepted).Blockers()
	for _, f := range audit.Run(fixed.in, r.accepted).Blockers() {
		if !slices.ContainsFunc(known, func(k audit.Finding) bool { return k.ID == f.ID && k.Subject == f.Subject }) {
			return nil, fmt.Errorf("it causes the blocker %s: %s", f.ID, f.Observed)
		}
	}
	return fixed, nil
}

// edited returns a draft of the state store after some commands of kops edit. Most trials begin with the commands of an earlier one, which
// are not run again.
func (r *review) edited(ctx context.Context, commands [][]string) (st store.Store, err error) {
	st = r.Store
	for i := range commands {
		key := fmt.Sprintf("%q", commands[:i+1])
		if r.drafts[key] == nil {
			if r.drafts[key], err = preview.Edit(ctx, r.editor, st, r.seen.Spec.Name, commands[i]); err != nil {
				return nil, err
			}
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
	tasks := lists.Map(fixes, func(f remedy.Fix) string { return f.LeaveAlone })
	return kops.LeaveAlone(slices.DeleteFunc(tasks, func(task string) bool { return task == "" })...)
}

// describeFix says what to do about a blocker.
func (r *review) describeFix(b *remedy.Blocker) string {
	var sentences []string
	switch {
	case driftOf(b.Change).IsAccepted(r.accepted, r.in.Now):
		return "nothing, since the change is accepted; without the acceptance, Muster looks for a fix"
	case b.Fix != nil && b.Fix.Edit != nil && b.OfMigration:
		return "take the security group from the load balancer, and admit its clients in spec.kubernetesApiAccess: " + b.Fix.Edit.Command(r.in.Shell()).String()
	case b.Fix != nil && b.Fix.Edit != nil:
		return "put today's state into the spec: " + b.Fix.Edit.Command(r.in.Shell()).String()
	case b.Fix != nil:
		sentences = []string{"have every update leave such resources alone with --lifecycle-overrides " + kops.MergeOverrides(r.Overrides, kops.LeaveAlone(b.Fix.LeaveAlone))}
	case b.NodeSetting != nil && b.NodeSetting.Obstacle != "":
		return b.NodeSetting.Obstacle + ". " + consequenceOf(b.Change)
	case b.DropsDigests():
		return "run Muster on a machine that reaches the images' registries, with kOps's feature flag ImageDigest on, so that kOps can look up their digests"
	case b.ThreatensData() && b.Resource.Action == preview.Create:
		return "if it was lost, restore it from a backup; if its tags were changed, put them back; or else revert the edit of the spec that asks for it"
	case !b.UnlabelCommand(r.in.Shell()).IsZero():
		return "remove the label by which kOps finds it: " + b.UnlabelCommand(r.in.Shell()).String()
	case r.editor == nil:
		sentences = []string{"pass kOps " + r.seen.Version + " with --kops-before, so that Muster can look for a fix"}
	default:
		sentences = []string{"Muster knows no fix that keeps today's state"}
	}
	sentences = append(sentences, describeFailures(b)...)
	// An instance group also counts as edited if its resources were changed by hand.
	edits, _ := r.in.UnappliedChanges() // the audit reports an incomplete list
	mayAskForIt := func(e unapplied.Change) bool { return e.Group == "" || b.Resource.Name == "nodeupconfig-"+e.Group }
	if b.Fix == nil && !b.OfMigration && b.AddonEdit == nil && b.NodeSetting == nil && slices.ContainsFunc(edits, mayAskForIt) {
		sentences = append(sentences, "If an edit of the spec asks for the change, you can revert that edit")
	}
	if b.Fix == nil {
		sentences = append(sentences, consequenceOf(b.Change))
	}
	if save := b.SaveCommand(r.in.Shell()); b.Fix == nil && !save.IsZero() {
		sentences = append(sentences, "To make your edit again afterwards, save the object first: "+save.String())
	}
	return strings.Join(sentences, ". ")
}

func describeFailures(b *remedy.Blocker) (sentences []string) {
	for i, why := range b.Failures {
		if b.Candidates[i].Edit != nil {
			sentences = append(sentences, "An edit of the spec "+why)
		} else {
			sentences = append(sentences, "A lifecycle override "+why)
		}
	}
	return sentences
}

func consequenceOf(c drift.Change) string {
	switch {
	case c.IsImpossible():
		return "The cloud would refuse the change, so the update would fail"
	case c.NodeSetting != nil && c.NodeSetting.Kind == audit.NodeTaint:
		return "If you accept the change, other pods can run on the new nodes"
	case c.NodeSetting != nil:
		return "If you accept the change, these pods do not start on the new nodes"
	case c.OfMigration:
		return "If you accept the change, the migration makes it"
	}
	return "If you accept the change, an update of the migration makes it, and a rollback does not undo it"
}
