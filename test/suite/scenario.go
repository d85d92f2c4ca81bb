package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	testBinary = "bin/e2e/e2e.test"
	logDir     = "bin/logs"
)

// An outcome is how one run of a scenario has ended.
type outcome struct {
	passed bool
	took   time.Duration
	line   string // e2e NAME ok|FAIL FIGURES
	log    string
}

// runScenario runs a scenario, and copies its output to out and to a new file in [logDir]. An interrupted run is an error.
func runScenario(ctx context.Context, name string, out io.Writer) (outcome, error) {
	began := time.Now()
	root, err := os.Getwd()
	if err = errors.Join(err, os.MkdirAll(logDir, 0o755)); err != nil {
		return outcome{}, err
	}
	log, err := os.CreateTemp(logDir, name+began.UTC().Format("-20060102-1504-")+"*.log")
	if err != nil {
		return outcome{}, err
	}
	defer log.Close()
	fmt.Fprintf(out, "suite: %s begins; its log is %s\n", name, log.Name())

	cmd := exec.CommandContext(ctx, filepath.Join(root, testBinary), "-test.v", "-test.run=^TestE2E$")
	cmd.Dir = "test/e2e"
	// A scenario that skips for a missing tool must not count as a pass.
	cmd.Env = append(cmd.Environ(), "E2E=^"+regexp.QuoteMeta(name)+"$", "MUSTER_BIN="+filepath.Join(root, "bin"), "MUSTER_REQUIRE_ALL=1")
	cmd.Stdout = io.MultiWriter(log, out)
	cmd.Stderr = cmd.Stdout
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	failure := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return outcome{}, fmt.Errorf("%s was interrupted", name)
	case cmd.ProcessState == nil:
		return outcome{}, fmt.Errorf("start %s: %w", name, failure)
	}

	o := outcome{took: time.Since(began).Round(time.Second), log: log.Name()}
	text, err := os.ReadFile(o.log)
	prefix := "e2e " + name + " "
	o.line = string(regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(prefix) + `.*`).Find(text))
	o.passed = cmd.ProcessState.Success() && strings.HasPrefix(o.line, prefix+"ok")
	if !o.passed && !strings.HasPrefix(o.line, prefix+"FAIL") {
		o.line = prefix + "FAIL"
	}
	return o, err
}
