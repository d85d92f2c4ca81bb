package audit

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// On AWS, a run and its rollback check after each update that a new node would join, and stop if that is unknown. So a migration
// must not start while it is unknown for a reason that no step removes.

// UnverifiableJoins returns a finding for each instance group at which that check would stop a migration, unless the
// cause is in [Report.Denied].
func UnverifiableJoins(in Input) []Finding {
	r := in.newReport()
	r.runChecks(in, nil, []func(Input, *Report){func(in Input, r *Report) {
		for _, g := range in.Verdicts() {
			l, lasts := in.lastingUnknown(g)
			if _, denied := findDeniedPolicy(in, g, l); lasts && !denied {
				in.reportLastingUnknown(r, g, l).Blocks = in.nextStage(migrationStages)
			}
		}
	}})
	return r.Findings
}

// lastingUnknown returns a requirement for a group's new nodes that is unknown, and would stay so during a migration. Others, such
// as the health of a new target, are settled by time or by a step.
func (in Input) lastingUnknown(g Group) (l Link, found bool) {
	if in.Cloud == nil || in.Spec.Cloud != cluster.AWS || !in.NeedsMigration() || in.Run != nil || g.Link(LinkRelease).State == Undecided {
		return Link{}, false
	}
	return lists.Find(g.Evidence, func(l Link) bool {
		return l.State == Undecided && (l.Name == LinkPermissions || l.Name == LinkNetwork || in.isFailedRead(l))
	})
}

// isFailedRead reports whether a requirement is unknown because a read has failed that [Report.Unread] lists.
func (in Input) isFailedRead(l Link) bool {
	gaps := in.Cloud.Gaps
	if in.Store != nil {
		gaps = slices.Concat(gaps, in.Store.Gaps)
	}
	return l.Name == LinkObjects || slices.ContainsFunc(gaps, func(g cloud.Gap) bool { return !g.Absent && strings.Contains(l.Detail, g.Why) })
}

// findDeniedPolicy returns an attached policy that Muster is not allowed to read, and that could settle a group's unknown requirement l.
func findDeniedPolicy(in Input, g Group, l Link) (p cloud.AttachedPolicy, found bool) {
	if l.Name != LinkPermissions || in.isFailedRead(l) {
		return p, false
	}
	role, _ := findIAMRoleOfGroup(in, g)
	return lists.Find(role.Attached, isDeniedPolicy)
}

func findIAMRoleOfGroup(in Input, g Group) (cloud.Role, bool) {
	seen, _ := in.findCloudGroup(g.Name)
	return in.findIAMRole(seen.Template.Permissions)
}

// reportLastingUnknown adds the finding for the result of [Input.lastingUnknown]. A failed read keeps a migration from starting
// by itself, with another exit code than a blocker.
func (in Input) reportLastingUnknown(r *Report, g Group, l Link) *Finding {
	f := r.addFinding(joinUnknown, g.Name, "%s: %s", l.Name, l.Detail)
	if _, denied := findDeniedPolicy(in, g, l); denied || in.isFailedRead(l) {
		return f
	}
	f.Blocks = in.nextStage(migrationStages)
	role, found := findIAMRoleOfGroup(in, g)
	switch _, unread := iam.AttachedPoliciesOf(role); {
	case l.Name == LinkNetwork:
		f.Next = "allow this traffic with a security group rule whose source is a security group or an address range, since Muster does not read prefix lists"
	case !found:
	case unread != nil:
		f.Next = "run the command again; if the policy still cannot be read, allow these actions in an inline policy of the role " + role.Name
	default:
		f.Next = "allow these actions to the role " + role.Name + " without a condition, at least until the migration has ended"
	}
	return f
}
