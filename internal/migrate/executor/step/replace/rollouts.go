package replace

import (
	"context"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// This file is about the critical DaemonSets that replace their pods during a roll, as the CNI does after an update.
//
// Once a rollout has worked on its first nodes, workers are replaced beside it: an old worker passes validation during an ordinary restart.
// Its pods keep running meanwhile. A new worker and a control-plane node never pass with a critical pod that is not ready.

// A downPod is a pod of a critical DaemonSet that is stopping, or fails validation.
type downPod struct {
	daemonSet health.Ref
	node      string
	// problem is what it has in [inventory.podProblems], if anything.
	problem string
	// hasTrouble is true if the cluster gives a reason, such as a crash loop.
	hasTrouble bool
	// isOverdue is true if it has been starting or stopping for longer than a restart takes.
	isOverdue bool
}

func (p downPod) isStuck() bool { return p.hasTrouble || p.isOverdue }

// noteDownPod adds a pod to the inventory if it is a [downPod]. A pod that is stopping may fail its node while it is still ready:
// calico-node then sets the condition NetworkUnavailable.
func (inv *inventory) noteDownPod(p *corev1.Pod, f roll.Failure, fails bool) {
	isStopping := p.DeletionTimestamp != nil && health.IsCritical(p)
	if !fails && !isStopping {
		return
	}

	owner, _ := health.OwnersOf(p)
	if !owner.Is("DaemonSet") {
		return
	}

	since := p.CreationTimestamp.Time
	if isStopping {
		since = p.DeletionTimestamp.Time
	}
	inv.downPods = append(inv.downPods, downPod{
		daemonSet: owner, node: p.Spec.NodeName, problem: describePodProblem(f),
		hasTrouble: workload.DescribeTrouble(p) != "", isOverdue: time.Since(since) >= rollout.Patience,
	})
}

// observeRollouts returns the rollouts that explain why nodes fail validation, and notes what each does to its nodes. If a DaemonSet
// cannot be read, its pods fail validation like any others.
func (c *rollCluster) observeRollouts(ctx context.Context, inv *inventory) (rollouts []roll.Rollout) {
	namespaces, podsOf := map[string]bool{}, map[health.Ref][]downPod{}
	for _, p := range inv.downPods {
		namespaces[p.daemonSet.Namespace] = true
		podsOf[p.daemonSet] = append(podsOf[p.daemonSet], p)
	}
	for _, namespace := range c.rollingIn { // between two restarts no pod is down
		namespaces[namespace] = true
	}

	c.rollingIn = nil
	for _, namespace := range slices.Sorted(maps.Keys(namespaces)) {
		sets, _ := c.rollouts.Observe(ctx, c.env.Kube, namespace)
		for _, d := range sets {
			if d.IsAdvancing() {
				c.rollingIn = append(c.rollingIn, namespace)
			}
			if c.followRollout(inv, d, podsOf[d.Ref]) {
				rollouts = append(rollouts, roll.Rollout{Subject: d.String(), Reason: d.Progress(), Advanced: d.Advanced, Stalled: !d.IsAdvancing()})
			}
		}
	}
	return rollouts
}

// followRollout notes what a rollout does to the nodes of its pods that are down. It reports whether the rollout may hold the roll up.
func (c *rollCluster) followRollout(inv *inventory, d rollout.DaemonSet, down []downPod) bool {
	rollsBeside := c.step.RollsBesideCNI()
	if rollsBeside {
		c.noteStalls(inv, down)
	}

	// The controller counts the pods that start on new nodes against maxUnavailable. A rollout that waits for them has not stalled.
	if !d.IsAdvancing() {
		return slices.ContainsFunc(down, downPod.isStuck)
	}

	isBeside := rollsBeside && d.HasWorked
	holdsRollUp := !isBeside
	for _, p := range down {
		if isBeside && c.tryOverlookRestart(inv, p) {
			continue
		}

		holdsRollUp = true
		if !p.hasTrouble {
			inv.restarting[p.node] = true
		}
	}
	return holdsRollUp
}

// tryOverlookRestart takes the effects of an ordinary restart on an old worker out of the inventory, and reports whether it is one.
// Whatever else is wrong with that node still counts.
func (c *rollCluster) tryOverlookRestart(inv *inventory, p downPod) bool {
	id, isWorker, isOutdated := c.findInstance(inv, p.node)
	if !isWorker || !isOutdated || p.isStuck() || !isReadyApartFromNetwork(inv.nodes[id]) {
		return false
	}

	inv.nodes[id] = withoutNetworkCondition(inv.nodes[id])
	inv.podProblems[p.node] = slices.DeleteFunc(inv.podProblems[p.node], func(problem string) bool { return problem == p.problem })

	return true
}

// noteStalls notes the nodes from before the roll on which a rollout's pod does not work. If the node itself is down, the pod is not at fault.
func (c *rollCluster) noteStalls(inv *inventory, down []downPod) {
	for _, p := range down {
		if !p.isStuck() || !slices.Contains(inv.podProblems[p.node], p.problem) {
			continue
		}

		id, isWorker, isOutdated := c.findInstance(inv, p.node)
		isOld := id != "" && (isOutdated || !isWorker)
		if isOld && (p.hasTrouble || isReadyApartFromNetwork(inv.nodes[id])) {
			inv.stalling[p.node] = true
		}
	}
}

// findInstance returns the running instance of a Node. Its ID is empty if there is none.
func (c *rollCluster) findInstance(inv *inventory, node string) (id string, isWorker, isOutdated bool) {
	for _, g := range inv.Cloud.Groups {
		for _, i := range g.Living() {
			if n := inv.nodes[i.ID]; n != nil && n.Name == node {
				return i.ID, g.Role == cluster.RoleNode, c.env.MustReplace(c.step, g, i)
			}
		}
	}
	return "", false, false
}

func isReadyApartFromNetwork(n *corev1.Node) bool {
	return health.NodeProblem(withoutNetworkCondition(n)) == ""
}

func withoutNetworkCondition(n *corev1.Node) *corev1.Node {
	n = n.DeepCopy()
	n.Status.Conditions = slices.DeleteFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeNetworkUnavailable })

	return n
}
