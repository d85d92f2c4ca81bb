package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// clusterVariable makes the test binary play the demo, on one of these clusters.
const clusterVariable = "MUSTER_DEMO_CLUSTER"

var clusters = map[string]func(context.Context, *testing.T) (*simulation, error){
	"healthy": newSimulation,
	"without the image": func(ctx context.Context, t *testing.T) (*simulation, error) {
		s, err := newSimulation(ctx, t)
		if err == nil {
			s.imageIsLost.Store(true)
		}
		return s, err
	},
	"without new nodes": func(ctx context.Context, t *testing.T) (*simulation, error) {
		s, err := newSimulation(ctx, t)
		if err == nil {
			s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		}
		return s, err
	},
}

// roles are the values of clusterVariable with which the test binary does something else than the demo, and exits.
var roles = map[string]func(){redirected: rollBackWithRedirectedOutput}

func TestMain(m *testing.M) {
	if create := clusters[os.Getenv(clusterVariable)]; create != nil {
		run(0, create)
	}
	if play := roles[os.Getenv(clusterVariable)]; play != nil {
		play()
	}
	m.Run()
}

// redirected is the value of clusterVariable for [rollBackWithRedirectedOutput].
const redirected = "redirected"

// rollBackWithRedirectedOutput migrates the workers, and runs muster rollback as a script does that has a terminal and captures the
// output. It prints that output, and exits.
func rollBackWithRedirectedOutput() {
	home, err := isolate()
	if err != nil {
		log.Fatal(err)
	}
	exit := func(code int) {
		os.RemoveAll(home)
		os.Exit(code)
	}
	simulate(0, exit, func(t *testing.T, c *clock) error {
		sim, err := newSimulation(t.Context(), t)
		if err != nil {
			return err
		}
		sim.apps.SetFault(reports.Key(), "")
		ctx := runner.WithBackends(t.Context(), sim.backends())
		s := story{streams: console.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard}, clock: c}
		if err := cmp.Or(s.blockerAndFix(ctx, sim), s.expect(ctx, cli.ExitFindings, "migrate", "--yes")); err != nil {
			return err
		}
		var captured strings.Builder
		s.streams = console.Streams{In: os.Stdin, Out: &captured, Err: os.Stderr}
		err = s.expect(ctx, cli.ExitOK, "rollback")
		fmt.Print(&captured)
		return err
	})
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
	wantInOrder(t, string(out), "is simulated", "kOps's guide", "$ kops reconcile", "cannot join", "AccessDenied", "kms:GenerateRandom",
		"BLOCKERS", fix, "$ kops "+fix, "PLAN",
		"muster: stopped in step 8", "WORKLOAD", "Deployment shop/reports", "3 of 3", "not found",
		"This is not urgent", "without it muster migrate atlas.k8s.local", "--ignore-pod shop/deployment/reports", "A colleague pushes",
		"Workloads both workloads have their pods", "$ muster approve", "$ muster approve", "Done: atlas.k8s.local", "6 nodes", "Both workloads have their pods")
	if strings.Contains(string(out), "your workloads are healthy") {
		t.Errorf("an approval asks the operator to check what Muster has compared:\n%s", out)
	}
}

func TestTheDemoFailsIfItsMigrationDoes(t *testing.T) {
	t.Parallel()
	cmd := demo(t, "without new nodes")
	out, _ := cmd.CombinedOutput()
	if code := cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	wantInOrder(t, string(out), "has not registered as a Node", "THIS IS URGENT: a new worker has not become a working node", "Pause the autoscaler",
		"demo: muster migrate has ended with exit code 1")
}
