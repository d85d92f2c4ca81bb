package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
	"github.com/muster-dev/muster/test/matrix"
	"github.com/muster-dev/muster/test/suite/migrated"
)

const logDir = "bin/logs"

// A test is a scenario or a row, and runs as a process of its own.
type test struct {
	name  string
	nodes string // as in [tested.Result]
	// dir is the folder of its package, binary is that package's test binary, and pattern selects the test there.
	dir, binary, pattern string
}

func scenario(name string) test {
	return test{name, tested.RealNodes, "test/e2e", "bin/e2e/e2e.test", "^TestE2E$"}
}

// rows returns the rows of the matrix whose names match a regular expression.
func rows(pattern string) (tests []test, err error) {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("select rows: %w", err)
	}
	for _, r := range matrix.Rows {
		pkg := "clouds"
		if r.Cloud == cluster.AWS {
			pkg = "cluster"
		}
		if selected.MatchString(r.Name) {
			tests = append(tests, test{r.Name, tested.FakeNodes, "test/" + pkg, "bin/matrix/" + pkg + ".test", "^TestMatrix$/" + exactly(r.Name)})
		}
	}
	return tests, nil
}

func exactly(name string) string { return "^" + regexp.QuoteMeta(name) + "$" }

// An outcome is how one run of a test has ended.
type outcome struct {
	test
	passed  bool
	took    time.Duration
	cluster tested.Cluster // that it has migrated, if any
	figures string         // the line e2e NAME ok|FAIL FIGURES of a scenario
	log     string
}

func (o outcome) String() string {
	verdict := "passed"
	if !o.passed {
		verdict = "FAILED"
	}
	return fmt.Sprintf("suite: %s %s in %v; see %s", o.name, verdict, o.took, o.log)
}

// run runs the test, and copies its output to out and to a new file in [logDir]. An interrupted run is an error.
func (t test) run(ctx context.Context, out io.Writer) (outcome, error) {
	began := time.Now()
	root, err := os.Getwd()
	if err = errors.Join(err, os.MkdirAll(logDir, 0o755)); err != nil {
		return outcome{}, err
	}
	log, err := os.CreateTemp(logDir, t.name+began.UTC().Format("-20060102-1504-")+"*.log")
	if err != nil {
		return outcome{}, err
	}
	defer log.Close()

	cmd := exec.Command(filepath.Join(root, t.binary), "-test.v", "-test.timeout=4h", "-test.run="+t.pattern)
	cmd.Dir = t.dir
	// A test that skips for a missing tool must not count as a pass.
	cmd.Env = append(cmd.Environ(), "E2E="+exactly(t.name), "MUSTER_BIN="+filepath.Join(root, "bin"), "MUSTER_REQUIRE_ALL=1")
	cmd.Stdout = io.MultiWriter(log, out)
	cmd.Stderr = cmd.Stdout
	failure := subprocess.Run(ctx, cmd, time.Minute) // An interrupt also ends the servers that the test has started.
	switch {
	case ctx.Err() != nil:
		return outcome{}, fmt.Errorf("%s was interrupted", t.name)
	case cmd.ProcessState == nil:
		return outcome{}, fmt.Errorf("start %s: %w", t.name, failure)
	}
	o := outcome{test: t, passed: cmd.ProcessState.Success(), took: time.Since(began).Round(time.Second), log: log.Name()}
	err = o.readLog()
	return o, err
}

// readLog adds what the test has printed. A test binary also succeeds if it has run nothing, so a pass needs a line that says so.
func (o *outcome) readLog() error {
	text, err := os.ReadFile(o.log)
	if err != nil {
		return err
	}
	if o.cluster, err = migrated.Find(text); err != nil {
		return fmt.Errorf("read %s: %w", o.log, err)
	}
	if o.nodes == tested.FakeNodes {
		o.passed = o.passed && o.cluster != tested.Cluster{}
		return nil
	}
	prefix := "e2e " + o.name + " "
	line := func(verdict string) string {
		return string(regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(prefix+verdict) + `.*`).Find(text))
	}
	if o.figures = line("ok"); !o.passed || o.figures == "" {
		o.passed, o.figures = false, cmp.Or(line("FAIL"), prefix+"FAIL")
	}
	return nil
}
