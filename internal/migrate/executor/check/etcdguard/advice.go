package etcdguard

import (
	"context"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// DescribeBackups says how old the backups of etcd are, and warns if none is usable. laterKops are the versions of kOps, besides those
// that the nodes have, whose etcd-manager may have to restore one.
func (g Guard) DescribeBackups(ctx context.Context, seen *observe.Cluster, laterKops ...string) (lines []string) {
	backups, gaps := seen.Backups(ctx, g.Store, laterKops...)
	switch text, usable := audit.DescribeBackups(backups); {
	case !usable:
		lines = append(lines, "warning: "+text+"; see muster explain MU712")
	case text != "":
		lines = append(lines, text)
	}
	for _, gap := range gaps {
		lines = append(lines, "not checked: "+gap.String())
	}
	return lines
}
