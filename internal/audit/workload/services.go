package workload

import (
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// dnsAnnotations holds the annotations for which dns-controller publishes names.
type dnsAnnotations struct {
	Internal string `json:"dns.alpha.kubernetes.io/internal"`
	External string `json:"dns.alpha.kubernetes.io/external"`
}

// publishedNames returns the names in the annotations, sorted, without those of the cluster named of, which a migration
// keeps.
func (a dnsAnnotations) publishedNames(of string) (names []string) {
	for name := range strings.SplitSeq(a.Internal+","+a.External, ",") {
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
			Items []struct {
				Metadata struct {
					Name        string         `json:"name"`
					Namespace   string         `json:"namespace"`
					Annotations dnsAnnotations `json:"annotations"`
				} `json:"metadata"`
			} `json:"items"`
		}
		if err := api.Get(ctx, "api/v1/services", query, maxPage, &page); err != nil {
			return found, []cloud.Gap{{What: audit.GapServices, Why: err.Error()}}
		}
		for _, s := range page.Items {
			if names := s.Metadata.Annotations.publishedNames(of); len(names) > 0 {
				found = append(found, audit.Workload{Namespace: s.Metadata.Namespace, Owner: "Service " + s.Metadata.Name, Published: names})
			}
		}
		if page.Metadata.Continue == "" {
			return found, nil
		}
		query.Set("continue", page.Metadata.Continue)
	}
}
