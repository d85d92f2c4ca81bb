//go:build kops && full

package upgrade_test

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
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

// TestRecordRealFixes applies every fix with the kOps that the cluster has. That release and the next one have to accept the
// result, and the finding has to be gone. With REFUSALS=missing it applies only what the record lacks.
func TestRecordRealFixes(t *testing.T) {
	k, recorded := newKops(t), readAppliedFixes(t)
	var applied []string
	for _, f := range printedFixes(t) {
		if os.Getenv("REFUSALS") == "missing" && slices.Contains(recorded, f.String()) || t.Run(f.id, func(t *testing.T) { k.apply(t, f) }) {
			applied = append(applied, f.String()+"\n")
		}
	}
	if err := os.WriteFile(fixesFile, []byte(strings.Join(applied, "")), 0o644); err != nil {
		t.Fatal(err)
	}
	fmt.Printf("fixes: %d applied with kOps\n", len(applied))
}

func (k kopsBinary) apply(t *testing.T, f fix) {
	t.Helper()
	edited := f.files
	for _, args := range argumentsOf(t, f.command) {
		if args[0] != "edit" {
			continue // the previews stand for the update, and the account has no nodes to replace
		}
		after, refusal, err := k.run(t.Context(), f.release, edited, args...)
		if err != nil || refusal != "" {
			t.Fatalf("kops %q: %v%s", args, err, refusal)
		}
		edited = after
	}
	maps.DeleteFunc(edited, func(name, _ string) bool { return f.files[name] == "" })
	for _, release := range []kops.Release{f.release, f.release + 1} {
		if refusal, err := k.preview(t.Context(), release, edited); err != nil || refusal != "" {
			t.Errorf("kOps %s after %s: %v%s", release, f.command, err, refusal)
		}
	}
	if f.remains(edited) {
		t.Errorf("after %s Muster still finds %s in\n%s", f.command, f.id, edited.manifest())
	}
}

// argumentsOf returns the arguments of each call of kops, as a shell reads them.
func argumentsOf(t *testing.T, command string) (calls [][]string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "sh", "-c", `kops() { printf '%s\t' "$@"; echo; }; `+command).Output()
	if err != nil {
		t.Fatalf("%s: %v", command, err)
	}
	for line := range strings.Lines(string(out)) {
		calls = append(calls, strings.Split(strings.TrimSuffix(line, "\t\n"), "\t"))
	}
	return calls
}
