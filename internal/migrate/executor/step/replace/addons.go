package replace

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/workloads"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// This file is about the add-ons that can run only on the only control-plane node. They are down from their eviction until its successor works.

func (c *rollCluster) replacesOnlyControlPlaneNode() bool {
	return c.step.ID.Replaces() == cluster.RoleControlPlane && c.last.Load().DesiredControlPlaneSize() == 1
}

// DrainExceptAddons evicts the pods that are slow to stop, or can run elsewhere. On a node that is not Ready, no pod is worth keeping.
func (c *rollCluster) DrainExceptAddons(ctx context.Context, node string, log func(string)) error {
	var nodes step.NodeIndex
	err := retry.Call(ctx, func() (err error) {
		listing, cancel := context.WithTimeout(ctx, step.ObserveTimeout)
		defer cancel()

		nodes, err = c.env.ListNodes(listing)
		return err
	})
	if err != nil {
		return err
	}

	isReady := false
	for _, n := range nodes.All() {
		isReady = isReady || n.Name == node && health.NodeProblem(n) == ""
	}
	leaves := func(p *corev1.Pod) bool { return isReady && isEvictedLast(p, nodes.All()) }

	return c.drainNode(ctx, node, c.watch.BeginDrain(node), log, drain.Config{Leaves: leaves})
}

// isEvictedLast reports whether a pod of the only control-plane node gains from staying, and will not hold the others up.
func isEvictedLast(p *corev1.Pod, nodes []*corev1.Node) bool {
	if !health.IsLive(p) || health.RunsOnce(p) {
		return false
	}

	// Nothing brings back a pod without a controller, so it stays for as long as the drain may fail.
	if owner, _ := health.OwnersOf(p); owner == (health.Ref{}) {
		return true
	}

	grace := p.Spec.TerminationGracePeriodSeconds
	isSlow := grace != nil && *grace > corev1.DefaultTerminationGracePeriodSeconds

	return !isSlow && !workloads.HasOtherNode(p, nodes)
}

// awaitsControlPlane returns a test for the pods that are expected to be pending, because no control-plane node takes pods and no other node
// suits them. works has the nodes that take pods.
func (c *rollCluster) awaitsControlPlane(inv *inventory, nodes step.NodeIndex, works map[string]bool) func(*corev1.Pod) bool {
	isBeingReplaced := c.step.ID.Replaces() == cluster.RoleControlPlane
	for _, g := range inv.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			if n := inv.nodes[i.ID]; n != nil && works[n.Name] {
				isBeingReplaced = false
			}
		}
	}

	var working []*corev1.Node
	for _, n := range nodes.All() {
		if works[n.Name] {
			working = append(working, n)
		}
	}

	return func(p *corev1.Pod) bool {
		return isBeingReplaced && p.Spec.NodeName == "" && !workloads.HasOtherNode(p, working)
	}
}
