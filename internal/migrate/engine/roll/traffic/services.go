package traffic

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
)

// A service is a Service that takes traffic from outside the cluster.
type service struct {
	namespace, name string
	selector        map[string]string
	// address is the DNS name or IP address of its load balancer, or the ARN of a binding's target group; empty if it has only node ports.
	address string
	// binding is the name of that TargetGroupBinding, or empty. Each is a service of its own.
	binding   string
	nodePorts []int
	// local is true if a node passes traffic only to its own pods.
	local bool
	// toPods is true if the load balancer is asked to send to the pods' own addresses.
	toPods bool
}

// maxBindings bounds the list of TargetGroupBindings, in bytes.
const maxBindings = 64 << 20

// listServices returns the Services that have a load balancer, and those whose node ports work only on the nodes of their pods.
// denied is told if the load balancers of Ingresses and Gateways cannot be found.
func listServices(ctx context.Context, api pages.Getter, denied func()) ([]service, error) {
	var all []service
	unbalanced := map[types.NamespacedName]service{}
	hasController := false

	err := pages.Each(ctx, api, "api/v1/services", metav1.ListOptions{}, func(item corev1.Service) {
		s := summarizeService(item)
		if s.address != "" || s.local {
			all = append(all, s)
		}
		if s.address == "" {
			unbalanced[types.NamespacedName{Namespace: s.namespace, Name: s.name}] = s
		}

		// The Service of its webhook (v1.36.2:upup/models/cloudup/resources/addons/aws-load-balancer-controller.addons.k8s.io).
		hasController = hasController || s.selector["app.kubernetes.io/name"] == "aws-load-balancer-controller"
	})
	if err != nil {
		return nil, fmt.Errorf("list Services: %w", err)
	}
	if !hasController {
		return all, nil
	}

	bound, err := listBoundServices(ctx, api, unbalanced)
	switch {
	case kube.IsDenied(err):
		denied()
	case apierrors.IsNotFound(err): // the controller has been removed
	case err != nil:
		return nil, fmt.Errorf("list TargetGroupBindings: %w", err)
	}

	return append(all, bound...), nil
}

// listBoundServices returns those of some Services that the AWS Load Balancer Controller keeps in a target group. It creates a
// TargetGroupBinding for each backend of an Ingress or a Gateway.
func listBoundServices(ctx context.Context, api pages.Getter, among map[types.NamespacedName]service) (bound []service, _ error) {
	var bindings struct {
		Items []struct {
			Metadata struct{ Namespace, Name string }
			Spec     struct {
				ServiceRef                 struct{ Name string }
				TargetGroupARN, TargetType string
			}
		}
	}
	if err := api.Get(ctx, "apis/elbv2.k8s.aws/v1beta1/targetgroupbindings", nil, maxBindings, &bindings); err != nil {
		return nil, err
	}

	for _, b := range bindings.Items {
		s, exists := among[types.NamespacedName{Namespace: b.Metadata.Namespace, Name: b.Spec.ServiceRef.Name}]
		if exists && b.Spec.TargetGroupARN != "" {
			s.address, s.binding, s.toPods = b.Spec.TargetGroupARN, b.Metadata.Name, b.Spec.TargetType == "ip"
			bound = append(bound, s)
		}
	}

	return bound, nil
}

func (s service) String() string {
	if s.binding != "" {
		return "TargetGroupBinding " + s.namespace + "/" + s.binding
	}
	return "Service " + s.namespace + "/" + s.name
}

func summarizeService(s corev1.Service) service {
	summary := service{
		namespace: s.Namespace, name: s.Name, selector: s.Spec.Selector,
		local: s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
		// These are the annotations of the AWS Load Balancer Controller.
		toPods: s.Annotations["service.beta.kubernetes.io/aws-load-balancer-nlb-target-type"] == "ip" ||
			s.Annotations["service.beta.kubernetes.io/aws-load-balancer-type"] == "nlb-ip",
	}

	for _, port := range s.Spec.Ports {
		summary.nodePorts = append(summary.nodePorts, int(port.NodePort))
	}

	ingress := s.Status.LoadBalancer.Ingress
	if s.Spec.Type == corev1.ServiceTypeLoadBalancer && len(ingress) > 0 {
		summary.address = ingress[0].Hostname
		if summary.address == "" {
			summary.address = ingress[0].IP
		}
	}

	return summary
}

func (s service) selects(p *Pod) bool {
	if p.namespace != s.namespace || len(s.selector) == 0 {
		return false
	}

	for key, want := range s.selector {
		value, ok := p.labels[key]
		if !ok || value != want {
			return false
		}
	}

	return true
}
