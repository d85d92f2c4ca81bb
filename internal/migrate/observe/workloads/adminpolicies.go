package workloads

import (
	"cmp"
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/pages"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
)

// networkPolicyAPI is the group of https://github.com/kubernetes-sigs/network-policy-api.
const networkPolicyAPI = "/apis/policy.networking.k8s.io"

// adminPolicyKinds are the kinds that Calico stops enforcing, with the tier of the ClusterNetworkPolicy that replaces one.
var adminPolicyKinds = []struct{ kind, resource, tier string }{
	{"AdminNetworkPolicy", "adminnetworkpolicies", "Admin"},
	{"BaselineAdminNetworkPolicy", "baselineadminnetworkpolicies", "Baseline"},
}

// networkPolicy has the fields that all three kinds share, and the tier of a ClusterNetworkPolicy.
type networkPolicy struct {
	Metadata struct{ Name string }
	Spec     struct {
		Tier            string
		Ingress, Egress []struct{}
	}
}

// inspectAdminPolicies reads the policies that a later kOps would end. The permission is optional.
func inspectAdminPolicies(ctx context.Context, c *observe.Cluster, api pages.Getter) {
	if !c.Features.Spec.DropsAdminPolicies(c.Version, kops.NewestKnownRelease.LatestVersion()) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, observe.InspectTimeout)
	defer cancel()

	unconverted, err := readUnconvertedPolicies(ctx, api)
	c.Inspection.AdminPolicies = audit.AdminPolicies{IsRead: err == nil, Unconverted: unconverted}
	switch {
	case kube.IsDenied(err):
		c.Inspection.AdminPolicies.Denial = humanize.Line(err.Error()) + "; " + access.Advice
	case err != nil:
		c.AddInspectionGap("AdminNetworkPolicies", humanize.Line(err.Error()))
	}
}

// readUnconvertedPolicies returns [audit.AdminPolicies.Unconverted]. After a failure, it still has the policies that were read.
func readUnconvertedPolicies(ctx context.Context, api pages.Getter) (unconverted []string, err error) {
	type key struct{ tier, name string }
	converted := map[key]bool{}
	err = eachPolicy(ctx, api, "v1alpha2", "clusternetworkpolicies", func(p networkPolicy) { converted[key{p.Spec.Tier, p.Metadata.Name}] = true })

	for _, k := range adminPolicyKinds {
		err = cmp.Or(err, eachPolicy(ctx, api, "v1alpha1", k.resource, func(p networkPolicy) {
			if !converted[key{k.tier, p.Metadata.Name}] {
				unconverted = append(unconverted, k.kind+"/"+p.Metadata.Name)
			}
		}))
	}

	return unconverted, err
}

// eachPolicy visits the policies of a resource that have a rule. There are none if the API lacks the resource.
func eachPolicy(ctx context.Context, api pages.Getter, version, resource string, visit func(networkPolicy)) error {
	// Every user may ask whether an API exists, but gets a refusal for a resource that it may not list even if it does not.
	if apierrors.IsNotFound(api.Get(ctx, networkPolicyAPI+"/"+version, nil, maxPageBytes, &struct{}{})) {
		return nil
	}

	err := eachObject(ctx, api, networkPolicyAPI+"/"+version+"/"+resource, func(p networkPolicy) {
		if len(p.Spec.Ingress)+len(p.Spec.Egress) > 0 {
			visit(p)
		}
	})
	if apierrors.IsNotFound(err) {
		return nil
	}

	return err
}
