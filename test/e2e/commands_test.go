//go:build linux

package e2e

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

var (
	kops135 = scratch("kops-1.35")
	kops136 = scratch("kops-1.36")
	kops137 = scratch("kops-1.37")
	muster  = bin("muster")
	kubectl = bin("e2e", "_clients", "bin", "kubectl")
	awsCLI  = bin("e2e", "_clients", "bin", "aws")
)

// commandTimeout allows for a whole migration in a cluster [withAllDelays].
const commandTimeout = 2 * time.Hour

// command returns a command that the operator types.
func (c *cluster) command(binary string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(c.Context(), commandTimeout)
	c.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Dir = scratch()
	return cmd
}

// output runs a command that has to succeed, and returns its standard output.
func (c *cluster) output(binary string, args ...string) string {
	c.Helper()
	out, err := c.command(binary, args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		c.Fatalf("%s %s: %v\n%s%s", binary, strings.Join(args, " "), err, out, failed.Stderr)
	}
	c.must(err)
	return string(out)
}

// run runs a command that has to succeed, and logs its output.
func (c *cluster) run(binary string, args ...string) {
	c.Helper()
	c.follow(c.command(binary, args...), func(string) {})
}

// follow is run, and passes each line of the output to react.
func (c *cluster) follow(cmd *exec.Cmd, react func(line string)) {
	c.Helper()
	if code := c.exitCode(cmd, react); code != 0 {
		c.Fatalf("%s: exit code %d", strings.Join(cmd.Args, " "), code)
	}
}

// exitCode is follow for a command that may fail.
func (c *cluster) exitCode(cmd *exec.Cmd, react func(line string)) int {
	c.Helper()
	for line := range c.start(filepath.Base(cmd.Path), cmd) {
		react(line)
	}
	return cmd.ProcessState.ExitCode()
}

// maxUnreadLines is how far a command's output may be ahead of the test before the command blocks.
const maxUnreadLines = 10000

// start starts a command, and logs its output under a name. The channel has the same lines, and is closed after the command has ended.
func (c *cluster) start(name string, cmd *exec.Cmd) <-chan string {
	c.Helper()
	c.logf("$ %s %s", filepath.Base(cmd.Path), strings.Join(cmd.Args[1:], " "))
	r, w, err := os.Pipe()
	c.must(err)
	cmd.Stdout, cmd.Stderr = w, w
	c.must(errors.Join(cmd.Start(), w.Close()))
	output := make(chan string, maxUnreadLines)
	go func() { // until the command ends, at the latest with the sandbox
		defer close(output)
		defer r.Close()
		lines := bufio.NewScanner(r)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			if lines.Text() != "" && !progress.MatchString(lines.Text()) {
				c.logf("%s: %s", name, lines.Text())
			}
			output <- lines.Text()
		}
		if err := lines.Err(); err != nil {
			c.Errorf("read the output of %s: %v", name, err)
		}
		cmd.Wait()
	}()
	return output
}

// progress matches the lines of kops and OpenTofu that are not worth logging.
var progress = regexp.MustCompile(`^I\d{4} .* (executor|keypair|featureflag|task)\.go:|: Refreshing state\.\.\.`)
