package verdict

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
func (r *review) fullRoles(migration preview.Result) (full []audit.FullRole) {
	temporary := cluster.TemporaryPolicyName(r.seen.Spec.Name)
	for _, role := range r.seen.Cloud.Roles {
		if role.Kind != cloud.KindPolicy {
			continue
		}
		size := iam.Size(r.temporaryPolicyOf(role))
		for name, documents := range r.cluster().PolicyVersions(role, migration) {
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
func (r *review) temporaryPolicyOf(role cloud.Role) string {
	if !slices.Contains(plan.IDs(r.plan.Steps), plan.StepAddPolicy) {
		return ""
	}
	var kind cluster.Role
	if workers, _ := r.seen.Cloud.WorkersRole(r.seen.Spec); workers.Name == role.Name && r.plan.Problem.From == cluster.Gossip {
		kind = cluster.RoleNode
	}
	for _, g := range problem.OldNodeupGroups(r.seen.Spec, r.seen.Cloud) {
		if own, _ := r.seen.Cloud.RoleOf(g); own.Name == role.Name {
			kind = g.Role
		}
	}
	if kind == "" {
		return ""
	}
	document, _ := iam.TemporaryPolicy(r.seen.Spec, r.seen.Cloud, kind, r.plan.Problem.Release()) // the step reports that it cannot be written
	return document
}
