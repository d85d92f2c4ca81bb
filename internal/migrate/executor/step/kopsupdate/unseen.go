package kopsupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

func stored(env *step.Env) step.Record {
	return env.RunRecord("shown.json", "an update stops only at changes that are known to be harmful, and not at all that you were not shown")
}

// CheckRecord fails if what [Remember] has stored cannot be read.
func CheckRecord(ctx context.Context, env *step.Env) error {
	_, err := readRecord(ctx, env)
	return err
}

// Remember stores what the operator was shown before the run's first step.
func Remember(ctx context.Context, env *step.Env, r *shown.Record) error {
	return env.WriteJSON(ctx, stored(env), r)
}

// readRecord returns nil for a run that began without previews.
func readRecord(ctx context.Context, env *step.Env) (r *shown.Record, err error) {
	err = env.ReadJSON(ctx, stored(env), &r)
	return r, err
}

// mayLackDigest reports of an image whether it had no digest when the run began.
func mayLackDigest(ctx context.Context, env *step.Env) (func(image string) bool, error) {
	r, err := readRecord(ctx, env)
	if err != nil {
		return nil, err
	}
	hadNone, err := preview.MayLackDigest(ctx, env.Store, env.Problem.Cluster)
	return func(image string) bool { return hadNone(image) || r != nil && r.LacksDigest(image) }, err
}

// Check fails if the update would make a change that the operator has neither seen nor allowed. It adds the others to the record, so
// that a later update may complete them, and a rollback undo them. It also fails unless it has saved each object whose edits would be lost.
func (p Previewed) Check(ctx context.Context, logf func(string)) error {
	if problems := drift.KeyProblems(p.Changes); len(problems) > 0 { // which --allow-change does not lift
		first := problems[0]
		return fmt.Errorf("nothing was updated, because of %s: %s; %s", first.Resource, first.Observed(), first.Fix())
	}

	record, unseen, err := p.compare(ctx)
	if err != nil {
		return err
	}
	if err := p.checkOverrides(record); err != nil {
		return err
	}
	isAllowed := func(c drift.Change) bool { return slices.Contains(p.Env.AllowedChanges, c.Resource.Address()) }
	refused := slices.DeleteFunc(slices.Clone(unseen), isAllowed)
	if len(refused) > 0 {
		return errors.Join(p.unseenError(ctx, record, refused, logf), p.rememberStopForAddon(ctx, record, refused))
	}

	for _, addon := range p.Stuck {
		if addon.StopsARun {
			logf(addon.Text + "; " + addon.Fix(p.Env.Shell))
		}
	}
	for _, c := range unseen {
		logf("allowed with --allow-change: " + c.String())
	}
	if err := p.saveEdits(ctx, unseen); err != nil {
		return err
	}
	if record != nil && record.Add(p.Changes, p.Undigested) {
		return Remember(ctx, p.Env, record)
	}
	return nil
}

// checkOverrides refuses a lifecycle override that was added since the run began, and that would leave out a part of the migration.
func (p Previewed) checkOverrides(record *shown.Record) error {
	task, without, found := change.LeftOut(p.seen.Features.Spec, p.Env.Shell.LifecycleOverrides, p.needed(record))
	if found {
		return fmt.Errorf("nothing was updated, because the migration has to change resources of the type %s; resume with --lifecycle-overrides %s", task, without)
	}
	return nil
}

// needed returns the types of resources that the run depends on kOps to change.
func (u Update) needed(record *shown.Record) []string {
	if record == nil || u.Rollback {
		return nil
	}
	return record.Needed
}

// compare returns the changes of the preview that the operator has not seen. record is nil for a run that has none.
func (p Previewed) compare(ctx context.Context) (record *shown.Record, unseen []drift.Change, err error) {
	record, err = readRecord(ctx, p.Env)
	if err != nil {
		return nil, nil, err
	}
	unseen, err = p.withoutKeptEdits(ctx, p.Unseen(record, p.precision(record)))
	return record, unseen, err
}

