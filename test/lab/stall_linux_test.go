//go:build binaries

package lab

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	rehearsal "github.com/muster-dev/muster/internal/rehearse"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

// rehearseAndPause rehearses a small cluster, and pauses some of its processes at the first step of each of the first
// attempts, for longer than a probe waits. It returns the result, the exit code and the human-readable text.
func rehearseAndPause(t *testing.T, attempts int, which func(args []string) bool) (r evidence.Result, code int, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join(bin(t), "muster"), "rehearse", "-f", "testdata/done.yaml", "-o", "json")
	cmd.Stdout = &stdout
	progress, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(progress); lines.Scan(); {
		stderr.WriteString(lines.Text() + "\n")
		if strings.HasPrefix(lines.Text(), "step  1/") && attempts > 0 {
			attempts--
			pause(t, cmd.Process.Pid, which)
		}
	}
	_ = cmd.Wait() // the caller checks the exit code
	if err := json.Unmarshal(stdout.Bytes(), &r); err != nil {
		t.Fatalf("no JSON: %v\n%s", err, &stderr)
	}
	return r, cmd.ProcessState.ExitCode(), stderr.String()
}

// pause stops the chosen ones among a process and its children for twice a probe's timeout.
func pause(t *testing.T, parent int, which func(args []string) bool) {
	t.Helper()
	all, err := procfs.AllProcs()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		if stat, err := p.Stat(); err != nil || p.PID != parent && stat.PPID != parent {
			continue
		}
		if args, err := p.CmdLine(); err == nil && which(args) && syscall.Kill(p.PID, syscall.SIGSTOP) == nil {
			defer func() { _ = syscall.Kill(p.PID, syscall.SIGCONT) }() // the rehearsal may have killed it meanwhile
		}
	}
	time.Sleep(2 * probe.DefaultTimeout)
}

func everyProcess([]string) bool { return true }

func TestLabRehearsalIsRepeatedAfterAStall(t *testing.T) {
	r, code, text := rehearseAndPause(t, 1, everyProcess)
	needConclusive(t, r.Rehearsals...)
	if code != 0 || len(r.Rehearsals[0].Discarded) == 0 || !strings.Contains(text, "repeating the rehearsal, attempt 2 of 3") {
		t.Errorf("exit %d; want a pass in a later attempt\n%s", code, text)
	}
}

func TestLabRehearsalIsInconclusiveIfEveryAttemptStalls(t *testing.T) {
	r, code, text := rehearseAndPause(t, rehearsal.MaxAttempts, everyProcess)
	if code != 3 || r.Verdict == journal.Pass || !r.Inconclusive || r.Lost != 0 || len(r.Rehearsals[0].Discarded) != rehearsal.MaxAttempts-1 {
		t.Errorf("exit %d, verdict %s, inconclusive %v, %d lost; want 3, no pass, true, 0\n%s", code, r.Verdict, r.Inconclusive, r.Lost, text)
	}
	if !strings.Contains(text, "\nINCONCLUSIVE") || regexp.MustCompile(`(?m)^ *FAIL`).MatchString(text) {
		t.Errorf("want INCONCLUSIVE, and no blame on the cluster\n%s", text)
	}
}

// To a worker, API servers that hang look exactly like a machine that stalls.
func TestLabServersThatHangAreNoStall(t *testing.T) {
	r, code, text := rehearseAndPause(t, rehearsal.MaxAttempts, func(args []string) bool { return slices.Contains(args, "apiserver") })
	needConclusive(t, r.Rehearsals...)
	if code != 1 || r.Lost == 0 || !slices.Contains(failedRules(r), "steady") {
		t.Errorf("exit %d, %d lost, broken rules %q; want 1, some, steady\n%s", code, r.Lost, failedRules(r), text)
	}
}
