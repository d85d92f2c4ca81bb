package etcdguard

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/observe"
)

// CheckUpdate fails unless it is known that an update of the cluster leaves etcd its data. It reads only the state store and the backup
// stores, so it works while the API is down. It applies then, too: a rollback that empties etcd is worse than an outage.
func (g Guard) CheckUpdate(ctx context.Context) error {
	seen, err := observe.ReadStore(ctx, g.Store, g.Cluster)
	var folders []audit.EtcdControl
	if err == nil {
		folders, err = seen.EtcdControl(ctx)
	}
	if err != nil {
		return fmt.Errorf("check whether an update would keep etcd's data: %w", err)
	}
	if findings := audit.CheckEtcdControl(seen.Audit(), folders); len(findings) > 0 {
		return fmt.Errorf("the cluster was not updated: %s", audit.Summaries(findings, g.Cluster))
	}
	return nil
}

// DataProblem says why a new control-plane node of an observed cluster could give etcd other data than it has; "" if nothing is known
// against it. allAttached is true if every volume must be attached, because all control-plane nodes work. If one of its reads fails, it
// returns the error and what the other read has shown.
func DataProblem(ctx context.Context, seen *observe.Cluster, allAttached, isRollback bool) (string, error) {
	in := seen.Audit()
	folders, controlErr := seen.EtcdControl(ctx)
	findings := audit.CheckEtcdControl(in, folders)

	listVolumes := seen.ListEtcdVolumes
	if isRollback {
		listVolumes = seen.EtcdVolumes
	}
	volumes, volumesErr := listVolumes(ctx)
	if volumes != nil {
		findings = append(findings, audit.CheckEtcdVolumes(in, volumes, allAttached)...)
	}
	return audit.Summaries(findings, seen.Spec.Name), errors.Join(controlErr, volumesErr)
}
