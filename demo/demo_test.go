package main

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// clusterVariable makes the test binary play the demo, on one of these clusters.
const clusterVariable = "MUSTER_DEMO_CLUSTER"

var clusters = map[string]func(context.Context, *testing.T) (*simulation, error){
	"healthy": newSimulation,
	"without new nodes": func(ctx context.Context, t *testing.T) (*simulation, error) {
		s, err := newSimulation(ctx, t)
		if err == nil {
			s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		}
		return s, err
	},
}

func TestMain(m *testing.M) {
	if create := clusters[os.Getenv(clusterVariable)]; create != nil {
		run(0, create)
	}
	m.Run()
}

// demo returns the command that plays the demo as fast as it can.
func demo(t *testing.T, cluster string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = []string{clusterVariable + "=" + cluster, "TMPDIR=" + t.TempDir()}
	return cmd
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := strings.Join(strings.Fields(text), " ")
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("%q is missing, or out of order:\n%s", part, text)
		}
	}
}

func TestTheDemoPlaysThroughWithoutATerminal(t *testing.T) {
	t.Parallel()
	out, err := demo(t, "healthy").CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if strings.Contains(string(out), "is not installed") {
		t.Errorf("the fix names a kOps that Muster has found as missing:\n%s", out)
	}
	const fix = "edit instancegroup nodes --name atlas.k8s.local --set spec.maxSize=3"
	wantInOrder(t, string(out), "is simulated", "never joins", "AccessDenied", "BLOCKERS", fix, "$ kops "+fix, "PLAN",
		"PodDisruptionBudget shop/web", "$ muster approve", "$ muster approve", "Done: atlas.k8s.local", "6 nodes")
}

func TestTheDemoFailsIfItsMigrationDoes(t *testing.T) {
	t.Parallel()
	cmd := demo(t, "without new nodes")
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	wantInOrder(t, string(out), "has not registered as a Node", "demo: muster migrate has ended with exit code 1")
}
