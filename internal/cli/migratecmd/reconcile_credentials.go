package migratecmd

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

const replaceCredentialsFlag = "replace-credentials"

// checkCredentials refuses a run whose kOps would put other credentials into the cluster than it has, unless the operator wants that.
// They may be an administrator's, or expire with the operator's session.
func (o *reconcileOptions) checkCredentials(ctx context.Context, cfg reconcile.Config, seen *observe.Cluster) error {
	if o.replaceCredentials || cfg.Direction == journal.Abort || o.history.endsImmediately(cfg) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	changed, err := seen.ChangedCredentials(ctx, os.Getenv)
	if err != nil || len(changed) == 0 {
		return err
	}
	err = fmt.Errorf("kOps would copy this shell's %s into the cluster, which has other values; use the cluster's own, or pass --%s to change them",
		strings.Join(changed, " and "), replaceCredentialsFlag)
	if !o.isDryRun() {
		return console.UsageError{Err: err}
	}
	o.missing = append(o.missing, err.Error())
	return nil
}
