package change

import (
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// fullRoles returns the IAM roles whose inline policies would be too large together at some time during the migration. kOps checks only
// each by itself (v1.36.2:upup/pkg/fi/cloudup/awstasks/iamrolepolicy.go:300).
func (r *planReview) fullRoles(migration preview.Result) (full []audit.FullRole) {
	temporary := cluster.TemporaryPolicyName(r.Seen.Spec.Name)
	for _, role := range r.Seen.Cloud.Roles {
		if role.Kind != cloud.KindPolicy {
			continue
		}

		size := iam.Size(r.temporaryPolicyOf(role))
		for name, documents := range r.reviewer.cluster().PolicyVersions(role, migration) {
			if name != temporary {
				size += iam.Size(slices.MaxFunc(documents, func(a, b string) int { return iam.Size(a) - iam.Size(b) }))
			}
		}

		if size > iam.MaxInlineSize {
			full = append(full, audit.FullRole{Name: role.Name, Size: size})
		}
	}
	return full
}

// temporaryPolicyOf returns the policy that the plan adds to a role; empty if it adds none.
func (r *planReview) temporaryPolicyOf(role cloud.Role) string {
	if !slices.Contains(plan.IDs(r.Plan.Steps), plan.StepAddPolicy) {
		return ""
	}

	var kind cluster.Role
	workers, _ := r.Seen.Cloud.WorkersRole(r.Seen.Spec)
	if workers.Name == role.Name && r.Plan.Problem.From == cluster.Gossip {
		kind = cluster.RoleNode
	}
	for _, g := range problem.OldNodeupGroups(r.Seen.Spec, r.Seen.Cloud) {
		own, _ := r.Seen.Cloud.RoleOf(g)
		if own.Name == role.Name {
			kind = g.Role
		}
	}
	if kind == "" {
		return ""
	}

	document, _ := iam.TemporaryPolicy(r.Seen.Spec, r.Seen.Cloud, kind, r.Plan.Problem.Release()) // the step reports that it cannot be written
	return document
}
