package drift

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

const (
	// additionalPrefix begins the name of the inline policy that kOps makes from spec.additionalPolicies.
	additionalPrefix = "additional."
	documentField    = "PolicyDocument"
)

func isPolicy(f preview.Field) bool { return f.Text != nil && strings.Contains(f.Name, "Policy") }

// A roleKey is the key of a role in spec.additionalPolicies and spec.externalPolicies, in kops edit --set and in a manifest.
type roleKey struct{ path, key string }

// roleKeys are by the first label of the role's name (v1.36.2:pkg/model/names.go, IAMName).
var roleKeys = map[string]roleKey{
	"masters": {"control-plane", "master"}, "nodes": {"node", "node"}, "apiservers": {"apiserver", "apiserver"}, "bastions": {"bastion", "bastion"},
}

func roleNameOf(policy preview.Resource) string {
	return strings.TrimPrefix(policy.Name, additionalPrefix)
}

// roleOf returns the role of an instance group that has an inline policy, and its key in the spec. Either may be zero.
func (c Cluster) roleOf(policy preview.Resource) (role cloud.Role, _ roleKey) {
	name := roleNameOf(policy)
	if c.Cloud != nil {
		role, _ = lists.Find(c.Cloud.Roles, func(r cloud.Role) bool { return r.Name == name })
	}
	label, _, _ := strings.Cut(name, ".")
	return role, roleKeys[label]
}

// versions returns an inline policy as it is today, and each document that the update may make of it; none if that is unknown.
func (c Cluster) versions(r preview.Resource) (today string, readings []string) {
	role, key := c.roleOf(r)
	if r.Action == preview.Create {
		statements := c.Spec.Cluster.At("additionalPolicies", key.key).Text()
		if statements != "" && strings.HasPrefix(r.Name, additionalPrefix) {
			return "", []string{`{"Version":"` + policy.Version2012 + `","Statement":` + statements + "}"}
		}
		return "", nil
	}

	text := r.Field(documentField).Text
	if text == nil {
		return "", nil
	}

	// kOps's diff is against today's document in this layout (v1.36.2:upup/pkg/fi/cloudup/awstasks/iamrolepolicy.go:126).
	whole := *text
	var document any
	if json.Unmarshal([]byte(role.Policies[r.Name]), &document) == nil {
		data, _ := json.MarshalIndent(document, "", "  ") // it was read from JSON
		whole.Today = string(data)
	}

	today, readings = whole.Whole()
	return today, slices.DeleteFunc(readings, func(text string) bool { return text != "" && !json.Valid([]byte(text)) }) // a passage in a wrong place
}

// PolicyVersions returns the documents that each inline policy of a role has today, or may have after the update of a preview.
func (c Cluster) PolicyVersions(role cloud.Role, p preview.Result) map[string][]string {
	all := map[string][]string{}
	for name, document := range role.Policies {
		all[name] = []string{document}
	}

	for _, r := range p.Resources {
		if r.Type != kops.IAMRolePolicyTask || roleNameOf(r) != role.Name {
			continue
		}
		if _, readings := c.versions(r); len(readings) > 0 {
			all[r.Name] = append(all[r.Name], readings...)
		}
	}

	return all
}

// A policyChange is an inline policy before and after an update, and all inline policies of its role before and after.
type policyChange struct {
	old, now      permissions
	before, after permissions
}

// policyChanges returns each way in which the update may change an inline policy; none if Muster cannot tell.
func (j judge) policyChanges(r preview.Resource) (all []policyChange) {
	role, _ := j.roleOf(r)
	before, after := map[string]string{}, map[string]string{}
	maps.Copy(before, role.Policies)
	maps.Copy(after, role.Policies)

	for _, other := range j.preview.Resources {
		if other.Type == kops.IAMRolePolicyTask && other.Name != r.Name && roleNameOf(other) == roleNameOf(r) {
			_, readings := j.versions(other)
			after[other.Name] = cmp.Or(readings...) // one that cannot be read allows nothing
		}
	}

	today, readings := j.versions(r)
	for _, reading := range readings {
		before[r.Name], after[r.Name] = today, reading
		parsed, ok := parsePermissions([]string{today}, []string{reading}, slices.Collect(maps.Values(before)), slices.Collect(maps.Values(after)))
		if !ok {
			return nil
		}
		all = append(all, policyChange{parsed[0], parsed[1], parsed[2], parsed[3]})
	}

	return all
}

