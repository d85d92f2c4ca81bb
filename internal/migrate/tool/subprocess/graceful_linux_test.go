package subprocess

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// savesState counts its interrupts. After the first it goes on for a moment, writes to its output, and saves the count.
const savesState = `n=0; trap 'n=$((n+1))' INT
says $$ ready
while [ $n = 0 ]; do sleep 0.02; done
for i in 1 2 3 4 5 6 7 8; do echo stopping; sleep 0.03; done
says $n interrupts`

func interruptsOf(t *testing.T, script string) string {
	t.Helper()
	var data []byte
	eventually(t, "the command has saved its state", func() bool {
		data, _ = os.ReadFile(filepath.Join(filepath.Dir(script), "interrupts"))
		return len(data) > 0
	})
	return strings.TrimSpace(string(data))
}

// TestGracefulHelperProcess is not a test but the parent process that is killed.
func TestGracefulHelperProcess(t *testing.T) {
	if dir := os.Getenv(runIn); dir != "" {
		t.Fatal(RunGracefully(t.Context(), exec.Command(filepath.Join(dir, "script")), io.Discard, time.Minute))
	}
}

func TestAGracefulCommandIsInterruptedOnceWhenItsParentIsKilled(t *testing.T) {
	path := script(t, "sleep 0.2\n"+savesState) // by then the parent watches it
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	parent := exec.CommandContext(t.Context(), self, "-test.run", "^TestGracefulHelperProcess$")
	parent.Env = append(os.Environ(), runIn+"="+filepath.Dir(path))
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	pidOf(t, path, "ready")
	parent.Process.Kill()
	parent.Wait()
	if got := interruptsOf(t, path); got != "1" {
		t.Errorf("it got %s interrupts; want 1", got)
	}
}

func TestACancelledGracefulCommandIsInterruptedOnceAndAwaited(t *testing.T) {
	path := script(t, savesState)
	ctx, cancel := context.WithCancel(t.Context())
	var out strings.Builder
	ended := make(chan error, 1)
	go func() { ended <- RunGracefully(ctx, exec.Command(path), &out, time.Minute) }()
	pidOf(t, path, "ready")
	cancel()
	if err := <-ended; err != nil || strings.Count(out.String(), "stopping\n") != 8 {
		t.Errorf("it ended with %v and the output %q; want all of its output", err, out.String())
	}
	if got := interruptsOf(t, path); got != "1" {
		t.Errorf("it got %s interrupts; want 1", got)
	}
}

func TestAGracefulCommandIsKilledAfterItsGracePeriod(t *testing.T) {
	path := script(t, "trap '' INT\nsays $$ ready\nexec sleep 300")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- RunGracefully(ctx, exec.Command(path), io.Discard, 50*time.Millisecond) }()
	pidOf(t, path, "ready")
	cancel()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("it ended with %v; want it killed", err)
	}
}
