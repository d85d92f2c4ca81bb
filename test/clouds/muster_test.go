//go:build linux && kops

package clouds

import (
	"bufio"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/test/clouds/mock"
)

// runFlags make a run act, and not wait for what fake nodes do at once.
var runFlags = []string{"--yes", "--kops=" + kops136, "--min-ready=1s", "--post-drain-delay=0s", "--probe-interval=200ms"}

// shortSoak is the flag that shortens the soak, which takes at least five minutes by default. It is a flag of the commands that plan.
const shortSoak = "--soak=2s"

// commandTimeout bounds one command of muster.
const commandTimeout = 20 * time.Minute

// runUntil runs muster, and kills it at the first line that killAt accepts.
func (c *testCluster) runUntil(killAt func(line string) bool, args ...string) (code int, output string) {
	c.Helper()
	cmd := c.command("muster", args...)
	pipe, err := cmd.StdoutPipe()
	c.must(err)
	cmd.Stderr = cmd.Stdout
	c.must(cmd.Start())
	defer time.AfterFunc(commandTimeout, func() { _ = cmd.Process.Kill() }).Stop()
	c.Logf("$ muster %s", strings.Join(args, " "))
	var all strings.Builder
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		line := lines.Text() + "\n"
		all.WriteString(line)
		_, _ = c.Output().Write([]byte(line))
		if killAt(line) {
			_ = cmd.Process.Kill() // it may have ended
		}
	}
	_ = cmd.Wait() // the exit code says it all
	return cmd.ProcessState.ExitCode(), all.String()
}

func never(string) bool { return false }

// muster runs a command, and checks its exit code.
func (c *testCluster) muster(want int, args ...string) string {
	c.Helper()
	code, output := c.runUntil(never, args...)
	if code != want {
		c.Fatalf("muster %s exits %d, want %d", args[0], code, want)
	}
	return oneLine(output)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func (c *testCluster) wantText(output string, texts ...string) {
	c.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			c.Errorf("the output lacks %q", text)
		}
	}
}

// The exit codes of muster migrate.
const (
	done, failed, invalid, waits, blocked = 0, 1, 2, 3, 4
)

// migrate, dryRun and rollback return the arguments of these commands.
func (c *testCluster) migrate(more ...string) []string {
	return c.act("migrate", slices.Concat(c.flags, []string{shortSoak}, more))
}
func (c *testCluster) dryRun() []string {
	return slices.Concat([]string{"migrate", "--dry-run", "--kops=" + kops136, "--kops-before=" + c.oldKops}, c.flags)
}
func (c *testCluster) rollback() []string { return c.act("rollback", nil) }

// act returns the arguments of a command that changes the cluster, once the cluster's machines are old enough.
//
// Where a cloud hides user data, Muster takes a machine that is 15 s older than its node configuration to be of the same update. A real
// one needs longer than that to join.
func (c *testCluster) act(command string, more []string) []string {
	running, _ := c.account.Machines()
	time.Sleep(time.Until(running[len(running)-1].Created.Add(16 * time.Second)))
	if c.cloud != cluster.DigitalOcean { // whose rate limit leaves no room for it
		more = append(more, "--interval=2s")
	}
	return slices.Concat([]string{command, "--kops-before=" + c.oldKops}, runFlags, more)
}

// interrupt runs a command until it prints each of the patterns, in their order, and kills it there.
func (c *testCluster) interrupt(args []string, patterns ...string) {
	c.Helper()
	for _, pattern := range patterns {
		at := regexp.MustCompile(pattern)
		if code, output := c.runApproving(at.MatchString, args); !at.MatchString(output) {
			c.Fatalf("muster %s exits %d before it has printed %q", args[0], code, pattern)
		}
		c.muster(done, "reconcile", "unlock", "--force")
	}
}

// complete runs a command to its end.
func (c *testCluster) complete(args []string) (output string) {
	c.Helper()
	code, output := c.runApproving(never, args)
	if code != done {
		c.Fatalf("muster %s exits %d", args[0], code)
	}
	return oneLine(output)
}

// runApproving is runUntil for an operator who approves each step.
func (c *testCluster) runApproving(killAt func(string) bool, args []string) (code int, output string) {
	c.Helper()
	for {
		if code, output = c.runUntil(killAt, args...); code != waits || !strings.Contains(output, atApproval) || killAt(output) {
			return code, output
		}
		c.muster(done, "approve")
	}
}

// wantSettled checks that a release of kOps has nothing to update or replace, but for what it lists even in a cluster that it has just
// created: kOps does not look for DigitalOcean's load balancer in a preview (v1.36.2:upup/pkg/fi/cloudup/dotasks/loadbalancer.go:73), does not
// read back some fields on Scaleway (the methods Find of scalewaytasks), and kOps 1.35 takes every server on Hetzner for outdated.
func (c *testCluster) wantSettled(binary string) {
	c.Helper()
	marksAll := c.cloud == cluster.Hetzner && binary == kops135
	for _, task := range c.pendingTasks(binary) {
		if excused := marksAll || c.cloud == cluster.DigitalOcean || c.cloud == cluster.Scaleway; !excused || !slices.Contains(c.pendingWhenNew, task) {
			c.Errorf("%s would update%s", binary, task)
		}
	}
	if !marksAll {
		c.wantText(c.kops(binary, "rolling-update", "cluster"), "No rolling-update required")
	}
}

// pendingTasks returns what kops update cluster would create, modify or delete.
func (c *testCluster) pendingTasks(binary string) []string {
	c.Helper()
	preview := c.kops(binary, "update", "cluster")
	tasks := regexp.MustCompile(`(?m)^  \w+[/ ]\S+`).FindAllString(preview, -1)
	if len(tasks) == 0 {
		c.wantText(preview, "No changes need to be applied")
	}
	return tasks
}

// wantReplaced checks how many machines were deleted since the cluster was created.
func (c *testCluster) wantReplaced(want int) {
	c.Helper()
	if _, deleted := c.account.Machines(); len(deleted) != want {
		c.Errorf("%d machines were replaced, want %d: %s", len(deleted), want, lists.Join(deleted, func(m mock.Machine) string { return m.Node }))
	}
}
