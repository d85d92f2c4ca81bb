package podnetwork

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// baselineTimeout bounds the test of the old workers.
const baselineTimeout = 3 * time.Minute

// testedWorkers is how many old workers are tested at most.
const testedWorkers = 2

// baseline returns the action that makes the test with an old worker, before any update. If none passes, no canary would.
func (c *checker) baseline(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if c.env.IsDoneInThisProcess(s.ID) && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "pod-network", What: "test that the control plane reaches a pod on a worker",
		Do: func(ctx context.Context, logf func(string)) error {
			c.reset(logf)
			defer deletePods(ctx, c.env, podPrefix)
			if err := probepod.DeleteAll(ctx, c.env.Kube, podPrefix); err != nil {
				return err
			}
			return c.env.MarkDoneOnSuccess(s, c.testOldWorkers(ctx, w))
		},
		Abort: func(ctx context.Context) (string, error) { return "", probepod.DeleteAll(ctx, c.env.Kube, podPrefix) },
	}}, nil
}

// testOldWorkers waits until a pod on a worker has been reached. It tests two workers that have room, since one may be broken by itself.
func (c *checker) testOldWorkers(ctx context.Context, w step.Snapshot) error {
	nodes, err := c.env.ListNodes(ctx)
	if err != nil {
		return err
	}
	sources, workers := workingHosts(w, nodes, cluster.RoleControlPlane), workingHosts(w, nodes, cluster.RoleNode)
	if len(workers) == 0 || len(sources) == 0 { // then there is nothing to compare with, or the cluster does not validate
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, baselineTimeout)
	defer cancel()
	err = c.env.PollPods(ctx, "reach a pod on a worker", func(ctx context.Context) (pending string, err error) {
		if withRoom := slices.DeleteFunc(slices.Clone(workers), func(h host) bool { return c.full[h.name] }); len(withRoom) > 0 {
			workers = withRoom
		}
		workers = c.withoutLost(ctx, workers)
		for _, worker := range workers[:min(testedWorkers, len(workers))] {
			if pending, err = c.test(ctx, sources, worker); pending == "" || c.unreached[worker.name] == "" {
				break
			}
		}
		return pending, err
	})
	if err != nil {
		return fmt.Errorf("no control-plane node reaches a pod on today's workers, so no new worker would pass that test: %w", err)
	}
	return nil
}

// withoutLost leaves out the workers under test that have stopped working, as after a Spot interruption.
func (c *checker) withoutLost(ctx context.Context, workers []host) []host {
	for n := 0; n < min(testedWorkers, len(workers)); {
		node, err := c.env.Kube.CoreV1().Nodes().Get(ctx, workers[n].name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) || err == nil && !works(node) {
			workers = slices.Delete(workers, n, n+1)
		} else {
			n++
		}
	}
	return workers
}

func works(n *corev1.Node) bool {
	return health.NodeProblem(n) == "" && !health.HasInterruptionNotice(n)
}

func workingHosts(w step.Snapshot, nodes step.NodeIndex, role cluster.Role) (hosts []host) {
	for _, g := range w.GroupsOf(role) {
		for _, i := range g.Living() {
			if n := nodes.ForInstance(i); n != nil && works(n) {
				hosts = append(hosts, host{n.Name, w.PauseImage(g.Name, n)})
			}
		}
	}
	return hosts
}
