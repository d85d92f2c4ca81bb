package kopstest

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// APICall is a call to AWS as IAM sees it.
type APICall struct {
	Action, Resource string
	Context          map[string]string // condition keys
}

// Authorize returns AWS's error if a role's policies do not allow a call. It does not use the product's evaluator, whose
// mistakes a test could then not find. It follows "Policy evaluation logic" of the IAM User Guide: an explicit deny wins, and
// without an allow the call is denied.
func Authorize(roles []cloud.Role, name string, call APICall) error {
	denied := fmt.Errorf("AccessDenied: %s is not authorized to perform %s on %s", name, call.Action, call.Resource)
	at := slices.IndexFunc(roles, func(r cloud.Role) bool { return r.Name == name })
	if at < 0 {
		return denied
	}
	result := denied
	for policy, text := range roles[at].Policies {
		var document struct{ Statement oneOrMany[statement] }
		if err := json.Unmarshal([]byte(text), &document); err != nil {
			return fmt.Errorf("policy %s of %s: %w", policy, name, err)
		}
		for _, s := range document.Statement {
			switch applies, err := s.appliesTo(call); {
			case err != nil:
				return fmt.Errorf("policy %s of %s: %w", policy, name, err)
			case applies && s.Effect == "Deny":
				return denied
			case applies:
				result = nil
			}
		}
	}
	return result
}

type statement struct {
	Effect                                   string
	Action, NotAction, Resource, NotResource oneOrMany[string]
	Condition                                map[string]map[string]oneOrMany[string]
}

func (s statement) appliesTo(call APICall) (bool, error) {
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
	for operator, keys := range s.Condition {
		compare, ok := conditionOperators[operator]
		if !ok {
			return false, fmt.Errorf("the fake does not know the condition operator %s", operator)
		}
		for key, patterns := range keys {
			value, present := call.Context[key]
			if !present || !slices.ContainsFunc(patterns, func(p string) bool { return compare(p, value) }) {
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

// like matches a value against a pattern with the wildcards * and ?.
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
