package preflight

import (
	"context"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe"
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
