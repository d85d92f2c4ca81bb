package main

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// begin starts the demo in a terminal, and goes on until Muster asks for the cluster's name.
func begin(t *testing.T) *ptytest.Session {
	t.Helper()
	user := ptytest.Start(t, demo(t, "healthy"))
	for range 3 {
		user.Answer(`^Press Enter`, "")
	}
	user.Expect(`^Type the cluster's name`)
	return user
}

// visible returns the rows that have not scrolled away.
func visible(user *ptytest.Session) string {
	lines := user.Lines()
	return strings.Join(lines[max(len(lines)-ptytest.Rows, 0):], "\n")
}

const anApproval = `\[yes/rollback/later\]$`

func TestTheDemoInATerminal(t *testing.T) {
	t.Parallel()
	user := begin(t)
	user.Type(clusterName + "\n")
	user.Answer(anApproval, "yes")
	user.Answer(anApproval, "yes")
	user.WantExit(0)
}

func TestTheDemoRollsBack(t *testing.T) {
	t.Parallel()
	user := begin(t)
	user.Type(clusterName + "\n")
	user.Answer(anApproval, "rollback")
	user.Answer(`^Roll back\?`, "yes")
	user.Answer(`^Which command`, "quit")
	user.WantExit(0)
}
