//go:build linux

package e2e

import (
	"regexp"
	"slices"
	"strconv"
	"syscall"
)

var stepLine = regexp.MustCompile(`^step +(\d+)/\d+`)

// runUntil carries plan.yaml out, or goes on with it, and approves what it asks for. It pauses the run and ends the
// process once a number of steps are done.
func (c *cluster) runUntil(done int) {
	cmd := c.reconcile("cluster", "--plan", "plan.yaml")
	cmd.Args = slices.DeleteFunc(cmd.Args, func(arg string) bool { return arg == "--wait" })
	for paused := false; !paused; {
		attempt, waitsFor := c.command(cmd.Path, cmd.Args[1:]...), 0
		code := c.exitCode(attempt, func(line string) {
			if match := approvalLine.FindStringSubmatch(line); match != nil {
				waitsFor, _ = strconv.Atoi(match[1])
			}
			if match := stepLine.FindStringSubmatch(line); match != nil && match[1] == strconv.Itoa(done+1) {
				// The run reads requests before each action. Stopping it keeps it from getting there first.
				c.must(attempt.Process.Signal(syscall.SIGSTOP))
				c.run(muster, "reconcile", "pause")
				c.must(attempt.Process.Signal(syscall.SIGCONT))
				paused = true
			}
		})
		switch {
		case code == 0 && !paused, waitsFor == done+1 && !paused:
			return
		case code != exitYourTurn:
			c.Fatalf("muster reconcile cluster: exit code %d", code)
		case paused:
			c.run(muster, "reconcile", "resume")
		default:
			c.run(muster, "reconcile", "release")
		}
	}
}

var approvalLine = regexp.MustCompile(`before step (\d+)\b.*muster reconcile release`)

// exitYourTurn is the exit code of a run that is paused or waits for approval.
const exitYourTurn = 3
