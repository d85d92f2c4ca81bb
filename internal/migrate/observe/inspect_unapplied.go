package observe

import (
	"context"
	"errors"
	"net/url"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/humanize"
)

// inspectLastUpdate reads what the last update of kOps applied.
func (c *Cluster) inspectLastUpdate(ctx context.Context, from Sources) {
	last := &c.Inspection.LastUpdate
	last.NodeConfigs = c.rawConfigs
	object, err := from.Store.Get(ctx, store.Paths(c.Spec.Name).CompletedSpec())
	if err == nil {
		last.Completed, err = unapplied.ParseCompleted(object.Data)
	}
	// A cluster that no update has built has no completed spec, and nothing to compare with.
	if err != nil && (c.Version != "" || !errors.Is(err, store.ErrNotFound)) {
		why := humanize.Line(err.Error())
		if errors.Is(err, store.ErrNotFound) {
			why = "not found"
		}
		c.Inspection.Gaps = append(c.Inspection.Gaps, cloud.Gap{What: "unapplied changes", Why: "read cluster-completed.spec: " + why, Absent: errors.Is(err, store.ErrNotFound)})
	}
	if from.API == nil || c.Cloud == nil {
		return
	}
	if last.Kubelets, err = c.controlPlaneKubelets(ctx, from.API); err != nil {
		c.Inspection.Gaps = append(c.Inspection.Gaps, cloud.Gap{What: "Kubernetes version of the control plane", Why: "list nodes: " + humanize.Line(err.Error())})
	}
}

// controlPlaneKubelets returns the kubelet versions of the instances that run an API server, by instance ID. Nodes are matched to
// instances, so the API of another cluster yields nothing.
func (c *Cluster) controlPlaneKubelets(ctx context.Context, api API) (map[string]string, error) {
	versions := map[string]string{}
	for role, label := range map[cluster.Role]string{cluster.RoleControlPlane: "control-plane", cluster.RoleAPIServer: "api-server"} {
		if len(c.Spec.GroupsOf(role)) == 0 {
			continue
		}
		var list struct{ Items []node }
		if err := api.Get(ctx, "/api/v1/nodes", url.Values{"labelSelector": {"node-role.kubernetes.io/" + label}}, maxPageBytes, &list); err != nil {
			return nil, err
		}
		for _, g := range c.Cloud.Groups {
			for _, i := range g.Living() {
				if at := slices.IndexFunc(list.Items, func(n node) bool { return n.runsOn(i) }); at >= 0 && g.Role == role {
					versions[i.ID] = list.Items[at].Status.NodeInfo.KubeletVersion
				}
			}
		}
	}
	return versions, nil
}
