package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// LinkRelease is the link of a verdict on a release of kOps that is not one of [kops.Releases]. It is always [Undecided].
const LinkRelease = "kops-release"

func isUnknownKopsRelease(version string) bool {
	r, err := kops.ParseAnyRelease(version)
	return err == nil && !r.Known()
}

func describeUnknownKopsRelease(version string) string {
	return fmt.Sprintf("Muster knows what nodes of kOps %s to %s need, but not those of %s", kops.OldestKnownRelease, kops.NewestKnownRelease, humanize.Short(version))
}

// markUnknownRelease makes the verdict unknown if the rules of a version are not known, because the links were evaluated by those of
// another release. A role of kOps 1.21, for example, lacks kms:GenerateRandom, which nodeup calls only since 1.22.
func (c *bootCheck) markUnknownRelease(version string) (doubted bool) {
	if !isUnknownKopsRelease(version) {
		return false
	}
	detail := describeUnknownKopsRelease(version)
	for i, l := range c.links {
		if l.State == Broken && l.Name != LinkScaling { // Auto Scaling is the same under every kOps
			c.links[i].State, c.links[i].Detail = Undecided, "by the rules of the nearest known release: "+l.Detail
			detail += fmt.Sprintf("; under the nearest known release, the check %q would fail", l.Name)
		}
	}
	c.links = slices.Insert(c.links, 0, Link{LinkRelease, Undecided, detail})
	return true
}

// mergeUnknownReleaseFindings replaces the per-group findings that the kOps release is unknown by one for the cluster.
func mergeUnknownReleaseFindings(in Input, r *Report) {
	if in.Cloud == nil || !isUnknownKopsRelease(in.Version) {
		return
	}
	r.Findings = slices.DeleteFunc(r.Findings, func(f Finding) bool {
		return (f.ID == "MU502" || f.ID == "MU504") && strings.HasPrefix(f.Observed, LinkRelease+":")
	})
	r.addFinding("MU502", in.Spec.Name, "%s", describeUnknownKopsRelease(in.Version)).Next = in.unknownReleaseAdvice()
}

// checkRoleOfUnknownRelease reports what a role of workers is allowed to read, but not what it lacks or has in excess.
func checkRoleOfUnknownRelease(in Input, r *Report, role cloud.Role, terms iam.Terms) {
	r.addFinding("MU204", role.Name, "Muster does not know which permissions the nodes of kOps %s need", humanize.Short(in.Version)).Next = in.unknownReleaseAdvice()
	if in.Spec.Cloud == cluster.AWS {
		checkExcessReadAccess(in, r, role, terms)
	}
}

// unknownReleaseAdvice tells the operator what to do if the cluster's kOps is too old or too new for Muster.
func (in Input) unknownReleaseAdvice() string {
	if nearest, _ := in.release(); nearest == kops.Releases()[0] {
		return "audit the cluster again when kOps " + nearest.String() + " or later has updated it"
	}
	return "use a newer version of Muster"
}

// releaseNameForMessage names the cluster's kOps release: applied, or the older one that its rules substitute for.
func (in Input) releaseNameForMessage(applied kops.Release) string {
	r, err := kops.ParseAnyRelease(in.Version)
	minor, ok := in.Spec.KubernetesMinor()
	switch {
	case err == nil && r.TooOld():
		return r.String()
	case err != nil && ok && minor < kops.OldestKubernetes(applied):
		return "before " + kops.MigrationRelease.String()
	}
	return applied.String()
}
