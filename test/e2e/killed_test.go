//go:build linux

package e2e

import (
	"regexp"
	"slices"
	"strings"
)

// exitLocked is the exit code while another process has the cluster's lock.
const exitLocked = 5

// killPoints are lines of a run's output, each right before a change, or in the middle of one.
var killPoints = []*regexp.Regexp{
	regexp.MustCompile(`Tasks: [1-9]\d* done`), // of kops update cluster
	regexp.MustCompile(`Tasks: [7-9]\d done`),
	regexp.MustCompile(`detaching i-`),
	regexp.MustCompile(`evicted \S+/`),
	regexp.MustCompile(`gets no traffic while it boots`),
	regexp.MustCompile(`terminating i-\w+: it was drained`),
}

// migrateWithKills kills the run once at each kill point of each step. The same command has to continue it, to the same end as without a kill.
func migrateWithKills(c *cluster) {
	c.plan("none")
	k := killer{cluster: c, killed: map[*regexp.Regexp][]string{}}
	m := c.measure("none", func() {
		for k.runUntilKilled() {
			if code := c.exitCode(c.reconcile("cluster"), func(string) {}); code != exitLocked {
				c.Fatalf("after a kill: exit code %d, want %d", code, exitLocked)
			}
			c.run(muster, "reconcile", "unlock", "--force")
		}
	})
	m.replaced -= k.removedSuccessors
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages))
	kills := 0
	for _, point := range killPoints {
		if kills += len(k.killed[point]); len(k.killed[point]) == 0 {
			c.Errorf("the run was never killed at %q", point)
		}
	}
	c.figure("kills", "%d", kills)
	c.wantMigrated()
}

// A killer follows a run through its processes.
type killer struct {
	*cluster
	killed map[*regexp.Regexp][]string // the steps, by kill point
	// removedSuccessors never became nodes: a continued run does not use one that has waited for an unknown time.
	removedSuccessors int
}

// runUntilKilled starts or continues the run, and kills it at the first point that is new in its step. It returns false if the run is done.
func (k *killer) runUntilKilled() (wasKilled bool) {
	cmd, step := k.reconcile("cluster", "--plan", "plan.yaml", "--wait"), ""
	code := k.exitCode(cmd, func(line string) {
		if match := stepLine.FindStringSubmatch(line); match != nil {
			step = match[1]
		}
		k.approveAll(line)
		k.removedSuccessors += count(strings.Contains(line, "it was launched to succeed"))
		for _, point := range killPoints {
			if !wasKilled && point.MatchString(line) && !slices.Contains(k.killed[point], step) {
				k.must(cmd.Process.Kill())
				k.logf("killed in step %s at: %s", step, strings.TrimSpace(line))
				k.killed[point], wasKilled = append(k.killed[point], step), true
			}
		}
	})
	if !wasKilled && code != 0 {
		k.Fatalf("muster reconcile cluster: exit code %d", code)
	}
	return wasKilled
}
