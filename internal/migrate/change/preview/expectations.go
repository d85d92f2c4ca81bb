package preview

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// maxListed bounds the versions and the unapplied changes in a line.
const maxListed = 6

// nouns are the display names of kOps's tasks, in the order in which they are counted. Other tasks count as other
// resources.
var nouns = []struct {
	noun  string
	types []string
}{
	{"launch template", []string{"LaunchTemplate", "InstanceTemplate"}},
	{"Auto Scaling group", []string{"AutoscalingGroup"}},
	{"IAM role", []string{"IAMRolePolicy"}},
	{"load balancer resource", []string{"NetworkLoadBalancer", "NetworkLoadBalancerListener", "TargetGroup", "ClassicLoadBalancer"}},
	{"security group rule", []string{"SecurityGroupRule"}},
	{"add-on", []string{"AddonManifest"}},
	{"state store file", []string{"ManagedFile", "BootstrapChannel"}},
}

// Expectations summarizes kOps's preview in at most four lines: migration, upgrade, new versions and unapplied edits.
func (s Summary) Expectations() (lines []audit.Expectation) {
	add := func(topic, text string) {
		if text != "" {
			lines = append(lines, audit.Expectation{Topic: topic, Text: text})
		}
	}

	versions := lists.Map(s.Versions, func(v Version) string { return v.Name + " " + v.From + " -> " + v.To })
	add("For the migration", countChanges(s.Migration))
	add("With kOps "+s.Kops, countChanges(s.Upgrade))
	add("New versions", joinTruncated(versions, seeJSON))
	add("Never applied", joinTruncated(lists.Map(s.Unapplied, Change.String), seeJSON))
	if len(lines) == 0 {
		add("With kOps "+s.Kops, "no changes")
	}
	return lines
}

// countChanges returns a text such as "changes 2 launch templates, 7 add-ons"; empty for no changes.
func countChanges(changes []Change) string {
	var parts []string
	others := len(changes)
	for _, kind := range nouns {
		n := 0
		for _, c := range changes {
			if slices.Contains(kind.types, c.Type) {
				n++
			}
		}

		others -= n
		if n > 0 {
			parts = append(parts, humanize.Count(n, kind.noun))
		}
	}

	if others > 0 {
		parts = append(parts, humanize.Count(others, "other resource"))
	}
	if len(parts) == 0 {
		return ""
	}
	return "changes " + strings.Join(parts, ", ")
}

const seeJSON = " (-o json lists all)"

func joinTruncated(items []string, hint string) string {
	if more := len(items) - maxListed; more > 0 {
		return fmt.Sprintf("%s, and %d more%s", strings.Join(items[:maxListed], ", "), more, hint)
	}
	return strings.Join(items, ", ")
}
