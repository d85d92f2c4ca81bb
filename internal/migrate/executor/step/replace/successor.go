package replace

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/bootprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
)

// successorProblem says why the next instance of a control-plane group that is still to be replaced could not boot or could get
// other data for etcd, or why its boot files could not be listed; empty otherwise. If another check cannot be made, a migration on AWS gets
// an error. A rollback has to end, and only logs that.
//
// It is part of every snapshot, and so also of the one after the drain that a termination requires.
func (c *rollCluster) successorProblem(ctx context.Context, inv *inventory, rolled []roll.Group) (string, error) {
	groups := slices.DeleteFunc(inv.GroupsOf(cluster.RoleControlPlane), func(g cloud.Group) bool { return len(c.env.InstancesToReplace(c.step, g)) == 0 })
	if c.step.ID.Replaces() != cluster.RoleControlPlane || len(groups) == 0 {
		return "", nil
	}
	osImages := map[string]string{}
	for id, n := range inv.nodes {
		osImages[id] = n.Status.NodeInfo.OSImage
	}
	successors, err := inv.Successors(ctx, groups, osImages)
	if err != nil {
		return "", fmt.Errorf("check whether a new control-plane node can boot: %w", err)
	}
	switch problem, err := c.env.Etcd().SuccessorProblem(ctx, lists.Map(groups, func(g cloud.Group) string { return g.Name })); {
	case err != nil:
		return "", fmt.Errorf("check whether a new control-plane node can start etcd: %w", err)
	case problem != "":
		return "no control-plane node is terminated, because " + problem, nil
	}
	switch problem, err := etcdguard.DataProblem(ctx, inv.Cluster, isControlPlaneWhole(rolled), c.step.Reverts); {
	case err != nil:
		return "", fmt.Errorf("check which data a new control-plane node would get: %w", err)
	case problem != "":
		return "no control-plane node is terminated: " + problem, nil
	}
	for _, g := range groups {
		s := successors[g.Name]
		if len(s.Problems) > 0 {
			return fmt.Sprintf("a new instance of %s could not boot, so no control-plane node is terminated: %s", g.Name, strings.Join(s.Problems, "; ")), nil
		}
		if s.Unreadable != "" {
			return fmt.Sprintf("cannot verify that the state store has the files that a new instance of %s reads at boot, so no control-plane node is terminated: %s; "+
				"you need permission to list the cluster's folder in the state store (s3:ListBucket on AWS)", g.Name, s.Unreadable), nil
		}

		// Other clouds show parts of a boot to no credentials, such as the user data; see [kopsDelete.checkSuccessor] for what they do show.
		mustBeKnown := c.env.OnAWS() && !c.step.Reverts
		if len(s.NotChecked) > 0 && mustBeKnown { // which is an error, since the next observation may settle it
			return "", fmt.Errorf("it is unknown whether a new instance of %s could boot: %s", g.Name, strings.Join(s.NotChecked, "; "))
		}

		for _, url := range s.Elsewhere {
			s.NotChecked = append(s.NotChecked, "whether "+url+" exists: it is outside the cluster's folder of the state store")
		}
		c.logNotChecked(c.sup.Log, "new control-plane nodes", s.NotChecked)
	}
	return "", nil
}

// logNotChecked logs each thing that is unknown about a subject once.
func (c *rollCluster) logNotChecked(log func(string), subject string, unknown []string) {
	for _, what := range unknown {
		_, wasLogged := c.notChecked.LoadOrStore(what, true)
		if !wasLogged {
			log("not checked for " + subject + ": " + what)
		}
	}
}

// isControlPlaneWhole reports whether the control plane has all its nodes, and each works and is in service. Only then must every volume
// of etcd be attached.
func isControlPlaneWhole(groups []roll.Group) bool {
	isAway := func(i roll.Instance) bool {
		return i.Stopped || i.Node == nil || i.Node.Problem != "" || i.Node.Draining
	}
	return !slices.ContainsFunc(groups, func(g roll.Group) bool {
		return g.ControlPlane && (len(g.Instances) != g.Desired || slices.ContainsFunc(g.Instances, isAway))
	})
}

// pullBootImages fails unless a control-plane node that works can pull the images that the outdated ones' successors need. Nothing
// else would show a missing image of etcd before the old instance is gone.
func (r *roller) pullBootImages(ctx context.Context) error {
	w, err := r.env.ObserveOrReuse(ctx)
	if err != nil {
		return err
	}
	var images []string
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		if len(r.env.InstancesToReplace(r.run.Step, g)) == 0 {
			continue
		}
		needed, err := w.BootImages(ctx, g.Name)
		if err != nil {
			return err
		}
		images = lists.Union(images, needed)
	}

	pull := bootprobe.Pull{Images: images, Owner: "a new control-plane node", IsStrict: !r.run.Step.Reverts}
	if err := pull.OnControlPlane(ctx, r.env, w, r.run.Log); err != nil {
		return fmt.Errorf("%w; no control-plane node was terminated", err)
	}
	return nil
}
