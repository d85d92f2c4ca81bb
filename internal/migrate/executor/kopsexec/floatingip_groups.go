package kopsexec

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// groupEdit changes the manifest of an instance group. It is idempotent.
type groupEdit func(manifest []byte, role cluster.Role, list []netip.Addr) ([]byte, error)

// bind turns an instance group edit that takes a role and the API's addresses into one that always uses list.
func (edit groupEdit) bind(list []netip.Addr) manifestEdit {
	return func(manifest []byte, g cluster.Group) ([]byte, error) { return edit(manifest, g.Role, list) }
}

// withAgent adds the address list and muster-agent to workers, and the floating IP service to control-plane nodes.
func (e *Executor) withAgent(manifest []byte, role cluster.Role, list []netip.Addr) ([]byte, error) {
	c := e.FloatingIPs.Agent
	c.Cluster, c.Servers, c.FloatingIPs = e.Problem.Cluster, list, true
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
func (e *Executor) refuseClusterConflicts(ctx context.Context) error {
	config, err := e.Store.Get(ctx, store.Paths(e.Problem.Cluster).Config())
	if err != nil {
		return err
	}
	err = cmp.Or(kopshook.AgentEntries().ConflictOnNodes(config.Data, cluster.RoleNode), kopshook.FloatingIPOwnerEntries().ConflictOnNodes(config.Data, cluster.RoleControlPlane))
	if err != nil {
		return fmt.Errorf("%s: %w", store.Where(e.Store, config.Key), err)
	}
	return nil
}

func removeMusterAgentFromGroupManifest(manifest []byte, role cluster.Role, _ []netip.Addr) ([]byte, error) {
	if role == cluster.RoleControlPlane {
		return kopshook.UninstallFloatingIPOwner(manifest)
	}
	return kopshook.Uninstall(manifest)
}

// editGroups returns a step that applies edit, with the API's addresses, to every instance group's stored manifest.
func (e *Executor) editGroups(checkName string, edit groupEdit) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		list, err := e.endpoints(ctx, w)
		if err != nil {
			return nil, err
		}
		return e.editManifests(ctx, w, s, checkName, edit.bind(list))
	}
}
