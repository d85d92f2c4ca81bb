// Package lab tests whole clusters of real processes: rehearsals with and without faults, labs, and the programs by their
// command lines.
package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// bin returns the directory of the built binaries.
func bin(t *testing.T) string {
	t.Helper()
	return fixture.Env(t, "MUSTER_BIN")
}

// muster runs muster and returns its exit code and output.
func muster(t *testing.T, args ...string) (code int, stdout, stderr string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var out, errw bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join(bin(t), "muster"), args...)
	cmd.Stdout, cmd.Stderr = &out, &errw
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 20 * time.Second
	err := cmd.Run()
	if exit := (*exec.ExitError)(nil); err != nil && !asExit(err, &exit) {
		t.Fatalf("muster %s: %v\n%s", strings.Join(args, " "), err, errw.String())
	}
	return cmd.ProcessState.ExitCode(), out.String(), errw.String()
}

func asExit(err error, exit **exec.ExitError) bool {
	e, ok := err.(*exec.ExitError)
	*exit = e
	return ok
}

// rehearse runs muster rehearse and returns its result and exit code.
func rehearse(t *testing.T, args ...string) (evidence.Result, int) {
	t.Helper()
	code, stdout, stderr := muster(t, append([]string{"rehearse", "-o", "json"}, args...)...)
	var r evidence.Result
	if err := json.Unmarshal([]byte(stdout), &r); err != nil {
		t.Fatalf("rehearse %s: exit %d, no JSON on standard output: %v\n%s", strings.Join(args, " "), code, err, stderr)
	}
	t.Logf("rehearse %s: exit %d, %s, %d probes, %d failed, %d lost", strings.Join(args, " "), code, r.Verdict, r.Probes.Sent, r.Probes.Failed, r.Lost)
	if t.Failed() || testing.Verbose() {
		t.Log(stderr)
	}
	needConclusive(t, r.Rehearsals...)
	return r, code
}

// needConclusive ends a test if this machine stalled in every attempt of a rehearsal.
func needConclusive(t *testing.T, all ...evidence.Rehearsal) {
	t.Helper()
	for _, r := range all {
		if r.Inconclusive != "" {
			fixture.Missing(t, "a machine that is not overloaded: %s", r.Inconclusive)
		}
	}
}

// failedRules returns the short names of the rules that failed.
func failedRules(r evidence.Result) (names []string) {
	for _, one := range r.Rehearsals {
		for _, rule := range one.Rules {
			if rule.Broken() {
				names = append(names, rule.ShortName())
			}
		}
	}
	return names
}

func details(r evidence.Result) string {
	var b strings.Builder
	for _, one := range r.Rehearsals {
		for _, rule := range one.Rules {
			b.WriteString(rule.Name + ": " + rule.Detail + "\n")
		}
	}
	return b.String()
}
