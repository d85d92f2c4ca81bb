package dnscontroller

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// temporaryRecord is bridge.json, which lists the API addresses that a run has published in gossip. No new plan publishes any.
type temporaryRecord struct {
	Names []string     `json:"names,omitempty"`
	Addrs []netip.Addr `json:"addresses,omitempty"`
	// Leaving means that the record was being withdrawn, and dns-controller may not have been restarted yet.
	Leaving bool `json:"leaving,omitempty"`
}

// mayExist reports whether the record may still be in the gossip mesh.
func (r temporaryRecord) mayExist() bool { return len(r.Names) > 0 || r.Leaving }

func (k Keeper) recordKey() string {
	return store.Paths(k.env.Problem.Cluster).Muster("kops", "bridge.json")
}

func (k Keeper) readRecord(ctx context.Context) (h temporaryRecord, err error) {
	err = k.env.ReadJSON(ctx, step.Record{Key: k.recordKey()}, &h)
	return h, err
}

// HasTemporaryRecord reports whether a run has published a record, and has not begun to withdraw it.
func (k Keeper) HasTemporaryRecord(ctx context.Context) (bool, error) {
	r, err := k.readRecord(ctx)
	return len(r.Names) > 0, err
}

// withdrawRecord has dns-controller overwrite the API addresses that a run has published.
func (k Keeper) withdrawRecord(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	now, err := k.readRecord(ctx)
	if err != nil || !now.mayExist() && !w.IncludeDone {
		return nil, err
	}
	return []reconcile.Action{{
		ID: "withdraw", What: s.Title, Do: k.overwriteRecord,
		Gates: []reconcile.Gate{{Name: "the state store lists no temporary gossip record", Check: func(ctx context.Context) (journal.Verdict, string) {
			switch now, err := k.readRecord(ctx); {
			case err != nil:
				return reconcile.Undecided(err)
			case now.mayExist():
				return journal.Fail, "dns-controller has not been restarted to overwrite the record"
			}
			return journal.Pass, "no record is left to remove"
		}}},
	}}, nil
}

// overwriteRecord restarts dns-controller, which overwrites the record without a gap. A tombstone would leave
// a node that boots meanwhile without an address.
func (k Keeper) overwriteRecord(ctx context.Context, logf func(string)) error {
	if k.env.Kube == nil {
		return step.ErrNoKube
	}
	switch found, err := Restart(ctx, k.env.Kube); {
	case err != nil:
		return fmt.Errorf("restart dns-controller, so that its own records replace the temporary one: %w", err)
	case found:
		logf("restarted dns-controller, which overwrites the temporary gossip record")
	default:
		logf("dns-controller is not deployed, so the record remains until the last node that uses gossip is replaced")
	}
	return k.env.WriteJSON(ctx, step.Record{Key: k.recordKey()}, temporaryRecord{})
}
