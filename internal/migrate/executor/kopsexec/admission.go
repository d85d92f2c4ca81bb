package kopsexec

import (
	"context"
	"errors"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/check/endpointcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/check/podnetwork"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// CheckProbePods has the API server judge the pods with which a run tests the network, in a dry run that stores nothing. It returns why an
// admission policy, a webhook or a quota refuses one; usually "". The error says why that is unknown.
func (e *Executor) CheckProbePods(ctx context.Context) (refusal string, _ error) {
	if e.env.Kube == nil {
		return "", step.ErrNoKube
	}

	ctx, cancel := context.WithTimeout(ctx, step.RequestTimeout)
	defer cancel()

	w, err := e.env.ObserveOrReuse(ctx)
	if err != nil {
		return "", err
	}

	nodes, err := e.env.ListNodes(ctx)
	if err != nil {
		return "", err
	}

	for _, g := range append(w.GroupsOf(cluster.RoleNode), w.GroupsOf(cluster.RoleControlPlane)...) {
		for _, i := range g.Living() {
			if n := nodes.ForInstance(i); n != nil {
				image := w.PauseImage(g.Name, n)
				return e.submit(ctx, append(podnetwork.SamplePods(e.replacer, n.Name, image), endpointcheck.SamplePod(n.Name, image)))
			}
		}
	}

	return "", errors.New("no instance has a Node")
}

func (e *Executor) submit(ctx context.Context, pods []*corev1.Pod) (refusal string, _ error) {
	for _, pod := range pods {
		_, err := e.env.Kube.CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		switch {
		case err == nil, apierrors.IsAlreadyExists(err): // the pod is admitted, since its name is checked last
		case strings.Contains(err.Error(), "cannot create resource"), strings.Contains(err.Error(), "does not support dry run"):
			return "", err
		case probepod.IsRefused(err):
			return humanize.Line(err.Error()), nil
		default:
			return "", err
		}
	}

	return "", nil
}
