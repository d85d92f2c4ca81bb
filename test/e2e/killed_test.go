//go:build linux

package e2e

import (
	"regexp"
	"slices"
	"strings"
)

// exitLocked is the exit code while another process has the cluster's lock.
const exitLocked = 5

// killPoints are lines of a run's output, each in the middle of a change.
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
	killed := map[*regexp.Regexp][]string{} // the steps, by kill point
	c.wantUndisturbed(c.measure("none", func() {
		for c.runUntilKilled(killed) {
			if code := c.exitCode(c.reconcile("cluster"), func(string) {}); code != exitLocked {
				c.Fatalf("after a kill: exit code %d, want %d", code, exitLocked)
			}
			c.run(muster, "reconcile", "unlock", "--force")
		}
	}), c.controlPlaneNodes, len(c.workerImages))
	kills := 0
	for _, point := range killPoints {
		if kills += len(killed[point]); len(killed[point]) == 0 {
			c.Errorf("the run was never killed at %q", point)
		}
	}
	c.figure("kills", "%d", kills)
	c.wantMigrated()
}

// runUntilKilled starts or continues the run, and kills it at the first point that is not yet in killed. It returns false if the run is done.
func (c *cluster) runUntilKilled(killed map[*regexp.Regexp][]string) (wasKilled bool) {
	cmd, step := c.reconcile("cluster", "--plan", "plan.yaml", "--wait"), ""
	code := c.exitCode(cmd, func(line string) {
		if match := stepLine.FindStringSubmatch(line); match != nil {
			step = match[1]
		}
		c.approveAll(line)
		for _, point := range killPoints {
			if !wasKilled && point.MatchString(line) && !slices.Contains(killed[point], step) {
				c.must(cmd.Process.Kill())
				c.logf("killed in step %s at: %s", step, strings.TrimSpace(line))
				killed[point], wasKilled = append(killed[point], step), true
			}
		}
	})
	if !wasKilled && code != 0 {
		c.Fatalf("muster reconcile cluster: exit code %d", code)
	}
	return wasKilled
}
