//go:build linux

package e2e

import (
	"regexp"
	"strconv"
	"syscall"
)

// exitYourTurn is the exit code of a run that is paused or waits for approval.
const exitYourTurn = 3

var (
	stepLine     = regexp.MustCompile(`^step +(\d+)/\d+`)
	approvalLine = regexp.MustCompile(`muster approve .*--step (\d+)`)
)

// runUntil starts or resumes plan.yaml, and approves what it asks for until a number of steps are done. Then no muster
// process is running.
func (c *cluster) runUntil(done int) {
	isNext := func(pattern *regexp.Regexp, line string) bool {
		match := pattern.FindStringSubmatch(line)
		return match != nil && match[1] == strconv.Itoa(done+1)
	}
	for {
		cmd := c.reconcile("cluster", "--plan", "plan.yaml")
		var paused, nextNeedsApproval bool
		code := c.exitCode(cmd, func(line string) {
			nextNeedsApproval = nextNeedsApproval || isNext(approvalLine, line)
			if isNext(stepLine, line) {
				// The run reads requests before each action. Stopping it keeps it from getting there first.
				c.must(cmd.Process.Signal(syscall.SIGSTOP))
				c.run(muster, "reconcile", "pause")
				c.must(cmd.Process.Signal(syscall.SIGCONT))
				paused = true
			}
		})
		switch {
		case code != 0 && code != exitYourTurn:
			c.Fatalf("muster reconcile cluster: exit code %d", code)
		case paused:
			c.run(muster, "reconcile", "resume")
			return
		case code == 0, nextNeedsApproval:
			return
		}
		c.run(muster, "approve")
	}
}
