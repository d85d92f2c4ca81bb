//go:build kops && full

package upgrade_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

// TestRecordRealVerdicts asks the binaries about every spec, and fails where they contradict the record. With REFUSALS=missing
// it asks only what the record lacks, so that it can be interrupted and resumed.
func TestRecordRealVerdicts(t *testing.T) {
	k, r, specs, used := newKops(t), readRecord(t), generate(t), map[string]bool{}
	for _, release := range append([]kops.Release{kops.Release135}, judged...) {
		for _, s := range specs {
			key := keyOf(s, release)
			if r[key] == "" || !used[key] && os.Getenv("REFUSALS") != "missing" {
				r.ask(t, k, s, release)
			}
			used[key] = true
		}
		specs = slices.DeleteFunc(specs, func(s spec) bool { return r[keyOf(s, kops.Release135)] != accepted })
	}
	maps.DeleteFunc(r, func(key string, _ verdict) bool { return !used[key] })
	r.write(t)
}

// ask records a binary's verdict.
func (r record) ask(t *testing.T, k kopsBinary, s spec, release kops.Release) {
	t.Helper()
	refusal, err := k.preview(t.Context(), release, s.filesFor(release))
	if len(s.variants) == 0 && (err != nil || refusal != "") {
		t.Fatalf("kOps %s does not accept the base, so no refusal would mean anything: %v%s", release, err, refusal)
	}
	if err != nil {
		t.Errorf("%s: %v", s, err)
		return
	}
	key, got := keyOf(s, release), refusedIf(refusal != "")
	if r[key] != "" && r[key] != got {
		t.Errorf("%s: kOps %s %s it, and the record says %s", s, release, got, r[key])
	}
	t.Logf("%s %s %s %s", key, got, s, refusal)
	r[key] = got
	r.write(t)
}

// TestPrintedCommandsFixTheSpec gives each kind of kops edit command that Muster prints to the release before the one that has
// the problem. Afterwards that release has to accept the spec, and Muster must not find the problem.
func TestPrintedCommandsFixTheSpec(t *testing.T) {
	k, tried := newKops(t), map[string]bool{}
	for _, s := range generate(t) {
		for _, release := range judged {
			f := s.filesFor(release)
			blockers := slices.DeleteFunc(problemsOf(t, f, release), func(p kops.SpecProblem) bool { return !p.Impact.Blocks() })
			if len(s.variants) != 1 || len(blockers) != 1 || blockers[0].Since != release || len(blockers[0].Edit) == 0 {
				continue
			}
			command := blockers[0].Commands(clusterName, kops.Spec{})[0]
			if tried[command] {
				continue
			}
			tried[command] = true
			t.Run(blockers[0].ID, func(t *testing.T) { k.checkFix(t, f, release, command) })
		}
	}
	fmt.Printf("refusals: %d printed commands tried\n", len(tried))
}

func (k kopsBinary) checkFix(t *testing.T, f files, release kops.Release, command string) {
	t.Helper()
	edited, refusal, err := k.run(t.Context(), release-1, f, strings.Fields(strings.ReplaceAll(command, "'", ""))[1:]...)
	if err != nil || refusal != "" {
		t.Fatalf("%s: %v%s", command, err, refusal)
	}
	maps.DeleteFunc(edited, func(name, _ string) bool { return f[name] == "" })
	if refusal, err := k.preview(t.Context(), release, edited); err != nil || refusal != "" {
		t.Errorf("after %s: %v%s", command, err, refusal)
	}
	if slices.ContainsFunc(problemsOf(t, edited, release), func(p kops.SpecProblem) bool { return p.Impact.Blocks() }) {
		t.Errorf("after %s Muster still finds a blocker in\n%s", command, edited.manifest())
	}
}
