package audit

import (
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

var (
	// refusedTask is how the error of one resource begins, and refusedField how a validation error names a field, with its value.
	refusedTask  = regexp.MustCompile(`^([A-Z]\w+/\S+): `)
	refusedField = regexp.MustCompile(`(?:^|[\s\[.])spec\.(\w+)\S*: (?:\w+ (?:value|found): "([^"]*)")?`)
)

// describeRefusal returns what kOps's refusal of a preview is about, and what to do. Only a field of a spec has a command.
func (in Input) describeRefusal(p Previews) (subject, next string) {
	if kops.IsOlder(p.KopsVersion, in.Version) {
		return in.Spec.Name, "kOps " + in.Version + " has last updated the cluster; pass it or a later patch with --kops, or let muster migrate get it with --download-kops"
	}
	if strings.Contains(p.Refusal, "get assets") { // a mirror gets the files of the kOps that copies them
		return in.Spec.Name, "copy the files of kOps " + p.KopsVersion + " to spec.assets.fileRepository: " + CopyAssets(in.Shell().WithKops(p.KopsBinary)).String()
	}
	if task := refusedTask.FindStringSubmatch(p.Refusal); task != nil {
		return task[1], "kOps cannot change this resource as the spec asks, so undo what was changed by hand, or what was edited in the spec"
	}
	switch groups := refusedGroups(in.Manifest.Spec, p.Refusal); {
	case len(groups) == 1:
		return groups[0], "correct that instance group: " + in.editGroup(groups[0]).String()
	case len(groups) > 1:
		return in.Spec.Name, "correct whichever of these instance groups kOps means: " + strings.Join(groups, ", ")
	case refusedField.MatchString(p.Refusal):
		return in.Spec.Name, "correct that field: " + in.editCluster().String()
	}
	return in.Spec.Name, "correct what kOps names"
}

// refusedGroups returns the instance groups that a refusal may be about. kOps names the group only in some of its errors. Others have
// only a field, which the groups have and the cluster lacks, and often its value.
func refusedGroups(spec kops.Spec, refusal string) (names []string) {
	field := refusedField.FindStringSubmatch(refusal)
	for _, g := range spec.Groups {
		name := regexp.QuoteMeta(g.Name)
		if regexp.MustCompile(`(?i:instance ?group) "?` + name + `(["\s:]|$)|(^|[\s\[])` + name + `\.spec\.`).MatchString(refusal) {
			return []string{g.Name}
		}
		if field == nil || spec.Cluster.At(field[1]).IsSet() && field[1] != "subnets" {
			continue
		}
		if value := g.Spec.At(field[1]); value.IsSet() && (field[2] == "" || hasText(value, field[2])) {
			names = append(names, g.Name)
		}
	}
	return names
}

// hasText reports whether a field, or one below it, has a value.
func hasText(f kops.Field, text string) bool {
	below := f.Items()
	for _, member := range f.Entries() {
		below = append(below, member)
	}
	for _, member := range below {
		if hasText(member, text) {
			return true
		}
	}
	return f.Text() == text
}

// CopyAssets returns the command that copies the images and files of the target's kOps to the cluster's mirrors.
func CopyAssets(t shell.Target) shell.Line { return t.Kops("get assets").Add("--copy") }
