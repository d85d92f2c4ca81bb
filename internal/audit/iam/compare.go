package iam

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
)

// Necessity classifies a permission that a role has by whether its nodes need it.
type Necessity string

// The values of Necessity. Unclear means that the result depends on a condition that is not modeled, or on a policy
// that was not read. Unknown means that the permission's user is not known: kOps never grants it to such nodes, or only
// for a feature that the cluster may or may not have. Neither value justifies removing the permission.
const (
	Needed  Necessity = "needed"
	Wider   Necessity = "wider than needed"
	Excess  Necessity = "not needed"
	Unclear Necessity = "unclear"
	Unknown Necessity = "unknown"
)

// Grant is one permission, role binding or secret that a role has.
type Grant struct {
	What      string    `json:"what"` // an action or pattern of actions; a role on a resource; the name of a secret
	Necessity Necessity `json:"standing"`
	Caller    string    `json:"caller,omitempty"`
	Why       string    `json:"why"`
	// Example is a request that is allowed but not needed.
	Example *policy.Request `json:"example,omitempty"`
}

// Comparison compares what a role has with what it needs.
type Comparison struct {
	Grants []Grant `json:"holdings"` // sorted by What
	// Missing are the needs that are not met in full.
	Missing []Need `json:"missing"`
}

// IsMinimal reports whether everything that the role has is needed, and nothing is missing.
func (c Comparison) IsMinimal() bool {
	return len(c.Missing) == 0 && !slices.ContainsFunc(c.Grants, func(h Grant) bool { return h.Necessity != Needed })
}

// Compare returns the needed, excess and missing permissions of the policies that kOps wrote for the nodes in t.
func Compare(granted []policy.Policy, t Terms) Comparison { return compare(granted, nil, t) }

// compare finds a role's needed, excess and missing permissions. kOps wrote the policies in granted, but not added.
func compare(granted, added []policy.Policy, t Terms) Comparison {
	j := newClassifier(granted, added, t)
	granted = j.granted
	var c Comparison
	for _, action := range actionsOf(granted) {
		c.Grants = append(c.Grants, j.classifyAction(action))
	}
	for _, n := range j.needs {
		if n.Older || !isNeedUnmet(n, granted) {
			continue
		}
		var lacking []string
		for _, a := range n.Actions {
			one := n
			one.Actions = []string{a}
			if isNeedUnmet(one, granted) {
				lacking = append(lacking, a)
			}
		}
		if n.Actions = lacking; len(lacking) > 0 {
			c.Missing = append(c.Missing, n)
		}
	}
	return c
}

// isNeedUnmet reports whether the policies fail to grant all of a need or, if [Need.HasWildcard] is set, even a part of
// it.
func isNeedUnmet(n Need, granted []policy.Policy) bool {
	need := PolicyOf([]Need{n})
	if policy.Prove([]policy.Policy{need}, granted).Verdict == policy.Subset {
		return false
	}
	if !n.HasWildcard {
		return true
	}
	return !policiesOverlap(need, granted)
}

// policiesOverlap reports whether one and others allow, or may allow, a common request. It tests whether denying what
// others allow reduces what one allows.
func policiesOverlap(one policy.Policy, others []policy.Policy) bool {
	less := policy.Policy{Version: one.Version, Statements: slices.Clone(one.Statements)}
	for _, p := range others {
		for _, s := range p.Statements {
			if s.Effect == policy.Allow {
				s.Effect = policy.Deny
				less.Statements = append(less.Statements, s)
			}
		}
	}
	return policy.Prove([]policy.Policy{one}, []policy.Policy{less}).Verdict == policy.NotSubset
}

// actionsOf returns the action patterns that policies allow, sorted, without regard to letter case. A NotAction is
// named by what it excludes.
func actionsOf(policies []policy.Policy) []string {
	var all []string
	for _, p := range policies {
		for _, s := range p.Statements {
			if !s.Effective() {
				continue
			}
			if s.Effect == policy.Allow && s.Action.Not {
				all = append(all, describeNotAction(s.Action))
			} else if s.Effect == policy.Allow {
				all = append(all, s.Action.Patterns...)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b string) int { return strings.Compare(policy.Fold(a), policy.Fold(b)) })
	return slices.CompactFunc(all, func(a, b string) bool { return policy.Fold(a) == policy.Fold(b) })
}

func describeNotAction(s policy.Selector) string { return "all but " + strings.Join(s.Patterns, ", ") }

// restrictTo returns the part of policies that is about one of their action patterns.
func restrictTo(action string, policies []policy.Policy) []policy.Policy {
	out := make([]policy.Policy, len(policies))
	for i, p := range policies {
		out[i] = policy.Policy{Version: p.Version}
		for _, s := range p.Statements {
			switch {
			case s.Effect == policy.Deny: // denials stay
			case s.Action.Not:
				if describeNotAction(s.Action) != action {
					continue
				}
			case slices.ContainsFunc(s.Action.Patterns, func(p string) bool { return policy.Fold(p) == policy.Fold(action) }):
				s.Action.Patterns = []string{action}
			default:
				continue
			}
			out[i].Statements = append(out[i].Statements, s)
		}
	}
	return out
}

// conditionText describes conditions briefly.
func conditionText(all []policy.Condition) string {
	var parts []string
	for _, c := range all {
		parts = append(parts, fmt.Sprintf("%s %s %s", c.Operator, c.Key, strings.Join(c.Values, "|")))
	}
	if len(parts) == 0 {
		return ""
	}
	return " with " + strings.Join(parts, " and ")
}

// Difference is the difference between two sets of policies.
type Difference struct {
	// Narrower is whether the second set allows nothing new, Wider whether it allows all that the first does.
	Narrower policy.Proof `json:"narrower"`
	Wider    policy.Proof `json:"wider"`
	// Lost and Gained are the action patterns of the first and second set that allow requests which the other set
	// does not.
	Lost   []Grant `json:"lost"`
	Gained []Grant `json:"gained"`
}

// Diff compares what two sets of policies allow, not how they are written.
func Diff(first, second []policy.Policy) Difference {
	return Difference{
		Narrower: policy.Prove(second, first),
		Wider:    policy.Prove(first, second),
		Lost:     excessGrants(first, second),
		Gained:   excessGrants(second, first),
	}
}

// excessGrants returns the actions for which the policies in of allow, or may allow, a request that other does not.
func excessGrants(of, other []policy.Policy) (all []Grant) {
	for _, action := range actionsOf(of) {
		proof := policy.Prove(restrictTo(action, of), other)
		switch proof.Verdict {
		case policy.NotSubset:
			all = append(all, Grant{What: action, Necessity: Excess, Why: "such as " + proof.Counter.String(), Example: proof.Counter})
		case policy.CannotDecide:
			all = append(all, Grant{What: action, Necessity: Unclear, Why: proof.Why})
		}
	}
	return all
}
