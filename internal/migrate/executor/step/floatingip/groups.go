package floatingip

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
)

// groupEdit changes the manifest of an instance group. It is idempotent.
type groupEdit func(manifest []byte, role cluster.Role, list []netip.Addr) ([]byte, error)

// bind turns an instance group edit that takes a role and the API's addresses into one that always uses list.
func (edit groupEdit) bind(list []netip.Addr) step.ManifestEdit {
	return func(manifest []byte, g cluster.Group) ([]byte, error) { return edit(manifest, g.Role, list) }
}

// withAgent adds the address list and muster-agent to workers, and the floating IP service to control-plane nodes.
func (f manager) withAgent(manifest []byte, role cluster.Role, list []netip.Addr) ([]byte, error) {
	c := f.config.Agent
	c.Cluster, c.Servers, c.FloatingIPs = f.env.Problem.Cluster, list, true
	if role == cluster.RoleControlPlane {
		return kopshook.InstallFloatingIPOwner(manifest, c)
	}
	manifest, err := kopshook.Install(manifest, c)
	if err != nil {
		return nil, err
	}
	manifest, theirs, err := kopshook.Boothook(manifest, c)
	if theirs != "" {
		return nil, fmt.Errorf("entry %q of spec.additionalUserData contains kops-controller's hostname, and would override the floating IPs; remove that entry", theirs)
	}
	return manifest, err
}

// refuseClusterConflicts fails if muster-agent's hooks or file assets would override a user's in the Cluster spec.
func (f manager) refuseClusterConflicts(ctx context.Context) error {
	config, err := f.env.Store.Get(ctx, store.Paths(f.env.Problem.Cluster).Config())
	if err != nil {
		return err
	}
	err = cmp.Or(kopshook.AgentEntries().ConflictOnNodes(config.Data, cluster.RoleNode), kopshook.FloatingIPOwnerEntries().ConflictOnNodes(config.Data, cluster.RoleControlPlane))
	if err != nil {
		return fmt.Errorf("%s: %w", store.Where(f.env.Store, config.Key), err)
	}
	return nil
}

func withoutAgent(manifest []byte, role cluster.Role, _ []netip.Addr) ([]byte, error) {
	if role == cluster.RoleControlPlane {
		return kopshook.UninstallFloatingIPOwner(manifest)
	}
	return kopshook.Uninstall(manifest)
}

// editGroups returns a step that applies edit, with the API's addresses, to every instance group's stored manifest.
func (f manager) editGroups(checkName string, edit groupEdit) step.ActionsFunc {
	return func(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
		list, err := f.endpoints.Addresses(ctx, w)
		if err != nil {
			return nil, err
		}
		return f.env.EditManifests(ctx, w, s, checkName, edit.bind(list))
	}
}
