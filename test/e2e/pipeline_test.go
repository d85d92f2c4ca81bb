//go:build linux

package e2e

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// runMigrate runs muster migrate --yes until it exits.
func (c *cluster) runMigrate(flags ...string) (code int, output string) {
	code = c.exitCode(c.migrateCommand(flags...), func(line string) { output += line + "\n" })
	return code, output
}

func (c *cluster) migrateCommand(flags ...string) *exec.Cmd {
	return c.command(muster, slices.Concat([]string{"migrate", "--yes", "--kops", c.newKops(), "--kops-before", c.oldKops()}, checkFlags(), c.soakFlags(), flags)...)
}

var (
	blockersSection = regexp.MustCompile(`(?m)^BLOCKERS\n(?: .*\n)+`)
	// fixCommand matches a line of a fix's command, which is indented further than the text of a blocker.
	fixCommand = regexp.MustCompile(`(?m)^ {11,}\S.*$`)
)

// refusedWithFixes checks that muster migrate refuses, names some things, and changes nothing. It returns the fixes as a script.
func (c *cluster) refusedWithFixes(named ...string) string {
	before := len(c.aws.OperatorWrites())
	code, output := c.runMigrate()
	blockers := blockersSection.FindString(output)
	commands := fixCommand.FindAllString(blockers, -1)
	if code != exitRefused || len(commands) == 0 {
		c.Fatalf("muster migrate: exit code %d, with %d commands; want a refusal with fixes", code, len(commands))
	}
	for _, thing := range named {
		if !strings.Contains(blockers, thing) {
			c.Errorf("no blocker names %s", thing)
		}
	}
	if writes := c.aws.OperatorWrites()[before:]; len(writes) > 0 {
		c.Errorf("the refusal changed something: %v", writes)
	}
	return strings.Join(commands, "\n")
}
