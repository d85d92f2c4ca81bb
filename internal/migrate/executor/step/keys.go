package step

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/keyguard"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// ErrKeysChanged is in the error that reports a changed keyset, secret or volume.
var ErrKeysChanged = errors.New("the run neither continues nor rolls back until that is undone")

// keysTimeout bounds one check of the keys, which may follow an interrupt.
const keysTimeout = time.Minute

// A keysRecord has the fingerprints that a run holds the cluster to.
type keysRecord struct {
	keyguard.Fingerprints
	// Updating means that an update has begun, and that its result has not passed the check yet. At other times only the keysets have to
	// stay, since the operator may rotate a secret or restore a volume during a run.
	Updating bool `json:"updating,omitempty"`
}

func (e *Env) keys() Record {
	return e.RunRecord("keys.json", "Muster takes today's keys, secrets and etcd volumes for the right ones")
}

func (e *Env) keyGuard() keyguard.Guard {
	return keyguard.Guard{Store: e.Store, Cluster: e.Problem.Cluster, Cloud: e.Problem.Cloud, Provider: e.Provider}
}

// CheckKeysRecord fails if what [Env.CheckKeys] has stored cannot be read.
func (e *Env) CheckKeysRecord(ctx context.Context) error {
	return e.ReadJSON(ctx, e.keys(), new(keysRecord))
}

// GuardKeys runs a command that may update the cluster. It fails if that has changed a keyset, a secret or a volume of etcd, also if the
// command has failed or was interrupted. If this process does not live to check that, the next [Env.CheckKeys] does.
func (e *Env) GuardKeys(ctx context.Context, logf func(string), update func() error) error {
	if err := e.beginUpdate(ctx, logf); err != nil {
		return err
	}

	err := update()

	switch checkErr := e.CheckKeys(context.WithoutCancel(ctx)); {
	case err == nil:
		return checkErr
	case errors.Is(checkErr, ErrKeysChanged): // without the command's error in its chain, so that nobody repeats the command
		return fmt.Errorf("%w\nthe command has failed, too: %s", checkErr, err.Error())
	}
	return err
}

// beginUpdate stores all fingerprints, unless there is a difference already.
func (e *Env) beginUpdate(ctx context.Context, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()

	var record keysRecord
	if err := e.ReadJSON(ctx, e.keys(), &record); err != nil {
		return err
	}

	now, err := e.readFingerprints(ctx, true)
	if err != nil {
		return err
	}
	if err := e.compareKeys(ctx, record, now); err != nil {
		return err
	}

	for _, what := range now.NotChecked {
		logf("not checked: whether the update changes " + what)
	}
	return e.WriteJSON(ctx, e.keys(), keysRecord{Fingerprints: now, Updating: true})
}

// CheckKeys fails if a keyset has changed since its first call in the run, or if the last command of [Env.GuardKeys] has changed
// anything. It passes the result to [reconcile.RecordState].
func (e *Env) CheckKeys(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()

	var record keysRecord
	if err := e.ReadJSON(ctx, e.keys(), &record); err != nil {
		return err
	}

	now, err := e.readFingerprints(ctx, record.Updating)
	if err != nil {
		return err
	}
	if err := e.compareKeys(ctx, record, now); err != nil {
		return err
	}

	isFirst := len(record.Keysets) == 0 && len(now.Keysets) > 0
	if !isFirst && !record.Updating {
		return nil
	}
	return e.WriteJSON(ctx, e.keys(), keysRecord{Fingerprints: keyguard.Fingerprints{Keysets: now.Keysets}})
}

// readFingerprints reads those of the keysets, or all. A rollback that has to bring the API back does without the volumes.
func (e *Env) readFingerprints(ctx context.Context, all bool) (now keyguard.Fingerprints, err error) {
	read := e.keyGuard().ReadKeysets
	if all {
		read = e.keyGuard().ReadAll
	}

	switch now, err = read(ctx); {
	case errors.Is(err, keyguard.ErrVolumesUnknown) && e.IsAPIDown(ctx):
		now.NotChecked = append(now.NotChecked, "etcd's volumes, because the API is down and this has failed: "+err.Error())
	case err != nil:
		return now, fmt.Errorf("check that the cluster's keys are unchanged: %w", err)
	}
	return now, nil
}

// compareKeys returns an error that says what differs from a record, and how to go on.
func (e *Env) compareKeys(ctx context.Context, record keysRecord, now keyguard.Fingerprints) error {
	differences := keyguard.Compare(record.Fingerprints, now)
	err := reconcile.RecordState(ctx, runstate.KeysChanged, len(differences) > 0)
	if len(differences) == 0 {
		return err
	}

	when := "since the run began"
	if record.Updating {
		when = "during an update"
	}

	var lines []string
	for _, d := range differences {
		lines = append(lines, d.What+": "+d.Fix)
	}
	lines = append(lines, "if you have made these changes on purpose, run: "+e.deleteCommand(e.keys()).String())

	changed := fmt.Errorf("%s %s, and %w\n%s", differences[0].What, when, ErrKeysChanged, strings.Join(lines, "\n"))
	return retry.Permanent(errors.Join(changed, err))
}
