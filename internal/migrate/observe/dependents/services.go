package dependents

import (
	"context"
	"net/url"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

// listAnnotatedServices returns the Services with DNS annotations. A failure to list them is a gap.
func listAnnotatedServices(ctx context.Context, api API, of string) (found []audit.Workload, gaps []cloud.Gap) {
	query := url.Values{"limit": {pageSize}}
	for {
		var page struct {
			Metadata struct {
				Continue string `json:"continue"`
			} `json:"metadata"`
			Items []metav1.PartialObjectMetadata `json:"items"`
		}
		if err := api.Get(ctx, "api/v1/services", query, maxPage, &page); err != nil {
			return found, []cloud.Gap{{What: audit.GapServices, Why: err.Error()}}
		}
		for _, s := range page.Items {
			if names := publishedNames(s.Annotations, of); len(names) > 0 {
				found = append(found, audit.Workload{Namespace: s.Namespace, Owner: "Service " + s.Name, Published: names})
			}
		}
		if page.Metadata.Continue == "" {
			return found, nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
}
