package dependents

import (
	"context"
	"net/url"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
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
func addServices(ctx context.Context, api API, of string, to *audit.Workloads) {
	query := url.Values{"limit": {pageSize}}
	for {
		var page corev1.ServiceList
		if err := api.Get(ctx, "api/v1/services", query, maxPage, &page); err != nil {
			to.Gaps = append(to.Gaps, cloud.Gap{What: audit.GapServices, Why: err.Error()})
			return
		}

		for _, s := range page.Items {
			if names := publishedNames(s.Annotations, of); len(names) > 0 {
				to.Pods = append(to.Pods, audit.Workload{Namespace: s.Namespace, Owner: "Service " + s.Name, Published: names})
			}

			if len(s.Status.LoadBalancer.Ingress) == 0 {
				continue
			}
			to.BalancedServices++
			if s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal {
				to.LocalServices++
			}
		}

		if page.Continue == "" {
			return
		}
		query.Set("continue", page.Continue)
	}
}
