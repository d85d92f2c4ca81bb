package runner

import (
	"context"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/journal"
)

// checkCredentials refuses a run whose kOps would put other credentials into the cluster than it has, unless the operator wants that.
// They may be an administrator's, or expire with the operator's session.
func (r *Runner) checkCredentials(ctx context.Context) error {
	if r.request.ReplaceCredentials || r.request.Direction == journal.Abort || r.request.endsImmediately() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	changed, err := r.stored.ChangedCredentials(ctx, r.backends.Getenv)
	if err != nil || len(changed) == 0 {
		return err
	}
	return r.lacks(fmt.Errorf("kOps would copy this shell's %s into the cluster, which has other values; use the cluster's own, or pass --replace-credentials to change them",
		strings.Join(changed, " and ")))
}

// lacks returns the error of a run that lacks something. A dry run lists it instead.
func (r *Runner) lacks(what error) error {
	if !r.request.DryRun {
		return &InputError{what}
	}
	r.missing = append(r.missing, what.Error())
	return nil
}

// checkDeniedReads refuses to start a migration whose audit was denied a read. A dry run may have other credentials than the run, so
// it only lists the read as not checked.
func (r *Runner) checkDeniedReads() error {
	if r.request.DryRun || len(r.upgrade.Denied) == 0 {
		return nil
	}
	return &InputError{fmt.Errorf("the migration cannot start, and nothing was changed: could not check %s", strings.Join(r.upgrade.Denied, "\n  could not check "))}
}
