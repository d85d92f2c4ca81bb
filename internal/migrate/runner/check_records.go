package runner

import (
	"cmp"
	"context"

	"github.com/muster-dev/muster/internal/migrate/executor/step/kopsupdate"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
)

// checkRecords reads what the run keeps beside its journal, so that a damaged file does not stop it halfway.
func (r *Runner) checkRecords(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	_, err := r.env.ReadEtcdMark(ctx)
	return cmp.Or(err, r.env.CheckKeysRecord(ctx), kopsupdate.CheckRecord(ctx, r.env), loadbalancer.CheckRecord(ctx, r.env))
}
