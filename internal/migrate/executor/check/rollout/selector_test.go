package rollout

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
)

func TestWorkloadsWhoseSelectorHasChangedAreDeleted(t *testing.T) {
	const (
		csi      = "hcloud-csi-driver.addons.k8s.io"
		workload = "kind: %s\nmetadata: {name: csi, namespace: kube-system}\nspec: {selector: {matchLabels: {app: new}}}\n---\n"
	)
	for name, tt := range map[string]struct {
		addon, selector, controller string
		deleted, fails              bool
	}{
		"it has changed":                    {addon: csi, selector: "old", controller: "new", deleted: true, fails: true},
		"they were created again":           {addon: csi, selector: "new", controller: "new", fails: true},
		"the control plane applies nothing": {addon: csi, selector: "old", controller: "old", fails: true},
		"the plan has not announced it":     {addon: "coredns.addons.k8s.io", selector: "old", controller: "new"},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, _ := newAddons(t)
			ctx, paths := t.Context(), store.Paths(a.Cluster)
			deployments, daemonSets := a.Kube.AppsV1().Deployments(metav1.NamespaceSystem), a.Kube.AppsV1().DaemonSets(metav1.NamespaceSystem)
			meta, selector := metav1.ObjectMeta{Name: "csi"}, &metav1.LabelSelector{MatchLabels: map[string]string{"app": tt.selector}}
			channel := fmt.Appendf(nil, "spec: {addons: [{name: %s, manifestHash: new}, {name: %s, manifest: a.yaml, manifestHash: new}]}", kops.ControllerAddon, tt.addon)
			_, channelErr := a.Store.Put(ctx, paths.BootstrapChannel(), channel, store.Any)
			_, manifestErr := a.Store.Put(ctx, paths.Addons()+"/a.yaml", fmt.Appendf(nil, workload+workload, "Deployment", "DaemonSet"), store.Any)
			_, deploymentErr := deployments.Create(ctx, &appsv1.Deployment{ObjectMeta: meta, Spec: appsv1.DeploymentSpec{Selector: selector}}, metav1.CreateOptions{})
			_, daemonSetErr := daemonSets.Create(ctx, &appsv1.DaemonSet{ObjectMeta: meta, Spec: appsv1.DaemonSetSpec{Selector: selector}}, metav1.CreateOptions{})
			if err := errors.Join(channelErr, manifestErr, deploymentErr, daemonSetErr); err != nil {
				t.Fatal(err)
			}
			record(t, a, tt.addon, "old")
			record(t, a, kops.ControllerAddon, tt.controller)

			a.Poll = time.Minute
			err := a.Await(ctx, func(string) {}) // nothing applies the add-on here
			_, deploymentErr = deployments.Get(ctx, "csi", metav1.GetOptions{})
			_, daemonSetErr = daemonSets.Get(ctx, "csi", metav1.GetOptions{})
			if apierrors.IsNotFound(deploymentErr) != tt.deleted || apierrors.IsNotFound(daemonSetErr) != tt.deleted || (err != nil) != tt.fails {
				t.Errorf("%s: got %v; the Deployment: %v; the DaemonSet: %v", name, err, deploymentErr, daemonSetErr)
			}
		})
	}
}