// diff returns the statements of the policy whose effect the role loses, and those whose effect it gains.
func (c policyChange) diff() (lost, gained permissions) {
	return c.old.notCoveredBy(c.after, c.before), c.now.notCoveredBy(c.before, c.after)
}

// newPolicy classifies the creation of an inline policy.
func (j judge) newPolicy(r preview.Resource) (Effect, string) {
	changes := j.policyChanges(r)
	if len(changes) == 0 {
		return Opens, describeCreation(r)
	}
	if _, gained := changes[0].diff(); len(gained) > 0 {
		return Opens, "create the policy, with " + gained.String()
	}
	return Neutral, "create the policy, with permissions that the role has already"
}

// policyEdit classifies the change of a policy document by what the role is allowed to do. So what moves from one inline policy to another
// is neither lost nor gained.
func (j judge) policyEdit(r preview.Resource, f preview.Field) (Effect, string) {
	const same = ", and leave the permissions as they are"
	var changes []policyChange
	if r.Type == kops.IAMRolePolicyTask {
		changes = j.policyChanges(r)
	}

	switch {
	case len(changes) == 0 && hasSameValue(f.Text, listsAsSets):
		return Neutral, "rewrite " + f.Name + same
	case len(changes) == 0:
		return Unclassified, describeTerms(f)
	}

	for _, change := range changes {
		lost, gained := change.diff()
		effect := Opens
		if slices.ContainsFunc(lost, isAllow) || slices.ContainsFunc(gained, isDeny) {
			effect = Removes
		}

		values := " " + f.Name + describeChange(lost.String(), gained.String())
		changesDenial := slices.ContainsFunc(slices.Concat(lost, gained), isDeny)
		switch {
		case len(lost) > 0 && len(gained) > 0, changesDenial:
			return effect, "change" + values
		case len(lost)+len(gained) > 0:
			return effect, verbs[effect] + values
		}
	}

	return Neutral, "rewrite " + f.Name + same
}

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// describeTerms describes the change of a policy that is not known as a whole, by the strings of its changed lines.
func describeTerms(f preview.Field) string {
	terms := func(lines []string) []string { return jsonString.FindAllString(strings.Join(lines, "\n"), -1) }
	removed, added := f.Text.Lines()
	lost, gained := (&preview.Text{Passages: []preview.Passage{{Old: terms(removed), New: terms(added)}}}).Lines()
	if len(lost)+len(gained) == 0 {
		return "rearrange " + f.Name + ", which may change what it allows"
	}
	return "change " + f.Name + describeChange(describeItems(lost), describeItems(gained))
}

// todaysStatements returns the edit after which spec.additionalPolicies has what it allows today, and what kOps's own policy would lose.
func (j judge) todaysStatements(r preview.Resource) (_ Edit, ok bool) {
	role, key := j.roleOf(r)
	parsed, ok := parsePermissions([]string{role.Policies[additionalPrefix+role.Name]})
	if !ok || key.path == "" || role.Name == "" {
		return Edit{}, false
	}

	statements := parsed[0]
	own, _ := lists.Find(j.preview.Resources, func(r preview.Resource) bool { return r.Type == kops.IAMRolePolicyTask && r.Name == role.Name })
	if changes := j.policyChanges(own); len(changes) > 0 {
		c := changes[0]
		statements = append(statements, c.old.notCoveredBy(slices.Concat(c.now, statements), c.before)...)
	}

	text, ok := statements.forSpec()
	return Edit{set: []string{"spec.additionalPolicies=" + key.path + "=" + text}}, ok
}

// LostActions returns the actions that the nodes' roles lose altogether, by inline policy.
func (c Cluster) LostActions(p preview.Result) map[string][]string {
	all := map[string][]string{}
	for _, r := range p.Resources {
		// The policy of an add-on's service account changes with the add-on.
		role, _ := c.roleOf(r)
		if r.Type != kops.IAMRolePolicyTask || role.Policies[r.Name] == "" {
			continue
		}

		for _, change := range (judge{c, p}).policyChanges(r) {
			for _, s := range change.old {
				action := s.Action.Patterns[0]
				if isAllow(s) && !s.Action.Not && !change.after.mentions(action) {
					all[r.Name] = slices.Sorted(slices.Values(lists.Union(all[r.Name], []string{action})))
				}
			}
		}
	}

	return all
}
