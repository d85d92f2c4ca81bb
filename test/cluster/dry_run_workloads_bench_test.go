//go:build bench && full

package cluster

import (
	"fmt"
	"testing"

	"golang.org/x/sync/errgroup"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// TestBenchManyWorkloads compares the dry run with that of a release that tried no workload's next pod.
func TestBenchManyWorkloads(t *testing.T) {
	const workloads = 1000

	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	aws := s.startDistantAWS()
	s.createByKops(nil, "--node-count=2")
	s.stopNodes() // they would compete for the emulator

	workers, err := s.kube.Client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{LabelSelector: "!node-role.kubernetes.io/control-plane"})
	if err != nil {
		t.Fatal(err)
	}

	var g errgroup.Group
	g.SetLimit(8)
	for i := range workloads {
		g.Go(func() error { return s.createWorkload(fmt.Sprint("app-", i), workers.Items[i%len(workers.Items)].Name) })
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}

	aws.isDistant.Store(true)
	s.compareDryRuns(aws, "muster-a9bfe0d", "1000_workloads", 0)
}

// createWorkload creates a ReplicaSet with a ready pod, which needs a ConfigMap and a Secret of its own.
func (s *setup) createWorkload(name, node string) error {
	ctx, core, create := s.Context(), s.kube.Client.CoreV1(), metav1.CreateOptions{}
	meta, own := metav1.ObjectMeta{Name: name, Labels: map[string]string{"app": name}}, corev1.LocalObjectReference{Name: name}

	if _, err := core.ConfigMaps("shop").Create(ctx, &corev1.ConfigMap{ObjectMeta: meta}, create); err != nil {
		return err
	}
	if _, err := core.Secrets("shop").Create(ctx, &corev1.Secret{ObjectMeta: meta}, create); err != nil {
		return err
	}

	pod := kubetest.RunningPod("shop", name, "", name, meta.Labels)
	pod.Spec.Containers[0].EnvFrom = []corev1.EnvFromSource{
		{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: own}}, {SecretRef: &corev1.SecretEnvSource{LocalObjectReference: own}},
	}
	spec := appsv1.ReplicaSetSpec{Selector: &metav1.LabelSelector{MatchLabels: meta.Labels}, Template: corev1.PodTemplateSpec{ObjectMeta: meta, Spec: pod.Spec}}
	if _, err := s.kube.Client.AppsV1().ReplicaSets("shop").Create(ctx, &appsv1.ReplicaSet{ObjectMeta: meta, Spec: spec}, create); err != nil {
		return err
	}

	pod.Spec.NodeName = node
	created, err := core.Pods("shop").Create(ctx, &pod, create)
	if err != nil {
		return err
	}

	created.Status.Phase, created.Status.Conditions = pod.Status.Phase, pod.Status.Conditions
	_, err = core.Pods("shop").UpdateStatus(ctx, created, metav1.UpdateOptions{})

	return err
}
