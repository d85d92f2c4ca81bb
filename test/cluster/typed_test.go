//go:build binaries && full

package cluster

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// Fakes answer in JSON; a real server speaks protobuf, errors included.
func TestClusterUnderstandsTheTypedClients(t *testing.T) {
	c, ctx := apitest.Start(t, "a.k8s.local", testca.New(t)).Typed, t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	meta, all := metav1.ObjectMeta{Namespace: "shop", Name: "web"}, metav1.ListOptions{}
	pods := c.CoreV1().Pods(meta.Namespace)
	must(pods.Create(ctx, &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web"}}}}, metav1.CreateOptions{}))
	if found, err := pods.List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=web"}); err != nil || len(found.Items) != 1 {
		t.Errorf("%v, %v; want the pod", found, err)
	}
	must(c.CoreV1().Logs(meta.Namespace, meta.Name, &corev1.PodLogOptions{Timestamps: true}).DoRaw(ctx))
	must(c.CoreV1().Nodes().List(ctx, all))
	must(c.CoreV1().Events("").List(ctx, all))
	must(c.AppsV1().Deployments("").List(ctx, all))
	must(c.PolicyV1().PodDisruptionBudgets("").List(ctx, all))
	must(nil, c.PolicyV1().Evict(ctx, &policyv1.Eviction{ObjectMeta: meta}))
	for _, err := range []error{
		pods.Delete(ctx, meta.Name, metav1.DeleteOptions{}), c.AppsV1().DaemonSets(meta.Namespace).Delete(ctx, meta.Name, metav1.DeleteOptions{}),
	} {
		if !apierrors.IsNotFound(err) {
			t.Errorf("%v; want not found", err)
		}
	}
}
