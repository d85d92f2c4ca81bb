package iam

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
)

// AttachedPoliciesOf returns the managed policies of an AWS role that could be read and parsed. The error is about the first of the
// others.
func AttachedPoliciesOf(role cloud.Role) (all []policy.Policy, unread error) {
	for _, name := range role.Managed {
		a, _ := lists.Find(role.Attached, func(a cloud.AttachedPolicy) bool { return a.Name == name })
		if a.Document == "" {
			unread = cmp.Or(unread, fmt.Errorf("the attached policy %s could not be read: %s", name, cmp.Or(a.ReadError, "it has no document")))
		} else if p, err := policy.Parse("attached policy "+name, []byte(a.Document)); err != nil {
			unread = cmp.Or(unread, err)
		} else {
			all = append(all, p)
		}
	}
	return all, unread
}

// Coverage is how far a role's policies grant a [Need].
type Coverage int

// The degrees of coverage.
const (
	// Undecidable: the answer depends on a condition, or the proof has none.
	Undecidable Coverage = iota
	Granted
	// GrantedUnlessDenied: the need is granted, but an attached policy denies it under a condition. Like a service control policy,
	// such a guardrail is about the context of a request, which only the node has.
	GrantedUnlessDenied
	Lacking
)

// CoverageOf returns how far the inline and the attached policies of a role grant a need.
func CoverageOf(n Need, inline, attached []policy.Policy) Coverage {
	need := []policy.Policy{PolicyOf([]Need{n})}
	proveWith := func(more []policy.Policy) policy.Verdict {
		return policy.Prove(need, slices.Concat(inline, more)).Verdict
	}
	if proveWith(nil) == policy.Subset { // which spares the proof thousands of actions, for a policy such as ReadOnlyAccess
		attached = withoutStatements(attached, func(s policy.Statement) bool { return s.Effect == policy.Allow })
	}
	if proveWith(attached) == policy.Subset {
		return Granted
	}
	attached = withoutStatements(attached, func(s policy.Statement) bool { return s.Effect == policy.Deny && len(s.Conditions) > 0 })
	switch verdict := proveWith(attached); {
	case verdict == policy.Subset:
		return GrantedUnlessDenied
	case verdict == policy.NotSubset && proveWith(withoutConditions(attached)) == policy.NotSubset:
		return Lacking
	}
	return Undecidable
}

func withoutStatements(policies []policy.Policy, drop func(policy.Statement) bool) []policy.Policy {
	return lists.Map(policies, func(p policy.Policy) policy.Policy {
		p.Statements = slices.DeleteFunc(slices.Clone(p.Statements), drop)
		return p
	})
}

func withoutConditions(policies []policy.Policy) []policy.Policy {
	return lists.Map(policies, func(p policy.Policy) policy.Policy {
		p.Statements = lists.Map(p.Statements, func(s policy.Statement) policy.Statement {
			s.Conditions = nil
			return s
		})
		return p
	})
}
