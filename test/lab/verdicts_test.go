package lab

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

// answer returns what a command prints with -o json, whatever its exit code.
func answer[T any](t *testing.T, args ...[]string) (v T) {
	t.Helper()
	code, stdout, stderr := muster(t, append(slices.Concat(args...), "-o", "json")...)
	if err := json.Unmarshal([]byte(stdout), &v); err != nil {
		t.Fatalf("%q: exit %d, no JSON: %v\n%s", args, code, err, stderr)
	}
	return v
}

// readiness is what a caller reads of audit cluster --ready-for.
type readiness struct {
	Plan     string
	InTheWay []string
}

// compareVerdicts holds a rehearsal against what plan and audit say of the cluster that the arguments name.
func compareVerdicts(t *testing.T, r evidence.Rehearsal, of ...string) {
	t.Helper()
	found := answer[plan.Plan](t, []string{"plan"}, of)
	if (found.Refused != nil) != (r.Refused != "") {
		t.Errorf("the plan's refusal is %+v, the rehearsal's %q", found.Refused, r.Refused)
	}
	if len(found.Steps) > 0 && !slices.EqualFunc(found.Steps, r.Steps, func(p plan.Planned, s evidence.Step) bool { return p.ID == s.ID }) {
		t.Errorf("the %d steps that were rehearsed are not the plan's %d", len(r.Steps), len(found.Steps))
	}
	plain := answer[plan.Proposal](t, []string{"plan"}, of, []string{"--why-not", "reconcile"})
	if of[0] != "cluster" {
		of = slices.Insert(of, 0, "cluster")
	}
	ready := answer[readiness](t, []string{"audit"}, of, []string{"--no-probes", "--ready-for", "1.36"})
	if len(ready.InTheWay) == 0 && !plain.Safe() || ready.Plan != "" && plain.Safe() {
		t.Errorf("ready for 1.36: %+v; a plain update violates %+v", ready, plain.Violations)
	}
}
