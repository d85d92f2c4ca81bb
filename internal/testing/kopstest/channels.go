package kopstest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// The dns-controller add-on as kOps 1.35 renders it (v1.35.1:tests/integration/update_cluster/minimal_gossip/data), reduced to what an
// API server requires.
const (
	dnsAddon   = "dns-controller.addons.k8s.io"
	dnsLabels  = `"labels":{"addon.kops.k8s.io/name":"` + dnsAddon + `","app.kubernetes.io/managed-by":"kops"}`
	rbacGroup  = "rbac.authorization.k8s.io"
	kubeSystem = "/api/v1/namespaces/kube-system"
)

var dnsObjects = []struct{ collection, apiVersion, kind, name, rest string }{
	{"/apis/apps/v1/namespaces/kube-system/deployments", "apps/v1", "Deployment", "dns-controller", `,"spec":{
		"selector":{"matchLabels":{"k8s-app":"dns-controller"}},
		"template":{"metadata":{"labels":{"k8s-app":"dns-controller"}},"spec":{"containers":[{"name":"dns-controller","image":"registry.k8s.io/kops/dns-controller"}]}}}`},
	{kubeSystem + "/serviceaccounts", "v1", "ServiceAccount", "dns-controller", ""},
	{"/apis/" + rbacGroup + "/v1/clusterroles", rbacGroup + "/v1", "ClusterRole", "kops:dns-controller", ""},
	{"/apis/" + rbacGroup + "/v1/clusterrolebindings", rbacGroup + "/v1", "ClusterRoleBinding", "kops:dns-controller",
		`,"roleRef":{"apiGroup":"` + rbacGroup + `","kind":"ClusterRole","name":"kops:dns-controller"}`},
}

// prune plays kOps's channels for the dns-controller add-on, and Kubernetes's controllers for its Deployment.
func (b *Booter) prune(ctx context.Context, seen *observe.Cluster, there map[string]place) error {
	if b.RealAddons {
		return b.runDNSController(ctx, there)
	}
	return errors.Join(b.applyAddon(ctx, seen.HasDNSController() == cloud.Yes), b.runDNSController(ctx, there))
}

// applyAddon applies the add-on or prunes by its labels, unless the namespace says that this manifest was the last one applied
// (v1.35.1:channels/pkg/channels/addon.go and prune.go).
func (b *Booter) applyAddon(ctx context.Context, deployed bool) error {
	api := b.Kube.CoreV1().RESTClient()
	const annotation = "addons.k8s.io/" + dnsAddon
	version := fmt.Sprintf(`{"manifestHash":"%t"}`, deployed)
	namespace, err := send(ctx, api.Get(), kubeSystem, "")
	if err != nil || namespace.Annotations[annotation] == version {
		return err
	}
	for _, o := range dnsObjects {
		path := o.collection + "/" + o.name
		have, err := send(ctx, api.Get(), path, "")
		switch missing := apierrors.IsNotFound(err); {
		case missing && deployed:
			body := fmt.Sprintf(`{"apiVersion":%q,"kind":%q,"metadata":{"name":%q,%s}%s}`, o.apiVersion, o.kind, o.name, dnsLabels, o.rest)
			_, err = send(ctx, api.Post().Param("fieldManager", "kops").SetHeader("Content-Type", "application/json"), o.collection, body)
		case missing:
			err = nil
		case err != nil:
		case deployed:
			_, err = send(ctx, api.Patch(types.MergePatchType), path, `{"metadata":{`+dnsLabels+`}}`)
		case have.Labels["app.kubernetes.io/managed-by"] == "kops" && have.Labels["addon.kops.k8s.io/name"] == dnsAddon:
			_, err = send(ctx, api.Delete(), path, "")
		}
		if err != nil {
			return err
		}
	}
	_, err = send(ctx, api.Patch(types.MergePatchType), kubeSystem, fmt.Sprintf(`{"metadata":{"annotations":{%q:%q}}}`, annotation, version))
	return err
}

// runDNSController runs the Deployment's pod on a control-plane node for as long as there is a Deployment.
func (b *Booter) runDNSController(ctx context.Context, there map[string]place) error {
	const name, pod = "dns-controller", "dns-controller-0"
	deployments := b.Kube.AppsV1().Deployments(metav1.NamespaceSystem)
	deployment, err := deployments.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		if err = b.Kube.CoreV1().Pods(metav1.NamespaceSystem).Delete(ctx, pod, metav1.DeleteOptions{}); apierrors.IsNotFound(err) {
			return nil
		}
		return err
	}
	if err != nil {
		return err
	}
	var available int32
	for _, id := range slices.Sorted(maps.Keys(there)) {
		if at := there[id]; available == 0 && at.role == cluster.RoleControlPlane && !at.node.Spec.Unschedulable {
			p := kubetest.RunningPod(metav1.NamespaceSystem, pod, id, name, map[string]string{"k8s-app": name})
			p.Spec.HostNetwork = true // as in kOps's manifest
			available, err = 1, b.create(ctx, p)
		}
	}
	if err != nil || deployment.Status.AvailableReplicas == available {
		return err
	}
	status := fmt.Sprintf(`{"status":{"replicas":1,"readyReplicas":%d,"availableReplicas":%[1]d}}`, available)
	_, err = deployments.Patch(ctx, name, types.MergePatchType, []byte(status), metav1.PatchOptions{}, "status")
	return err
}

// send sends a request in JSON, and returns the metadata of the answer.
func send(ctx context.Context, r *rest.Request, path, body string) (o metav1.PartialObjectMetadata, err error) {
	if body != "" {
		r = r.Body([]byte(body))
	}
	data, err := r.AbsPath(path).SetHeader("Accept", "application/json").DoRaw(ctx)
	if err == nil {
		err = json.Unmarshal(data, &o)
	}
	return o, err
}
