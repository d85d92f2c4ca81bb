package iam

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
)

// classifier decides which of a role's permissions its nodes need.
type classifier struct {
	granted  []policy.Policy
	added    int // number of policies at the end of granted that kOps did not write
	needs    []Need
	possible []Need // needs of features that the spec, which was not read, may have
	disabled []Need // needs of features that the spec no longer has, but nodes may still run
	other    []Need // what kOps grants such nodes under other terms, or without need
	bucket   []Need // like other, on the state store's bucket whose name is unknown, so that any bucket may be meant
}

// newClassifier returns a classifier of a role's actions as needed or not by the nodes that t describes. kOps wrote the
// policies in granted; added are the role's other policies.
func newClassifier(granted, added []policy.Policy, t Terms) classifier {
	j := classifier{granted: slices.Concat(granted, added), added: len(added), needs: Needs(t)}
	for _, n := range Possible(t) {
		if n.featureDisabled {
			j.disabled = append(j.disabled, n)
		} else {
			j.possible = append(j.possible, n)
		}
	}
	for _, n := range t.selectNeeds(no) {
		if slices.ContainsFunc(n.Resources, func(r string) bool { return strings.HasSuffix(r, ":s3:::*") }) {
			j.bucket = append(j.bucket, n)
		} else {
			j.other = append(j.other, n)
		}
	}
	return j
}

// precedence orders the results for an action's statements; the earliest decides for the whole action. Unknown comes
// first, since removing an action removes all of its uses.
var precedence = []Necessity{Unknown, Unclear, Wider, Excess, Needed}

// classifyAction classifies an action by each of the statements that allow it.
func (j classifier) classifyAction(action string) Grant {
	parts := restrictTo(action, j.granted)
	proof := policy.Prove(parts, []policy.Policy{PolicyOf(j.needs)})
	need, known := firstMatchingNeed(action, j.needs)
	if proof.Verdict == policy.Subset {
		if !known {
			need.Why = "has no effect, because a Deny statement overrides it"
		}
		return Grant{What: action, Necessity: Needed, Caller: need.Caller, Why: need.Why}
	}
	h := Grant{What: action, Necessity: Needed, Caller: need.Caller, Why: need.Why}
	for i := range parts {
		for _, part := range statementsOf(parts, i) {
			one := j.classifyStatement(action, part)
			if one.Necessity == Excess && i >= len(parts)-j.added {
				one.Necessity, one.Why = Unknown, "kOps did not write this policy, and no kOps component needs this permission ("+one.Why+"); it is unknown what else uses it"
			}
			if slices.Index(precedence, one.Necessity) < slices.Index(precedence, h.Necessity) {
				h = one
			}
		}
	}
	return h
}

// statementsOf returns the allowing statements of one policy, each with the denials of all.
func statementsOf(policies []policy.Policy, which int) (all [][]policy.Policy) {
	denials := withoutStatements(policies, func(s policy.Statement) bool { return s.Effect == policy.Allow })
	for _, s := range policies[which].Statements {
		if s.Effect == policy.Allow {
			all = append(all, append([]policy.Policy{{Version: policies[which].Version, Statements: []policy.Statement{s}}}, denials...))
		}
	}
	return all
}

// classifyStatement classifies an action as a single statement allows it.
func (j classifier) classifyStatement(action string, part []policy.Policy) Grant {
	h := Grant{What: action}
	proof := policy.Prove(part, []policy.Policy{PolicyOf(j.needs)})
	if h.Example = proof.Counter; proof.Verdict != policy.NotSubset {
		h.Necessity, h.Why = Needed, ""
		if proof.Verdict == policy.CannotDecide {
			h.Necessity, h.Why = Unclear, proof.Why
		}
		return h
	}
	within := func(needs ...[]Need) bool {
		return policy.Prove(part, []policy.Policy{PolicyOf(slices.Concat(needs...))}).Verdict == policy.Subset
	}
	enough, touches := j.firstOverlappingNeed(action, part)
	switch {
	case within(j.needs, j.possible):
		n, _ := firstMatchingNeed(action, j.possible)
		h.Necessity, h.Why = Unknown, n.Why
	case !touches && within(j.needs, j.possible, j.other):
		h.Necessity, h.Why = Excess, j.excessReason(action, part)
	case within(j.needs, j.possible, j.disabled):
		n, _ := firstMatchingNeed(action, j.disabled)
		h.Necessity, h.Why = Unknown, n.Why
	case touches:
		h.Necessity, h.Caller = Wider, enough.Caller
		h.Why = strings.Join(enough.Actions, ", ") + " on " + strings.Join(enough.Resources, ", ") + conditionText(enough.Conditions) + " is enough for what kOps installs: " + enough.Why
	case within(j.needs, j.possible, j.other, j.bucket):
		h.Necessity, h.Why = Unknown, "kOps does not need it on the state store's bucket; pass --name and --state to check whether this is that bucket"
	default:
		h.Necessity, h.Why = Unknown, "kOps does not grant this to such nodes; it is unknown what uses it"
	}
	return h
}

// firstOverlappingNeed returns the first need that a statement grants at least in part, reduced to the matching
// actions.
func (j classifier) firstOverlappingNeed(action string, part []policy.Policy) (Need, bool) {
	for _, n := range j.needs {
		if one, ok := firstMatchingNeed(action, []Need{n}); ok && policiesOverlap(PolicyOf([]Need{one}), part) {
			return one, true
		}
	}
	return Need{}, false
}

// excessReason explains why an action is not needed that kOps grants in other DNS modes or releases; empty if unknown.
// It prefers the reason of a known permission that covers the whole statement in part.
func (j classifier) excessReason(action string, part []policy.Policy) string {
	why := ""
	for _, n := range j.other {
		if _, ok := firstMatchingNeed(action, []Need{n}); !ok {
			continue
		}
		if policy.Prove(part, []policy.Policy{PolicyOf([]Need{n})}).Verdict == policy.Subset {
			return n.Why
		}
		why = cmp.Or(why, n.Why)
	}
	return why
}

// firstMatchingNeed returns the first need that an action pattern covers in part, with the actions that it covers.
func firstMatchingNeed(action string, needs []Need) (Need, bool) {
	for _, n := range needs {
		var touched []string
		for _, a := range n.Actions {
			if policy.MatchesAction(action, a) || policy.MatchesAction(a, action) {
				touched = append(touched, a)
			}
		}
		if len(touched) > 0 {
			n.Actions = touched
			return n, true
		}
	}
	return Need{}, false
}
