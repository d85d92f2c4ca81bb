package dependents

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube/pages"
)

// publishedNames returns the names that dns-controller publishes for an object, sorted, without those of the cluster named of, which a
// migration keeps.
func publishedNames(annotations map[string]string, of string) (names []string) {
	const prefix = "dns.alpha.kubernetes.io/"
	for name := range strings.SplitSeq(annotations[prefix+"internal"]+","+annotations[prefix+"external"], ",") {
		if name = strings.TrimSpace(name); name != "" && !cluster.OwnsName(of, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// addServices adds the Services with DNS annotations, and counts those with a load balancer. A failure to list them is a gap.
func addServices(ctx context.Context, api pages.Getter, of string, to *audit.Workloads) {
	err := pages.Each(ctx, api, "api/v1/services", metav1.ListOptions{}, func(s corev1.Service) {
		if names := publishedNames(s.Annotations, of); len(names) > 0 {
			to.Pods = append(to.Pods, audit.Workload{Namespace: s.Namespace, Owner: "Service " + s.Name, Published: names})
		}

		if len(s.Status.LoadBalancer.Ingress) == 0 {
			return
		}
		to.BalancedServices++
		if s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
			to.LocalServices++
		}
	})
	if err != nil {
		to.Gaps = append(to.Gaps, cloud.Gap{What: audit.GapServices, Why: err.Error()})
	}
}
