package console

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestInATerminalAWaitStaysBelowMessagesAndLeavesNothing(t *testing.T) {
	t.Setenv("TERM", "xterm")
	screen, tty := ptytest.Attach(t)
	s := Streams{Err: Messages(tty)}

	wait := s.BeginWait("Reading the cluster")
	screen.Expect(`Reading the cluster \.\.\. \d+ s`)
	fmt.Fprintln(s.Err, "A message.")
	wait.Show("Auditing\x1b[2J" + strings.Repeat(" and auditing", 20))
	screen.Expect(`Auditing\S+2J and auditing.* \.\.\. \d+ s`)
	if lines := screen.Lines(); len(lines) != 2 || lines[0] != "A message." {
		t.Errorf("the screen has %q, want the message and one row of the wait", lines)
	}

	fmt.Fprint(s.Err, "A question? ")
	wait.Show("Planning")
	fmt.Fprintln(s.Err, "An answer.")
	wait.End()
	fmt.Fprintln(s.Err, "Done.")

	screen.Expect(`Done\.`)
	if got, want := screen.String(), "A message.\nA question? An answer.\nDone."; strings.TrimSpace(got) != want {
		t.Errorf("the screen has %q, want %q", got, want)
	}
}
