package kopsupdate

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// addonStop is the record of a run that began without a whole check of the add-ons, and has stopped for an edit of one.
type addonStop struct {
	Stopped bool `json:"stopped"`
	// Reads is not empty in the record of a user who could not read all add-ons either. Such a record binds nobody.
	Reads []string `json:"reads,omitempty"`
}

func storedAddonStop(env *step.Env) step.Record {
	return env.RunRecord("addons.json", "a user who may not read the add-ons can continue the run, and undo their edits")
}

// maySkipAddons reports whether the update may go on with only those objects of the add-ons that could be read. cause is why the others
// could not.
//
// A rollback may, if the API is down or the user lacks a permission. A migration may leave out only the operator's own objects, and only
// if no user of the run could read them. Otherwise a user with a narrower role would undo an edit that another was to be shown.
func (u Update) maySkipAddons(ctx context.Context, cause error) bool {
	if !kube.IsDenied(cause) {
		return u.IsUrgent(ctx)
	}
	if u.Rollback {
		return true
	}

	record, err := readRecord(ctx, u.Env)
	if err != nil || hasCheckedAddons(record) || !liveaddons.LacksOnlyOwnObjects(cause) {
		return false
	}

	var stop addonStop
	err = u.Env.ReadJSON(ctx, storedAddonStop(u.Env), &stop)

	return err == nil && (!stop.Stopped || len(stop.Reads) > 0)
}

// rememberStopForAddon records that the run stops for an edit of an add-on, if one of some changes is that.
func (p Previewed) rememberStopForAddon(ctx context.Context, record *shown.Record, changes []drift.Change) error {
	isEditOfAddon := func(c drift.Change) bool { return c.AddonEdit != nil }
	if hasCheckedAddons(record) || !p.reviewer.HasReadAllAddons() || !slices.ContainsFunc(changes, isEditOfAddon) {
		return nil
	}

	return p.Env.WriteJSON(ctx, storedAddonStop(p.Env), addonStop{Stopped: true})
}

func hasCheckedAddons(record *shown.Record) bool { return record != nil && record.HasCheckedAddons() }
