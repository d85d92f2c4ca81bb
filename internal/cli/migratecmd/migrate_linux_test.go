package migratecmd

import (
	"bufio"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestTheFactsOfAQuestionReachTheTerminalIfTheOutputGoesElsewhere(t *testing.T) {
	t.Setenv("TERM", "xterm")
	user, tty := ptytest.Open(t, 80)
	var log strings.Builder
	m := migration{s: console.Streams{In: tty, Out: &log, Err: tty}}
	const fact = "no rollback afterwards"
	fmt.Fprintln(besideQuestion(m.s), fact)
	fmt.Fprintln(tty, "Delete old launch template versions?")
	if first, err := bufio.NewReader(user).ReadString('\n'); err != nil || !strings.HasPrefix(first, fact) || !strings.HasPrefix(log.String(), fact) {
		t.Errorf("the terminal begins with %q, and the log with %q: %v", first, &log, err)
	}
}
