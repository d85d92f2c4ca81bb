package iam

import (
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
)

func readFixture(t *testing.T, name string) []policy.Policy {
	t.Helper()
	return readGolden(t, filepath.Join("testdata", "kops", name+".json"))
}

func jsonOf(t *testing.T, p policy.Policy) string {
	t.Helper()
	b, err := p.MarshalJSON()
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func statementOf(effect policy.Effect, actions, resources []string, conditions ...policy.Condition) policy.Statement {
	return policy.Statement{Effect: effect, Action: policy.Selector{Patterns: actions}, Resource: policy.Selector{Patterns: resources}, Conditions: conditions}
}

func policyOf(statements ...policy.Statement) []policy.Policy {
	return []policy.Policy{{Version: policy.Version2012, Statements: statements}}
}
