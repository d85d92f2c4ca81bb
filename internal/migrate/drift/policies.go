package drift

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/preview"
)

// additionalPrefix begins the name of the inline policy that kOps makes from spec.additionalPolicies.
const additionalPrefix = "additional."

var (
	jsonString = regexp.MustCompile(`"((?:[^"\\]|\\.)*)"`)
	action     = regexp.MustCompile(`^[a-z0-9-]+:[A-Z*][\w*]*$`)
)

// termsIn returns the strings of a policy, or of some of its lines: actions, resources, conditions and keywords.
func termsIn(lines ...string) (terms []string) {
	for _, m := range jsonString.FindAllStringSubmatch(strings.Join(lines, "\n"), -1) {
		terms = append(terms, m[1])
	}
	return terms
}

// changedTerms returns the terms that a policy loses and gains, whatever its layout.
func changedTerms(f preview.Field) (lost, gained []string) {
	return preview.Field{Removed: termsIn(f.Removed...), Added: termsIn(f.Added...)}.Diff()
}

// isKeyword reports whether a term is a part of every statement.
func isKeyword(term string) bool {
	return slices.Contains([]string{"Version", "2012-10-17", "Statement", "Sid", "Effect", "Allow", "Action", "Resource"}, term)
}

func without(terms, others []string) []string {
	return slices.DeleteFunc(slices.Clone(terms), func(term string) bool { return isKeyword(term) || slices.Contains(others, term) })
}

// A roleKey is the key of a role in spec.additionalPolicies and spec.externalPolicies, in kops edit --set and in a manifest.
type roleKey struct{ path, key string }

// roleKeys are by the first label of the role's name (v1.36.2:pkg/model/names.go, IAMName).
var roleKeys = map[string]roleKey{
	"masters": {"control-plane", "master"}, "nodes": {"node", "node"}, "apiservers": {"apiserver", "apiserver"}, "bastions": {"bastion", "bastion"},
}

// roleOf returns the role of an instance group that has an inline policy, and its key in the spec. Either may be zero.
func (c Cluster) roleOf(policy preview.Resource) (role cloud.Role, _ roleKey) {
	name := strings.TrimPrefix(policy.Name, additionalPrefix)
	if c.Cloud != nil {
		role, _ = lists.Find(c.Cloud.Roles, func(r cloud.Role) bool { return r.Name == name })
	}
	label, _, _ := strings.Cut(name, ".")
	return role, roleKeys[label]
}

func (c Cluster) additionalPolicy(role roleKey) string {
	return c.Spec.Cluster.At("additionalPolicies", role.key).Text()
}

// todaysTerms returns the terms of all inline policies of a role.
func todaysTerms(role cloud.Role) []string {
	return termsIn(slices.Collect(maps.Values(role.Policies))...)
}

// newPolicy classifies the creation of an inline policy. One that repeats what the role is allowed to do is harmless.
func (j judge) newPolicy(r preview.Resource) (Effect, string) {
	role, key := j.roleOf(r)
	if !strings.HasPrefix(r.Name, additionalPrefix) || j.additionalPolicy(key) == "" {
		return Opens, describeCreation(r)
	}
	if gained := without(termsIn(j.additionalPolicy(key)), todaysTerms(role)); len(gained) > 0 {
		return Opens, "create the policy, with " + describeItems(gained)
	}
	return Harmless, "create the policy, with permissions that the role has already"
}

// policyEdit classifies the change of a policy document. What moves to spec.additionalPolicies is neither lost nor gained.
func (j judge) policyEdit(r preview.Resource, f preview.Field) (Effect, string) {
	role, key := j.roleOf(r)
	lost, gained := changedTerms(f)
	text := f.Name + ": " + describeItems(without(lost, nil)) + " -> " + describeItems(without(gained, nil))
	if strings.HasPrefix(r.Name, additionalPrefix) {
		gained = without(gained, todaysTerms(role))
	}
	switch {
	case len(without(lost, termsIn(j.additionalPolicy(key)))) > 0:
		return Removes, verbs[Removes] + " " + text
	case len(without(gained, nil)) > 0:
		return Opens, verbs[Opens] + " " + text
	}
	return Harmless, "change " + text + ", which leaves the role's permissions as they are"
}

// todaysStatements returns the edit that adds to spec.additionalPolicies the statements which an inline policy would lose.
func (c Cluster) todaysStatements(change Change) (_ edit, ok bool) {
	role, key := c.roleOf(change.Resource)
	var today struct{ Statement []map[string]any }
	var statements []map[string]any
	if key.path == "" || json.Unmarshal([]byte(role.Policies[change.Resource.Name]), &today) != nil {
		return edit{}, false
	}
	if inSpec := c.additionalPolicy(key); inSpec != "" && json.Unmarshal([]byte(inSpec), &statements) != nil {
		return edit{}, false
	}
	lost, _ := changedTerms(change.Field)
	lost = without(lost, append(termsIn(c.additionalPolicy(key)), "*"))
	for _, s := range today.Statement {
		text, _ := json.Marshal(s) // it was read from JSON
		kept := slices.DeleteFunc(termsIn(string(text)), func(term string) bool { return !slices.Contains(lost, term) })
		if len(kept) == 0 {
			continue
		}
		if _, hasActions := s["Action"]; hasActions && !slices.ContainsFunc(kept, func(term string) bool { return !action.MatchString(term) }) {
			s["Action"] = kept // only actions were added to one of kOps's statements
		}
		statements, ok = append(statements, s), true
	}
	text, err := json.Marshal(statements)
	return edit{set: []string{"spec.additionalPolicies=" + key.path + "=" + string(text)}}, ok && err == nil
}

// LostActions returns the actions that the inline policies of the nodes' roles lose altogether, by policy.
func (c Cluster) LostActions(p preview.Result) map[string][]string {
	all := map[string][]string{}
	for _, r := range p.Resources {
		f := r.Field("PolicyDocument")
		role, key := c.roleOf(r)
		if role.Policies[r.Name] == "" { // such as that of an add-on's service account, which changes with the add-on
			continue
		}
		lost, _ := changedTerms(f)
		lost = slices.DeleteFunc(without(lost, termsIn(c.additionalPolicy(key))), func(term string) bool {
			stays := count(termsIn(role.Policies[r.Name]), term)+count(termsIn(f.Added...), term) > count(termsIn(f.Removed...), term)
			return !action.MatchString(term) || isConditionKey(term, f) || stays
		})
		if len(lost) > 0 {
			all[r.Name] = lost
		}
	}
	return all
}

func count(terms []string, term string) int {
	return len(slices.DeleteFunc(terms, func(other string) bool { return other != term }))
}

// isConditionKey tells a key such as kms:ViaService from an action.
func isConditionKey(term string, f preview.Field) bool {
	return slices.ContainsFunc(f.Removed, func(line string) bool { return strings.Contains(line, `"`+term+`":`) })
}