// newReviewer returns the reviewer of the update.
func (u Update) newReviewer(ctx context.Context, seen step.Snapshot, logf func(string)) (*change.Reviewer, error) {
	mayLack, err := mayLackDigest(ctx, u.Env)
	if err != nil {
		return nil, err
	}

	r := &change.Reviewer{
		Seen: seen.Cluster, Store: u.Env.Store, Spec: seen.Spec, Features: seen.Features.Spec,
		Overrides: u.Env.Shell.LifecycleOverrides, NewCredentials: u.Env.NewCredentials, MayLackDigest: mayLack,
	}
	if u.Env.Kube != nil {
		r.API = kube.Reader{Client: u.Env.Kube}
	}
	r.SkipAddons = func(ctx context.Context, cause error) bool {
		skips := u.maySkipAddons(ctx, cause)
		if skips {
			logf("not checked: " + change.DescribeUnreadAddons(cause))
		}
		return skips
	}
	return r, nil
}

// Pending returns the changes of the preview, except those that an earlier update of the run has failed to make, and in a rollback those
// from before the run.
func (p Previewed) Pending(ctx context.Context) ([]drift.Change, error) {
	record, err := readRecord(ctx, p.Env)
	if record == nil {
		return p.Changes, err
	}
	return slices.DeleteFunc(slices.Clone(p.Changes), func(c drift.Change) bool { return record.IsInert(c) || p.Rollback && record.WasPending(c) }), nil
}

// recordAttempt follows a successful update. A limited one makes only some of the changes that its preview has.
func (p Previewed) recordAttempt(ctx context.Context) error {
	record, err := readRecord(ctx, p.Env)
	if record == nil {
		return err
	}
	if record.Attempt(p.Changes); p.Roles != "" || p.SecurityOnly || len(p.Skips) > 0 {
		record.Attempt(nil)
	}
	return Remember(ctx, p.Env, record)
}

// precision returns how closely the first previews can have foretold the contents of what nodes boot from.
func (u Update) precision(record *shown.Record) shown.Precision {
	steps, updates := u.Env.Steps, func(id plan.StepID) bool { return id.Updates() != "" }
	afterFirstUpdate := steps[slices.IndexFunc(steps, updates)+1:]
	changesBoot := func(id plan.StepID) bool { return id.EditsSpec() && !id.DeletesForGood() }
	switch {
	case !u.Env.OnAWS(), // where kOps creates the machines itself, and lists those that are outdated
		slices.ContainsFunc(steps, plan.StepID.CreatesLoadBalancer), u.Env.Problem.ManagesFloatingIPs(), // whose addresses did not exist
		slices.ContainsFunc(afterFirstUpdate, changesBoot),             // by way of hybrid
		record != nil && !slices.Contains(record.Kops, u.Kops.Version): // the operator has chosen another patch
		return shown.AnyBootContents
	}
	return shown.Exact
}

// unseenError names each change on a line of its own, after one that says how to go on.
func (p Previewed) unseenError(ctx context.Context, record *shown.Record, changes []drift.Change, logf func(string)) error {
	var allow shell.Line
	for _, address := range slices.Compact(lists.Map(changes, func(c drift.Change) string { return c.Resource.Address() })) {
		allow = allow.Flag("--allow-change", address)
	}
	ways := "resume with " + allow.String() + " to apply that"
	if overrides, works := p.tryOverrides(ctx, record, changes, logf); works {
		ways = fmt.Sprintf("resume with --lifecycle-overrides %s to keep today's state, or %s", overrides, ways)
	} else {
		ways = "undo what was changed by hand, or " + ways
	}
	if slices.ContainsFunc(changes, drift.Change.DropsDigests) {
		ways = "resume on a machine that reaches the images' registries, or " + ways
	}
	first := fmt.Sprintf("nothing was updated, because kOps would make %s that you were not shown, such as to %s; %s",
		humanize.Count(len(changes), "change"), changes[0].Resource.Address(), ways)
	lines := append([]string{first}, lists.Map(changes, drift.Change.String)...)
	if slices.ContainsFunc(changes, drift.Change.IsSaved) {
		lines = append(lines, "If you allow a change that undoes an edit in the cluster, "+change.WillBeSaved+".")
	}
	return errors.New(strings.Join(lines, "\n"))
}

// tryOverrides returns the lifecycle overrides that leave the resources of some changes alone, and whether a preview with them has none
// of those changes.
func (p Previewed) tryOverrides(ctx context.Context, record *shown.Record, changes []drift.Change, logf func(string)) (overrides string, works bool) {
	overrides, ok := p.reviewer.OverridesFor(changes, p.needed(record))
	if !ok {
		return "", false
	}

	logf("trying --lifecycle-overrides " + overrides + " in a preview")
	return overrides, p.reviewer.Prevents(ctx, p.Answer, overrides, changes)
}
