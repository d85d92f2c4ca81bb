package replace

import (
	"context"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// A downPod is a pod of a critical DaemonSet that is stopping, or fails validation.
type downPod struct {
	daemonSet health.Ref
	node      string
	// hasTrouble is true if the cluster gives a reason, such as a crash loop.
	hasTrouble bool
}

// noteDownPod adds a pod to the inventory if it is a [downPod]. A pod that is stopping may fail its node while it is still ready:
// calico-node then sets the condition NetworkUnavailable.
func (inv *inventory) noteDownPod(p *corev1.Pod, fails bool) {
	isStopping := p.DeletionTimestamp != nil && health.IsCritical(p)
	if !fails && !isStopping {
		return
	}

	if owner, _ := health.OwnersOf(p); owner.Is("DaemonSet") {
		inv.downPods = append(inv.downPods, downPod{daemonSet: owner, node: p.Spec.NodeName, hasTrouble: workload.DescribeTrouble(p) != ""})
	}
}

// observeRollouts returns the rollouts that explain the pods that are down, and notes which nodes they are restarting. If a DaemonSet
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
			} else if len(podsOf[d.Ref]) == 0 {
				continue
			}

			rollouts = append(rollouts, roll.Rollout{
				Subject: d.String(), Reason: d.Progress(), Advanced: d.Advanced, Stalled: !d.IsAdvancing(),
			})
			for _, p := range podsOf[d.Ref] {
				if d.IsAdvancing() && !p.hasTrouble {
					inv.restarting[p.node] = true
				}
			}
		}
	}
	return rollouts
}
