//go:build binaries

package lab

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

func TestLabThePlanOfALargeClusterIsRehearsedSmallAndWithoutMustersDaemons(t *testing.T) {
	data, err := os.ReadFile("testdata/three.yaml")
	if err != nil {
		t.Fatal(err)
	}
	manifest, plan := filepath.Join(t.TempDir(), "cluster.yaml"), filepath.Join(t.TempDir(), "plan.yaml")
	if err := os.WriteFile(manifest, bytes.ReplaceAll(data, []byte("Size: 2"), []byte("Size: 1000")), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := muster(t, "plan", "-f", manifest, "-o", plan); code != 0 {
		t.Fatalf("plan: exit %d\n%s", code, stderr)
	}
	code, stdout, stderr := muster(t, "rehearse", "-f", manifest, "--plan", plan, "-v", "-o", "json")
	var r evidence.Result
	if err := json.Unmarshal([]byte(stdout), &r); err != nil || code != 0 {
		t.Fatalf("exit %d, %v\n%s", code, err, stderr)
	}
	if scale := r.Rehearsals[0].Scale; r.Workers != 3 || scale == nil || scale.Workers != 1000 {
		t.Errorf("%d workers, scaled down from %+v; want 3 of 1000", r.Workers, scale)
	}
	for _, want := range []string{"scaled down to 3 of 1,000 workers", "nodes: 3 of 1,000 workers", "This was a simulation"} {
		if !strings.Contains(stderr, want) {
			t.Errorf("no %q in:\n%s", want, stderr)
		}
	}
	for line := range strings.Lines(stdout + stderr) {
		for _, unwanted := range []string{"muster-agent", "muster-peer", "BINARY", "local-balancer", "local load balancer", "the spec was changed"} {
			if strings.Contains(line, unwanted) {
				t.Errorf("this does not apply to the rehearsal: %s", line)
			}
		}
	}
}
