package change

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
)

// Unseen returns the changes that the operator was not shown before the run. A run that began without previews has no record, and then
// they are the changes that are known to be harmful, and no part of any migration.
func (a Answer) Unseen(record *shown.Record, precision shown.Precision) []drift.Change {
	if record == nil {
		return a.Unexpected()
	}
	return record.Unseen(a.Changes, precision)
}

// OverridesFor returns the lifecycle overrides that would leave the resources of some changes alone, with those that the reviewer has.
// It returns false if one of them cannot be left alone, or is of a type that the run needs kOps to change.
func (r *Reviewer) OverridesFor(changes []drift.Change, needed []string) (overrides string, ok bool) {
	var tasks []string
	for _, c := range changes {
		if !c.CanBeKept() || slices.Contains(needed, c.Resource.Type) {
			return "", false
		}
		tasks = append(tasks, c.Resource.Type)
	}
	return kops.MergeOverrides(r.Overrides, kops.LeaveAlone(tasks...)), true
}

// Prevents reports whether the update of an answer makes none of some changes if it has other lifecycle overrides.
func (r *Reviewer) Prevents(ctx context.Context, a Answer, overrides string, changes []drift.Change) bool {
	trial := *r
	trial.Overrides = overrides
	tried, err := trial.Review(ctx, a.update)
	if err != nil {
		return false
	}

	for _, c := range tried.Changes {
		if slices.ContainsFunc(changes, c.HasSameSubject) {
			return false
		}
	}
	return true
}

// LeftOut returns a type of resource that some lifecycle overrides leave alone although the migration has to change it, with the overrides
// that take that back. needed are the types that the migration has to change. It returns false if there is none.
func LeftOut(spec kops.Spec, overrides string, needed []string) (task, without string, found bool) {
	for _, task := range leftAlone(spec, overrides) {
		if slices.Contains(needed, task) {
			return task, kops.MergeOverrides(overrides, task+"=Sync"), true
		}
	}
	return "", "", false
}

// leftAlone returns the types of resources that some overrides leave alone, beyond those that the spec needs.
func leftAlone(spec kops.Spec, overrides string) (tasks []string) {
	ofSpec := kops.LeftAlone(spec.LifecycleOverrides())
	for _, task := range kops.LeftAlone(overrides) {
		if !slices.Contains(ofSpec, task) {
			tasks = append(tasks, task)
		}
	}
	return tasks
}
