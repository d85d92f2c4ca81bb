package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// validationTimeout bounds the wait for the cluster before and after a node's pods are restarted.
const validationTimeout = 5 * time.Minute

var errNotRecovered = errors.New("the node has not recovered from a restart of its add-ons")

// An unmarker removes the add-ons' marks from the Nodes that a rollback has kept.
type unmarker struct {
	env      *step.Env
	replacer *replace.Replacer
	addons   rollout.Addons
	logf     func(string)
}

// run fails only if it may have harmed a node. It logs why any other Node stays marked.
func (u unmarker) run(ctx context.Context) error {
	unmarked, err := u.unmarkAll(ctx)
	if unmarked > 0 {
		u.logf(fmt.Sprintf("removed %s from %s", kops.NeedsUpdateAnnotation, humanize.Count(unmarked, "kept Node")))
	}

	if err == nil || errors.Is(err, errNotRecovered) {
		return err
	}

	u.logf("Nodes stay marked for replacement: " + humanize.Line(err.Error()))
	return nil
}

func (u unmarker) unmarkAll(ctx context.Context) (unmarked int, _ error) {
	if u.env.Kube == nil {
		return 0, step.ErrNoKube
	}
	if err := u.addons.Await(ctx, u.logf); err != nil {
		return 0, err
	}

	nodes, err := u.env.ListNodes(ctx)
	if err != nil {
		return 0, err
	}

	marked, err := u.addons.Marked(ctx, nodes.All(), u.env.Began)
	if err != nil || len(marked) == 0 {
		return 0, err
	}

	w, err := u.env.ObserveCloud(ctx)
	if err != nil {
		return 0, err
	}

	slices.SortStableFunc(marked, func(a, b rollout.MarkedNode) int { return len(a.Stale) - len(b.Stale) }) // restarts come last
	for _, n := range marked {
		if len(n.Stale) > 0 && !isControlPlane(w, n.Node) {
			continue
		}

		err = u.restartStalePods(ctx, n)
		if err == nil {
			err = u.addons.Unmark(ctx, n.Name)
		}
		if err != nil {
			return unmarked, fmt.Errorf("%s: %w", n.Name, err)
		}
		unmarked++
	}

	return unmarked, nil
}

func isControlPlane(w step.Snapshot, n *corev1.Node) bool {
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			if i.RunsNode(n.Name, n.Spec.ProviderID) {
				return true
			}
		}
	}

	return false
}

// restartStalePods gives a control-plane node the restored add-ons. One that has brought the API back started its pods before it could apply those,
// and replacing it could be another outage.
//
// kOps replaces a node instead because a restart of the CNI can interrupt the node's pods (https://github.com/kubernetes/kops/issues/7971). So the node
// must not need a drain, and the cluster must validate before and after. The latest patches of kOps 1.34 to 1.37 all have Cilium 1.18.
func (u unmarker) restartStalePods(ctx context.Context, n rollout.MarkedNode) error {
	if len(n.Stale) == 0 {
		return nil
	}
	if err := u.awaitValidation(ctx, nil); err != nil {
		return err
	}

	pods, err := drain.Pods(ctx, u.env.Kube, n.Name)
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(pods, needsDrain); at >= 0 {
		return fmt.Errorf("a restart of its add-ons could interrupt the pod %s/%s", pods[at].Namespace, pods[at].Name)
	}

	for _, p := range n.Stale {
		u.logf(fmt.Sprintf("restarting the pod %s/%s on %s, which may have the migration's configuration", p.Namespace, p.Name, n.Name))
		if err := u.env.Kube.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, metav1.DeleteOptions{}); err != nil {
			return err
		}
		if err := u.awaitValidation(ctx, &p); err != nil {
			return fmt.Errorf("%w: %w", errNotRecovered, err)
		}
	}

	return nil
}

// restartChanges announces [unmarker.restartStalePods] in a dry run, which may have no API to find the pods with.
func restartChanges(_ context.Context, _ step.Snapshot, s plan.Planned) ([]reconcile.Change, error) {
	if !s.Reverts {
		return nil, nil
	}
	return []reconcile.Change{step.NewChange(reconcile.Delete, "pod", "in kube-system", "add-ons such as the CNI on kept control-plane nodes, if started during the run")}, nil
}

// needsDrain reports whether a drain would move a pod that depends on the node's CNI.
func needsDrain(p corev1.Pod) bool { return health.IsEvictable(&p) && !p.Spec.HostNetwork }

// awaitValidation waits until the cluster has validated for as long as a roll requires, with the successor of a deleted pod if there is one.
func (u unmarker) awaitValidation(ctx context.Context, deleted *corev1.Pod) error {
	ctx, cancel := context.WithTimeout(ctx, validationTimeout+u.replacer.MinReady)
	defer cancel()

	var validSince time.Time
	return u.env.Await(ctx, "validate the cluster", u.logf, func(ctx context.Context) (string, error) {
		if problem, err := u.problem(ctx, deleted); problem != "" || err != nil {
			validSince = time.Time{}
			return problem, err
		}

		if validSince.IsZero() {
			validSince = time.Now()
		}
		if time.Since(validSince) < u.replacer.MinReady {
			return "the cluster has been healthy for less than " + humanize.Duration(u.replacer.MinReady), nil
		}
		return "", nil
	})
}

func (u unmarker) problem(ctx context.Context, deleted *corev1.Pod) (string, error) {
	if deleted != nil {
		pods, err := drain.Pods(ctx, u.env.Kube, deleted.Spec.NodeName)
		if err != nil || !rollout.HasSuccessor(*deleted, pods) {
			return fmt.Sprintf("the successor of the pod %s/%s is not ready", deleted.Namespace, deleted.Name), err
		}
	}

	s, err := u.replacer.Observe(ctx)
	if deleted != nil { // a worker that is interrupted meanwhile says nothing about the restart
		s.Groups = slices.DeleteFunc(s.Groups, func(g roll.Group) bool { return !g.ControlPlane })
	}
	if failures := s.Validate(); len(failures) > 0 {
		return failures[0].String(), err
	}
	return "", err
}
