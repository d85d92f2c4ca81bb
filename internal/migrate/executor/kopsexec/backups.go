package kopsexec

import (
	"context"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

var _ reconcile.ApprovalAdviser = (*Executor)(nil)

// AdviseApproval implements [reconcile.ApprovalAdviser]. Before the control plane is replaced it reports the etcd backups.
func (e *Executor) AdviseApproval(ctx context.Context, s plan.Planned) (lines []string) {
	if s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	seen, err := observe.ReadStore(ctx, e.Store, e.Problem.Cluster)
	if err != nil {
		return []string{"not checked: etcd backups: " + err.Error()}
	}
	backups, gaps := seen.Backups(ctx, e.Store)
	switch text, recent := audit.DescribeBackups(backups); {
	case !recent:
		lines = append(lines, "warning: "+text+"; see muster explain MU712 before you approve")
	case text != "":
		lines = append(lines, text)
	}
	for _, gap := range gaps {
		lines = append(lines, "not checked: "+gap.String())
	}
	return lines
}
