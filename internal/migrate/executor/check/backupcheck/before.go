package backupcheck

import (
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// RequireBeforeReplacement fails before a step replaces the control plane, unless etcd has a usable backup or the operator has agreed to do
// without. The step may have been approved days ago, or by a script. A rollback is never stopped.
func (c Checker) RequireBeforeReplacement(ctx context.Context, s plan.Planned, logf func(string)) error {
	if s.Reverts || s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, step.ObserveTimeout)
	defer cancel()

	why, fix, err := c.missingBackup(ctx, logf)
	if err != nil || why == "" {
		return err
	}

	isAgreed, err := c.isAgreedWithoutBackup(ctx, s)
	switch {
	case err != nil:
		return err
	case isAgreed:
		logf(fmt.Sprintf("warning: %s; you have accepted %s", why, findingID))
		return nil
	}

	return fmt.Errorf("the control plane was not replaced, because %s\nto get a backup, %s\n%s", why, fix, waysOn())
}

// missingBackup is [audit.MissingBackup], except that it only logs a backup store that the operator's permissions do not cover.
func (c Checker) missingBackup(ctx context.Context, logf func(string)) (why, fix string, _ error) {
	w, err := c.Env.ObserveOrReuse(ctx)
	if err != nil {
		return "", "", err
	}

	backups, unread := w.Backups(ctx, c.Env.Store)
	hasFailed := func(b observe.LatestBackup) bool { return b.Err != nil && !b.IsOutOfReach() }
	if len(unread) > 0 && !slices.ContainsFunc(w.LatestBackups(ctx, c.Env.Store), hasFailed) {
		for _, gap := range unread {
			logf("not checked: " + gap.String())
		}
		unread = nil
	}

	why, fix = audit.MissingBackup(w.Audit(), backups, unread)
	return why, fix, nil
}

// isAgreedWithoutBackup reports whether the operator has accepted the finding, or has answered the question that comes with the approval.
func (c Checker) isAgreedWithoutBackup(ctx context.Context, s plan.Planned) (bool, error) {
	if c.isAccepted() {
		return true, nil
	}

	record, err := runstate.Read(ctx, c.Env.Store, c.Env.Problem.Cluster, c.Env.Run)
	if err != nil {
		return false, err
	}

	status, err := record.Status(lock.State{})
	return status.AllowsWithoutBackup(s), err
}

func waysOn() string {
	return fmt.Sprintf("then continue or roll back; to go on without a backup, accept %s with --accept; see: %s", findingID, shell.Command("muster explain %s", findingID))
}
