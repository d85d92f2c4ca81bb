package endpointcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// replacementTimeout bounds the wait for a group to replace the workers that were interrupted.
const replacementTimeout = 15 * time.Minute

// fromWorkerOf calls probe with a worker of a group, and returns that one's name. A Spot Instance may be interrupted before or during its
// probe. Another worker is then tried, which may have to join first.
func (c Checker) fromWorkerOf(ctx context.Context, g cloud.Group, logf func(string), probe func(*corev1.Node) error) (string, error) {
	deadline := time.Now().Add(min(c.env.JoinWithin, replacementTimeout))
	nodes, err := c.env.ListNodes(ctx)
	if err != nil {
		return "", err
	}

	for isFirst := true; ; isFirst = false {
		last, failure := fromFirstWorkerWithRoom(g, nodes, probe)
		if failure == nil {
			return last, nil
		}

		g, nodes, err = c.observeGroup(ctx, g.Name)
		if err != nil || time.Now().After(deadline) {
			return "", failure
		}

		wasInterrupted := last != "" && !slices.ContainsFunc(usableWorkers(g, nodes), func(n *corev1.Node) bool { return n.Name == last })
		if !wasInterrupted && (last != "" || !c.expectsWorker(g, nodes)) {
			return "", failure
		}

		if isFirst {
			logf("waiting: " + g.Name + " is replacing a worker, and the probes need one")
		}
		select {
		case <-time.After(c.env.Poll):
		case <-ctx.Done():
			return "", failure
		}
	}
}

func (c Checker) observeGroup(ctx context.Context, name string) (cloud.Group, step.NodeIndex, error) {
	w, err := c.env.ObserveCloud(ctx)
	if err != nil {
		return cloud.Group{}, step.NodeIndex{}, err
	}

	g, _ := w.Group(name)
	nodes, err := c.env.ListNodes(ctx)
	return g, nodes, err
}

// expectsWorker reports whether a group that had no usable worker has one now, or is about to get one.
func (c Checker) expectsWorker(g cloud.Group, nodes step.NodeIndex) bool {
	for _, i := range g.Living() {
		n := nodes.ForInstance(i)
		isRecent := i.Launched.IsZero() || time.Since(i.Launched) < c.env.JoinWithin
		isJoining := isRecent && (n == nil || health.NodeProblem(n) != "")
		if isJoining || n != nil && health.HasInterruptionNotice(n) {
			return true
		}
	}

	return len(g.Living()) < g.Desired || len(usableWorkers(g, nodes)) > 0
}

// usableWorkers returns the Nodes of a group that are Ready and schedulable.
func usableWorkers(g cloud.Group, nodes step.NodeIndex) (usable []*corev1.Node) {
	for _, i := range g.Living() {
		n := nodes.ForInstance(i)
		if n != nil && health.NodeProblem(n) == "" && !n.Spec.Unschedulable {
			usable = append(usable, n)
		}
	}
	return usable
}

// fromFirstWorkerWithRoom calls probe with a group's workers until one admits the pods. It returns the name of the last one, also with an
// error; empty if there is no usable worker.
func fromFirstWorkerWithRoom(g cloud.Group, nodes step.NodeIndex, probe func(*corev1.Node) error) (last string, _ error) {
	none := fmt.Errorf("no worker of %s is Ready and schedulable, so the probe pods cannot run there", g.Name)

	for _, n := range usableWorkers(g, nodes) {
		last = n.Name
		err := probe(n)
		if err == nil {
			return last, nil
		}
		if _, rejected := errors.AsType[rejectedError](err); !rejected {
			return last, fmt.Errorf("from %s of %s: %w", n.Name, g.Name, err)
		}
		none = fmt.Errorf("no worker of %s has room for the probe pods (%s: %w); add one", g.Name, n.Name, err)
	}

	return last, none
}
