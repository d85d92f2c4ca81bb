//go:build binaries && full && linux

// Package overload runs rehearsals on a machine that has no CPU time left for it.
package overload

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

const (
	busyLoops = 8
	busyFor   = 20 * time.Second
	// rehearsalTimeout bounds a rehearsal with all of its attempts.
	rehearsalTimeout = 15 * time.Minute
)

// moments are the lines of a rehearsal at which the load begins, in turn.
var moments = []struct{ name, line string }{
	{"the workers' replacement", "step  8/"}, // the outage begins here, too
	{"the first step", "step  1/"},
	{"the start of the lab", "Simulating the migration"},
	{"the canaries", "step  7/"},
	{"the control plane's replacement", "step 12/"},
}

func TestOverloadIsNoFailureAndHidesNoOutage(t *testing.T) {
	runs, err := strconv.Atoi(cmp.Or(os.Getenv("RUNS"), "10"))
	if err != nil || runs < 1 {
		t.Fatalf("RUNS=%s; want how often to run each kind of rehearsal", os.Getenv("RUNS"))
	}
	m := newMachine(t)
	stalled := 0
	for run := range 2 * runs {
		d, moment := rehearsal{outage: run%2 == 1}, moments[run/2%len(moments)]
		var load sync.WaitGroup
		loaded := false
		m.run(t, &d, func(line string) {
			if !loaded && strings.Contains(line, moment.line) {
				loaded = true
				load.Go(func() { m.overload(t) })
			}
		})
		load.Wait()
		repeats := strings.Count(d.output, "repeating the rehearsal")
		stalled += repeats
		t.Logf("load at %s, outage %v: exit %d in attempt %d: %s", moment.name, d.outage, d.code, repeats+1, d.verdict())
		if want := d.violation(); want != "" {
			t.Errorf("want %s\n%s", want, d.output)
		}
		if !loaded {
			t.Errorf("the rehearsal never printed %q, so there was no load", moment.line)
		}
	}
	if stalled == 0 {
		t.Error("the busy loops stalled no rehearsal, so nothing was tested")
	}
}

// rehearsal is one run of muster rehearse.
type rehearsal struct {
	outage bool // the load balancer is gone for 10 s, when some workers have nothing else
	code   int
	output string
}

func (d rehearsal) verdict() string {
	return regexp.MustCompile(`(?m)^(PASS|FAIL|INCONCLUSIVE) .*`).FindString(d.output)
}

// failedRule matches a rule that failed. A table of the report has FAILED as a heading, too.
var failedRule = regexp.MustCompile(`(?m)^ +FAILED +\w+:`)

// violation returns what was expected of the rehearsal, or "" if it did that.
func (d rehearsal) violation() string {
	word, _, _ := strings.Cut(d.verdict(), " ")
	if d.outage {
		if d.code != 1 || word != "FAIL" || !regexp.MustCompile(`FAILED +steady`).MatchString(d.output) {
			return "FAIL by the rule steady, with exit code 1"
		}
		return ""
	}
	if ok := d.code == 0 && word == "PASS" || d.code == 3 && word == "INCONCLUSIVE"; !ok || failedRule.MatchString(d.output) {
		return "PASS with exit code 0 or INCONCLUSIVE with 3, and no broken rule"
	}
	return ""
}

// machine runs commands on two CPUs. They stay in the test's session, since with autogroups nice only counts within one.
type machine struct{ muster, cpus string }

func newMachine(t *testing.T) machine {
	t.Helper()
	bin := fixture.Env(t, "MUSTER_BIN")
	fixture.Command(t, "taskset", "util-linux")
	var allowed unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		t.Fatal(err)
	}
	var cpus []string
	for cpu := 0; len(cpus) < min(2, allowed.Count()); cpu++ {
		if allowed.IsSet(cpu) {
			cpus = append(cpus, strconv.Itoa(cpu))
		}
	}
	return machine{muster: filepath.Join(bin, "muster"), cpus: strings.Join(cpus, ",")}
}

func (m machine) command(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "taskset", append([]string{"--cpu-list", m.cpus}, args...)...)
}

// overload runs the busy loops. Each also ends by itself, in case the test is killed.
func (m machine) overload(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), busyFor)
	defer cancel()
	var loops sync.WaitGroup
	for range busyLoops {
		loops.Go(func() {
			err := m.command(ctx, "bash", "-c", fmt.Sprintf("while ((SECONDS < %.0f)); do :; done", 2*busyFor.Seconds())).Run()
			if ctx.Err() == nil {
				t.Errorf("a busy loop ended early: %v", err)
			}
		})
	}
	loops.Wait()
}

// run runs a rehearsal at the lowest priority, and calls onLine with each line of its output.
func (m machine) run(t *testing.T, d *rehearsal, onLine func(string)) {
	ctx, cancel := context.WithTimeout(t.Context(), rehearsalTimeout)
	defer cancel()
	cmd := m.command(ctx, "nice", "-n", "19", m.muster, "rehearse", "-f", fixture.Path("examples/atlas.k8s.local.yaml"), "--to", "none")
	if d.outage {
		cmd.Args = append(cmd.Args, "--fault", "load-balancer-gone")
	}
	output, err := cmd.StdoutPipe()
	if err == nil {
		cmd.Stderr = cmd.Stdout
		err = cmd.Start()
	}
	if err != nil {
		t.Error(err)
		return
	}
	for lines := bufio.NewScanner(output); lines.Scan(); {
		d.output += lines.Text() + "\n"
		onLine(lines.Text())
	}
	_ = cmd.Wait() // the exit code is checked
	d.code = cmd.ProcessState.ExitCode()
}
