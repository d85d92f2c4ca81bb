//go:build bench

package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// TestBenchRehearsal rehearses the example, and then the same cluster with 1,000 workers, spread in several ways. It prints
// the ratios of time and of peak memory, and fails if one is above 2.
func TestBenchRehearsal(t *testing.T) {
	muster, example := builtBinaries(t).Muster, fixture.Path("examples/atlas.k8s.local.yaml")
	base := rehearse(t, muster, "example", "-f", example)
	for _, tt := range []struct {
		groups, size int
		planned      bool
	}{{1, 1000, false}, {10, 100, false}, {200, 5, false}, {1000, 1, false}, {1000, 1, true}} {
		name, args := fmt.Sprintf("%dx%d", tt.groups, tt.size), []string{"-f", withWorkers(t, example, tt.groups, tt.size)}
		if tt.planned {
			plan := filepath.Join(t.TempDir(), "plan.yaml")
			if out, err := exec.CommandContext(t.Context(), muster, "plan", args[0], args[1], "-o", plan).CombinedOutput(); err != nil {
				t.Fatalf("plan: %v\n%s", err, out)
			}
			name, args = name+"_plan", append(args, "--plan", plan)
		}
		large := rehearse(t, muster, name, args...)
		slower, larger := large.seconds/base.seconds, large.mebibytes/base.mebibytes
		fmt.Printf("ratio rehearsal_time_%s %.2f\nratio rehearsal_memory_%[1]s %.2[3]f\n", name, slower, larger)
		if slower > 2 || larger > 2 {
			t.Errorf("%s takes more than twice the time or memory of the example", name)
		}
	}
}

// withWorkers writes a manifest with other instance groups of workers, and returns its path.
func withWorkers(t *testing.T, manifest string, groups, size int) string {
	t.Helper()
	data, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	documents := slices.DeleteFunc(strings.Split(string(data), "\n---\n"), func(d string) bool { return strings.Contains(d, "role: Node") })
	for i := range groups {
		documents = append(documents, fmt.Sprintf(`apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes-%d}
spec: {role: Node, minSize: %d, maxSize: %[2]d, image: ubuntu/images/ubuntu-noble-24.04, subnets: [eu-central-1a]}`, i, size))
	}
	path := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(path, []byte(strings.Join(documents, "\n---\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// cost is the wall time of a rehearsal, and the peak of the resident memory of all its processes together.
type cost struct{ seconds, mebibytes float64 }

// rehearse runs a rehearsal that has to pass, and prints its cost.
func rehearse(t *testing.T, muster, name string, args ...string) (c cost) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var output bytes.Buffer
	cmd := exec.CommandContext(ctx, muster, append([]string{"rehearse"}, args...)...)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // so that it removes its directory
	cmd.WaitDelay = 20 * time.Second
	began := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	for {
		select {
		case <-time.After(200 * time.Millisecond):
			c.mebibytes = max(c.mebibytes, float64(residentWithDescendants(t, cmd.Process.Pid))/(1<<20))
		case err := <-done:
			if err != nil {
				t.Fatalf("rehearse %s: %v\n%s", name, err, &output)
			}
			c.seconds = time.Since(began).Seconds()
			fmt.Printf("bench rehearsal_time_%s %.1f s\nbench rehearsal_memory_%[1]s %.0[3]f MiB\n", name, c.seconds, c.mebibytes)
			return c
		}
	}
}

// residentWithDescendants returns the sum of the resident bytes of a process and its descendants.
func residentWithDescendants(t *testing.T, root int) (total int) {
	t.Helper()
	all, err := procfs.AllProcs()
	if err != nil {
		t.Fatal(err)
	}
	resident, children := make(map[int]int), make(map[int][]int)
	for _, p := range all {
		if stat, err := p.Stat(); err == nil { // otherwise it has just ended
			resident[p.PID], children[stat.PPID] = stat.ResidentMemory(), append(children[stat.PPID], p.PID)
		}
	}
	for queue := []int{root}; len(queue) > 0; queue = append(queue[1:], children[queue[0]]...) {
		total += resident[queue[0]]
	}
	return total
}
