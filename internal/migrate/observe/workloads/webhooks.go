package workloads

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/webhooks"
)

// ReadWebhooks checks the admission webhooks, and nothing else. It calls readSpec only if there is one that could be a risk.
func ReadWebhooks(ctx context.Context, api pages.Getter, readSpec func(context.Context) (*observe.Cluster, error)) ([]audit.Webhook, error) {
	x, err := readWebhookIndex(ctx, api)
	if err != nil || len(x.Configurations) == 0 {
		return nil, err
	}

	stored, err := readSpec(ctx)
	if err != nil {
		return nil, err
	}

	roles := map[string]cluster.Role{}
	err = eachObject(ctx, api, "/api/v1/nodes", func(n nodeSummary) {
		roles[n.Metadata.Name] = cluster.RoleNode
		if _, isControlPlane := n.Metadata.Labels["node-role.kubernetes.io/control-plane"]; isControlPlane {
			roles[n.Metadata.Name] = cluster.RoleControlPlane
		}
	})
	if err != nil {
		return nil, err
	}

	budgets := budgetIndex{}
	if err := eachObject(ctx, api, "/apis/policy/v1/poddisruptionbudgets", budgets.add); err != nil {
		return nil, err
	}

	err = eachObject(ctx, api, "/api/v1/pods", func(p corev1.Pod) { x.recordPod(&p, roles[p.Spec.NodeName], budgets) })
	if err != nil {
		return nil, err
	}

	return x.judge(stored), nil
}

// webhookIndex collects what [webhooks.Judge] needs. It has only the configurations that could be a risk; without one it needs no pods.
type webhookIndex struct{ webhooks.Cluster }

// readWebhookIndex reads all but the pods. After an error, the index is empty.
func readWebhookIndex(ctx context.Context, api pages.Getter) (*webhookIndex, error) {
	x := &webhookIndex{}
	if err := x.read(ctx, api); err != nil {
		return &webhookIndex{}, err
	}

	return x, nil
}

func (x *webhookIndex) read(ctx context.Context, api pages.Getter) error {
	for _, kind := range []string{webhooks.Mutating, webhooks.Validating} {
		err := eachObject(ctx, api, "/apis/admissionregistration.k8s.io/v1/"+kind+"s", func(c webhooks.Configuration) {
			if slices.ContainsFunc(c.Webhooks, webhooks.Webhook.CanDeadlock) {
				c.Kind = kind
				x.Configurations = append(x.Configurations, c)
			}
		})
		if err != nil && !apierrors.IsNotFound(err) { // the API group can be turned off
			return err
		}
	}
	if len(x.Configurations) == 0 {
		return nil
	}

	type service struct {
		Metadata webhooks.Service
		Spec     struct{ Selector map[string]string }
	}
	x.Selectors = map[webhooks.Service]map[string]string{}
	err := eachObject(ctx, api, "/api/v1/services", func(s service) { x.Selectors[s.Metadata] = s.Spec.Selector })
	if err != nil {
		return err
	}

	x.Namespaces = map[string]map[string]string{}

	return eachObject(ctx, api, "/api/v1/namespaces", func(n metav1.PartialObjectMetadata) { x.Namespaces[n.Name] = n.Labels })
}

// recordPod records a pod. role is that of its node, or empty if the migration does not replace the node.
func (x *webhookIndex) recordPod(p *corev1.Pod, role cluster.Role, budgets budgetIndex) {
	if len(x.Configurations) == 0 || !health.IsLive(p) || health.IsTrial(p) {
		return
	}

	_, workload := health.OwnersOf(p)
	pod := webhooks.Pod{
		Namespace: p.Namespace, Workload: workload.Name, Labels: p.Labels, Node: p.Spec.NodeName, IP: p.Status.PodIP, Role: role,
		Ready: health.IsReady(p), HostNetwork: p.Spec.HostNetwork, Static: health.IsStatic(p), DaemonSet: workload.Kind == "DaemonSet",
		Budgeted: budgets.keepsOneOf(p),
	}
	for _, v := range p.Spec.Volumes {
		if v.HostPath != nil && (strings.HasPrefix(v.HostPath.Path, "/etc/cni") || strings.HasPrefix(v.HostPath.Path, "/opt/cni")) {
			pod.InstallsCNI = true
		}
	}

	x.Pods = append(x.Pods, pod)
}

// judge is called after all pods are recorded.
func (x *webhookIndex) judge(c *observe.Cluster) []audit.Webhook {
	x.Spec, x.Fields = c.Spec, c.Features.Spec

	return webhooks.Judge(x.Cluster)
}
