package drift

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/lists"
)

// permissions are the statements of some identity policies, split so that each has one action.
type permissions []policy.Statement

// parsePermissions returns the permissions of each set of documents; false if one is no policy. An empty document has none.
func parsePermissions(sets ...[]string) (all []permissions, ok bool) {
	all = make([]permissions, len(sets))
	for i, documents := range sets {
		for _, document := range documents {
			if document == "" {
				continue
			}

			p, err := policy.Parse("", []byte(document))
			if err != nil {
				return nil, false
			}

			for _, s := range p.Statements {
				all[i] = append(all[i], split(s)...)
			}
		}
	}

	return all, true
}

func split(s policy.Statement) (parts permissions) {
	s.Sid, s.Action.AsList, s.Resource.AsList = "", false, false
	switch {
	case !s.Effective() || len(s.Action.Patterns) == 0:
		return nil
	case s.Action.Not:
		return permissions{s}
	}

	for _, action := range s.Action.Patterns {
		s.Action.Patterns = []string{action}
		parts = append(parts, s)
	}
	return parts
}

func isAllow(s policy.Statement) bool { return s.Effect == policy.Allow }
func isDeny(s policy.Statement) bool  { return s.Effect == policy.Deny }

// notCoveredBy returns the statements whose effect others do not have. whole are the permissions of which p is a part. What cannot be proven
// counts as not covered.
func (p permissions) notCoveredBy(others, whole permissions) (rest permissions) {
	denials := slices.DeleteFunc(slices.Clone(whole), isAllow)
	for _, s := range p {
		if !others.haveEffectOf(s, denials) {
			rest = append(rest, s)
		}
	}
	return rest
}

// haveEffectOf reports whether adding a statement, which some denials limit, is proven to change nothing.
func (p permissions) haveEffectOf(s policy.Statement, denials permissions) bool {
	for _, own := range p {
		if reflect.DeepEqual(s, own) {
			return true
		}
	}

	if isDeny(s) {
		return append(permissions{s}, p...).covers(p)
	}
	return p.covers(append(permissions{s}, denials...))
}

// covers reports whether p is proven to allow every request that others allow.
func (p permissions) covers(others permissions) bool {
	return policy.Prove(others.asPolicies(), p.asPolicies()).Verdict == policy.Subset
}

func (p permissions) asPolicies() []policy.Policy {
	return []policy.Policy{{Version: policy.Version2012, Statements: p.merged()}}
}

// mentions reports whether an action is allowed on any resource.
func (p permissions) mentions(action string) bool {
	for _, s := range p {
		isListed := slices.ContainsFunc(s.Action.Patterns, func(pattern string) bool { return policy.MatchesAction(pattern, action) })
		isSelected := isListed != s.Action.Not
		if isAllow(s) && isSelected {
			return true
		}
	}
	return false
}

// merged returns the statements with the actions of equal ones together.
func (p permissions) merged() (statements []policy.Statement) {
	for _, s := range p {
		i := slices.IndexFunc(statements, func(m policy.Statement) bool {
			m.Action.Patterns = s.Action.Patterns
			return !s.Action.Not && reflect.DeepEqual(m, s)
		})

		if i < 0 {
			statements = append(statements, s)
		} else {
			statements[i].Action.Patterns = lists.Union(statements[i].Action.Patterns, s.Action.Patterns)
		}
	}

	return statements
}

// String returns a text such as "s3:GetObject, s3:PutObject on arn:aws:s3:::shop/*".
func (p permissions) String() string {
	selection := func(s policy.Selector) string {
		if s.Not {
			return "all but " + strings.Join(s.Patterns, ", ")
		}
		return strings.Join(s.Patterns, ", ")
	}

	return describeItems(lists.Map(p.merged(), func(s policy.Statement) string {
		text := selection(s.Action)
		if isDeny(s) {
			text = "Deny " + text
		}
		if resources := selection(s.Resource); resources != "*" {
			text += " on " + resources
		}

		for _, c := range s.Conditions {
			text += fmt.Sprintf(" if %s %s %s", c.Key, c.Operator, strings.Join(c.Values, " or "))
		}
		return text
	}))
}

// forSpec returns the statements as spec.additionalPolicies has them. kOps has no NotAction or NotResource (v1.36.2:pkg/model/iam/iam_builder.go, Statement).
func (p permissions) forSpec() (_ string, ok bool) {
	if slices.ContainsFunc(p, func(s policy.Statement) bool { return s.Action.Not || s.Resource.Not }) {
		return "", false
	}
	if len(p) == 0 {
		return "", true
	}

	var document struct{ Statement json.RawMessage }
	data, err := json.Marshal(p.asPolicies()[0])
	if err == nil {
		err = json.Unmarshal(data, &document)
	}
	return string(document.Statement), err == nil
}
