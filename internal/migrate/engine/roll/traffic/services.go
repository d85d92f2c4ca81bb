package traffic

import (
	"context"
	"fmt"
	"net/url"

	corev1 "k8s.io/api/core/v1"
)

// API reads objects of the Kubernetes API.
type API interface {
	Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error
}

// A service is a Service that takes traffic from outside the cluster.
type service struct {
	namespace, name string
	selector        map[string]string
	// address is the DNS name or IP address of its load balancer; empty if it has only node ports.
	address   string
	nodePorts []int
	// local is true if a node passes traffic only to its own pods.
	local bool
	// toPods is true if the load balancer is asked to send to the pods' own addresses.
	toPods bool
}

// maxPage bounds one page of Services, in bytes.
const maxPage = 64 << 20

// listServices returns the Services that have a load balancer, and those whose node ports work only on the nodes of their pods.
func listServices(ctx context.Context, api API) ([]service, error) {
	var all []service

	query := url.Values{"limit": {"500"}}
	for {
		var page corev1.ServiceList
		if err := api.Get(ctx, "api/v1/services", query, maxPage, &page); err != nil {
			return nil, fmt.Errorf("list Services: %w", err)
		}

		for _, item := range page.Items {
			s := summarizeService(item)
			if s.address != "" || s.local {
				all = append(all, s)
			}
		}

		if page.Continue == "" {
			return all, nil
		}
		query.Set("continue", page.Continue)
	}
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
