package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// inRelease goes to a copy of all that the release stored, and returns what runs muster there.
func inRelease(t *testing.T) func(code int, line string) string {
	t.Helper()
	needReleased(t)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(released)); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	t.Setenv("KOPS_STATE_STORE", "file://"+filepath.Join(dir, "store"))
	t.Setenv("KOPS_CLUSTER_NAME", "atlas.k8s.local")
	return func(code int, line string) string {
		t.Helper()
		var out, errs strings.Builder
		if got := cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: &out, Err: &errs}, strings.Fields(line)); got != code {
			t.Fatalf("muster %s exits %d, want %d:\n%s%s", line, got, code, &out, &errs)
		}
		return out.String()
	}
}

func contentOf(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestPlansOfAReleaseAreRead(t *testing.T) {
	inRelease(t)
	for name, steps := range map[string]int{"plan-none.yaml": 15, "plan-hybrid.yaml": 7, "plan-lab.yaml": 12} {
		if f, err := plan.Read(t.Context(), name, contentOf(t, name), "atlas.k8s.local"); err != nil || len(f.Steps) != steps {
			t.Errorf("%s has %d steps, %v; want %d", name, len(f.Steps), err, steps)
		}
	}
}

func TestPlansOfAReleaseThatEndangerTheControlPlaneAreRefusedWithTheReason(t *testing.T) {
	inRelease(t)
	for _, test := range []struct {
		file string
		done int // steps of a run
		want string
	}{
		{"plan-none.yaml", 0, "cannot send a target to itself"},
		{"plan-none.yaml", 7, "muster reconcile rollback"},
		{"plan-none.yaml", 11, ""},
		{"plan-hybrid.yaml", 0, "at step 7, it is not true that no launch template of the control plane needs the policy"},
		{"plan-lab.yaml", 0, ""},
	} {
		f, err := plan.Read(t.Context(), test.file, contentOf(t, test.file), "")
		if err != nil {
			t.Fatal(err)
		}
		err = f.Resumable(t.Context(), test.file, f.Problem.Cluster, test.done)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s after %d steps: %v; want %q", test.file, test.done, err, test.want)
		}
	}
}

func TestARunOfAReleaseIsReadAndSteered(t *testing.T) {
	muster := inRelease(t)
	muster(0, "report verify report.html --key sign.pub")
	stands, _, _ := strings.Cut(string(contentOf(t, "status.txt")), "; shown") // what follows names the store
	if got := muster(0, "reconcile status"); !strings.HasPrefix(got, stands) {
		t.Errorf("status says\n%s\nwant\n%s", got, stands)
	}
	var then, now map[string]any
	if err := json.Unmarshal(contentOf(t, "report.json"), &then); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(muster(0, "report cluster -o json")), &now); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(then, now); diff != "" {
		t.Errorf("the report (-then +now):\n%s", diff)
	}

	journal := muster(0, "journal")
	if !strings.Contains(journal, " (times in UTC)") {
		t.Errorf("the journal names no time zone:\n%.300s", journal)
	}
	muster(0, "reconcile release") // the first write moves all objects
	if diff := cmp.Diff(journal, muster(0, "journal")); diff != "" {
		t.Errorf("the journal (-before +after a write):\n%s", diff)
	}
}
