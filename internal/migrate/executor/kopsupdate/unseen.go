package kopsupdate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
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

// readRecord returns nil for a run that began without previews, as those of earlier releases did.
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
// that a later update may complete them, and a rollback undo them.
func (p Previewed) Check(ctx context.Context, logf func(string)) error {
	record, unseen, err := p.compare(ctx)
	if err != nil {
		return err
	}
	if err := p.checkOverrides(record); err != nil {
		return err
	}
	isAllowed := func(c drift.Change) bool { return slices.Contains(p.Env.AllowedChanges, c.Resource.Address()) }
	if refused := slices.DeleteFunc(slices.Clone(unseen), isAllowed); len(refused) > 0 {
		return p.unseenError(ctx, record, refused, logf)
	}
	for _, change := range unseen {
		logf("allowed with --allow-change: " + change.String())
	}
	if record != nil && record.Add(p.Changes, p.Undigested) {
		return Remember(ctx, p.Env, record)
	}
	return nil
}

// checkOverrides refuses a lifecycle override that was added since the run began, and that would leave out a part of the migration.
func (p Previewed) checkOverrides(record *shown.Record) error {
	for _, task := range kops.LeftAlone(p.Env.Shell.LifecycleOverrides) {
		if p.needs(record, task) && !slices.Contains(kops.LeftAlone(p.seen.Features.Spec.LifecycleOverrides()), task) {
			return fmt.Errorf("nothing was updated, because the migration has to change resources of the type %s; resume with --lifecycle-overrides %s",
				task, kops.MergeOverrides(p.Env.Shell.LifecycleOverrides, task+"=Sync"))
		}
	}
	return nil
}

// needs reports whether the run depends on kOps to change resources of a type.
func (u Update) needs(record *shown.Record, task string) bool {
	return record != nil && !u.Rollback && slices.Contains(record.Needed, task)
}

// compare returns the changes of the preview that the operator has not seen. Without a record, those are the ones that are known to
// be harmful, and no part of any migration.
func (p Previewed) compare(ctx context.Context) (record *shown.Record, unseen []drift.Change, err error) {
	switch record, err = readRecord(ctx, p.Env); {
	case err != nil:
		return nil, nil, err
	case record == nil:
		return nil, p.cluster().Unexpected(p.Result), nil
	}
	return record, record.Unseen(p.Changes, p.precision(record)), nil
}

func (p Previewed) cluster() drift.Cluster {
	return drift.Cluster{Name: p.seen.Spec.Name, Spec: p.seen.Features.Spec, Cloud: p.seen.Cloud, Addons: p.addons}
}

// readAddons reads the objects of the add-ons, if the update changes any. A run that has begun without the permission for that, as those of
// earlier releases may, goes on. So does a rollback while the API is down.
func (p Previewed) readAddons(ctx context.Context, logf func(string)) ([]addondiff.Addon, error) {
	name := p.Env.Problem.Cluster
	if p.Env.Kube == nil || p.Channel(name) == nil {
		return nil, nil
	}
	all, err := liveaddons.Read(ctx, typed.Reader{Client: p.Env.Kube}, p.Env.Store, name)
	switch {
	case err == nil:
		return all, nil
	case liveaddons.IsDenied(err), p.IsUrgent(ctx):
		logf("not checked: whether the update undoes an edit of an add-on: " + humanize.Line(err.Error()))
		return nil, nil
	}
	return nil, fmt.Errorf("nothing was updated, because it is unknown whether that would undo an edit of an add-on: %w", err)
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
		slices.ContainsFunc(afterFirstUpdate, changesBoot), // by way of hybrid
		!slices.Contains(record.Kops, u.Kops.Version):      // the operator has chosen another patch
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
	for _, c := range changes {
		if save := c.SaveCommand(p.Env.Shell); !save.IsZero() {
			lines = lists.Union(lines, []string{"To make your edit again afterwards, save the object first: " + save.String()})
		}
	}
	return errors.New(strings.Join(lines, "\n"))
}

// tryOverrides returns the lifecycle overrides that leave the resources of some changes alone, and whether a preview with them has none
// of those changes.
func (p Previewed) tryOverrides(ctx context.Context, record *shown.Record, changes []drift.Change, logf func(string)) (overrides string, works bool) {
	if slices.ContainsFunc(changes, func(c drift.Change) bool { return !c.CanBeKept() || p.needs(record, c.Resource.Type) }) {
		return "", false
	}
	overrides = kops.MergeOverrides(p.Env.Shell.LifecycleOverrides, kops.LeaveAlone(lists.Map(changes, func(c drift.Change) string { return c.Resource.Type })...))
	logf("trying --lifecycle-overrides " + overrides + " in a preview")
	request := p.request
	request.Update.Overrides = overrides
	tried, err := preview.Run(ctx, p.Kops, request)
	return overrides, err == nil && !slices.ContainsFunc(p.cluster().Changes(tried), func(c drift.Change) bool { return slices.ContainsFunc(changes, c.HasSameSubject) })
}
