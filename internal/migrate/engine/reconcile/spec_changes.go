package reconcile

import (
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// SpecChangeNotice tells an operator that a run has edited the spec.
func SpecChangeNotice(t shell.Target) string {
	return "the spec was changed; if you keep it in git or in terraform-provider-kops, change it there too, " +
		"or the next kops replace or terraform apply undoes that: " + t.Muster("reconcile spec-changes").String()
}

// checkSpecChangesKept stops a migration whose spec has lost the change of an earlier step. Comparing facts does not suffice:
// they may differ during any step that edits the spec.
func (d *driver) checkSpecChangesKept() error {
	lost := d.Plan.Problem.LostSpecChanges(d.pos.Completed, d.snapshot.States)
	if len(lost) == 0 || d.pos.Pass.Direction != journal.Forward {
		return nil
	}
	why := "the spec was reverted, perhaps by kops replace; " + d.Shell.Muster("reconcile spec-changes").String() + " prints the changes that it needs"
	return stopChanged(why, lost)
}
