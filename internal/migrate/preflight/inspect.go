package preflight

import (
	"context"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
)

// InspectNodes reads from running nodes whether cloud-init rewrites /etc/hosts. A kubeconfig that was named must be usable;
// the default one need not exist.
func InspectNodes(ctx context.Context, seen *observe.Cluster, via kube.Config) error {
	api, err := kube.Open(via)
	if err != nil {
		if via == (kube.Config{}) {
			return nil
		}
		return err
	}
	defer api.Close()
	seen.InspectNodes(ctx, api)
	return nil
}

// InspectUpgrade reads what the checks of the upgrade need; from the API only if it is known to be the cluster's.
func InspectUpgrade(ctx context.Context, seen *observe.Cluster, via kube.Config, verified bool) error {
	if !verified {
		return seen.Inspect(ctx, nil)
	}
	api, err := kube.Open(via)
	if err != nil {
		return err
	}
	defer api.Close()
	return workloads.Inspect(ctx, seen, api)
}
