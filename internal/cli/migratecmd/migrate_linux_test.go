package migratecmd

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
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

func TestApproveAsksAboutAMissingBackupAlsoIfItsOutputIsRedirected(t *testing.T) {
	t.Setenv("TERM", "xterm")
	for _, redirected := range []bool{false, true} {
		r := newStoredRun(t, plan.Planned{ID: plan.StepRollControlPlane, NeedsApproval: true})
		term, tty := ptytest.Attach(t)
		s := console.Streams{In: tty, Out: tty, Err: tty}
		if redirected {
			s.Out = io.Discard
		}
		cmd := NewApprove(s)
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs([]string{"atlas.k8s.local", "--state", r.state, "--step", "1"})
		ended := make(chan error, 1)
		go func() { ended <- cmd.ExecuteContext(t.Context()) }()
		term.Answer(`^Replace the control plane without a backup`, "no")
		if err := <-ended; err == nil {
			t.Errorf("redirected: %t; the step was approved after the answer no", redirected)
		}
	}
}
