package kopsupdate

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// addonStop is the record of a run that began without a whole check of the add-ons, and has stopped for an edit of one.
type addonStop struct {
	Stopped bool `json:"stopped"`
	// Reads are the requests that were allowed to the users who were shown the edits. It is empty if one of them could read everything.
	Reads []string `json:"reads,omitempty"`
}

func storedAddonStop(env *step.Env) step.Record {
	return env.RunRecord("addons.json", "a user who may not read the add-ons can continue the run, and undo their edits")
}

// maySkipAddons reports whether the update may go on with only those objects of the add-ons that could be read. cause is why the others
// could not.
//
// A rollback may, if the API is down or the user lacks a permission. A migration may only if its user can read all that was read when it
// began, and whenever it has stopped for an edit. Otherwise a user with a narrower role would undo an edit that another was to be shown.
func (u Update) maySkipAddons(ctx context.Context, cause error) bool {
	if !liveaddons.IsDenied(cause) {
		return u.IsUrgent(ctx)
	}
	if u.Rollback {
		return true
	}

	record, err := readRecord(ctx, u.Env)
	if err != nil || hasCheckedAddons(record) {
		return false
	}
	if record != nil && len(record.AddonReads) > 0 && !readsAtLeast(cause, record.AddonReads) {
		return false
	}

	var stop addonStop
	if err := u.Env.ReadJSON(ctx, storedAddonStop(u.Env), &stop); err != nil {
		return false
	}
	return !stop.Stopped || len(stop.Reads) > 0 && readsAtLeast(cause, stop.Reads)
}

// readsAtLeast reports whether a user who cannot read all add-ons, for a cause, is still allowed some requests.
func readsAtLeast(cause error, allowed []string) bool {
	partial, isPartial := errors.AsType[*liveaddons.PartialError](cause)
	return isPartial && partial.ReadsAtLeast(allowed)
}

// rememberStopForAddon records that the run stops for an edit of an add-on, if one of some changes is that.
func (p Previewed) rememberStopForAddon(ctx context.Context, record *shown.Record, changes []drift.Change) error {
	isEditOfAddon := func(c drift.Change) bool { return c.AddonEdit != nil }
	if hasCheckedAddons(record) || !slices.ContainsFunc(changes, isEditOfAddon) {
		return nil
	}

	var earlier addonStop
	if err := p.Env.ReadJSON(ctx, storedAddonStop(p.Env), &earlier); err != nil {
		return err
	}

	stop, reads := addonStop{Stopped: true}, p.reviewer.AddonReads()
	hasReadEverything := len(reads) == 0 || earlier.Stopped && len(earlier.Reads) == 0
	if !hasReadEverything {
		stop.Reads = lists.Union(earlier.Reads, reads)
	}
	return p.Env.WriteJSON(ctx, storedAddonStop(p.Env), stop)
}

func hasCheckedAddons(record *shown.Record) bool { return record != nil && record.HasCheckedAddons() }
