// Package iamtest evaluates identity-based IAM policies for fakes of AWS. It shares no code with the product's evaluator,
// whose mistakes a test could otherwise not find.
//
// Quoted titles are pages of the IAM User Guide. Resource-based policies, permissions boundaries, service control policies
// and policy variables are not evaluated.
package iamtest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Call is a call to AWS as IAM sees it.
type Call struct {
	Action, Resource string
	// Context has the condition keys. If it is nil they are unknown, and every condition is decided against the caller.
	Context map[string]string
}

// Allows reports whether policy documents, by name, allow a call. A call is denied by default, and an explicit deny
// overrides any allow ("Policy evaluation logic").
func Allows(policies map[string]string, call Call) (bool, error) {
	allowed := false
	for name, text := range policies {
		var document struct{ Statement oneOrMany[statement] } // "IAM JSON policy elements: Statement"
		if err := json.Unmarshal([]byte(text), &document); err != nil {
			return false, fmt.Errorf("policy %s: %w", name, err)
		}
		for _, s := range document.Statement {
			switch applies, err := s.appliesTo(call); {
			case err != nil:
				return false, fmt.Errorf("policy %s: %w", name, err)
			case applies && s.Effect == "Deny":
				return false, nil
			case applies:
				allowed = true
			}
		}
	}
	return allowed, nil
}

type statement struct {
	Effect                                   string
	Action, NotAction, Resource, NotResource oneOrMany[string]
	Condition                                map[string]map[string]oneOrMany[any]
}

// appliesTo ignores the case of actions ("IAM JSON policy elements: Action"). A condition on a key that the call does not
// have is false ("IAM JSON policy elements: Condition operators").
func (s statement) appliesTo(call Call) (bool, error) {
	covers := func(is, isNot []string, matches func(pattern string) bool) bool {
		if isNot != nil {
			return !slices.ContainsFunc(isNot, matches)
		}
		return slices.ContainsFunc(is, matches)
	}
	if !covers(s.Action, s.NotAction, func(p string) bool { return like(strings.ToLower(p), strings.ToLower(call.Action)) }) ||
		!covers(s.Resource, s.NotResource, func(p string) bool { return like(p, call.Resource) }) {
		return false, nil
	}
	if len(s.Condition) > 0 && call.Context == nil {
		return s.Effect == "Deny", nil
	}
	for operator, keys := range s.Condition {
		compare, ok := conditionOperators[operator]
		if !ok {
			return false, fmt.Errorf("the fake does not know the condition operator %s", operator)
		}
		for key, patterns := range keys {
			value, present := call.Context[key]
			if !present || !slices.ContainsFunc(patterns, func(p any) bool { return compare(fmt.Sprint(p), value) }) {
				return false, nil
			}
		}
	}
	return true, nil
}

var conditionOperators = map[string]func(pattern, value string) bool{
	"StringEquals": func(pattern, value string) bool { return pattern == value },
	"StringLike":   like, "ArnEquals": like, "ArnLike": like,
}

// like matches a value against a pattern with the wildcards * and ?, which also match slashes ("IAM JSON policy elements:
// Resource").
func like(pattern, value string) bool {
	if !strings.ContainsAny(pattern, "*?") {
		return pattern == value
	}
	expression := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
	return regexp.MustCompile("^" + expression + "$").MatchString(value)
}

// oneOrMany is an element of a policy, which may be a single value or a list.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(data []byte) error {
	if data[0] != '[' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]T)(l))
}
