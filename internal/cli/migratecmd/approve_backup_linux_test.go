package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestOnlyAnAnswerInATerminalLetsTheRunDoWithoutABackup(t *testing.T) {
	t.Setenv("TERM", "xterm")
	r := newStoredRun(t, plan.Planned{ID: plan.StepRollControlPlane, NeedsApproval: true})

	approve := func(s console.Streams, flags ...string) error {
		cmd := NewApprove(s)
		cmd.SetArgs(append([]string{"atlas.k8s.local", "--state", r.state, "--step", "1"}, flags...))
		return cmd.ExecuteContext(t.Context())
	}
	wantAllowed := func(when string, want bool) {
		t.Helper()
		record, err := runstate.Read(t.Context(), r.store, "atlas.k8s.local", runstate.RunID(r.file))
		r.must(err)
		status, err := record.Status(lock.State{})
		r.must(err)

		if got := status.AllowsWithoutBackup(r.file.Steps[0]); got != want {
			t.Errorf("%s, the run may do without a backup: %t; want %t", when, got, want)
		}
	}

	var output strings.Builder
	script := console.Streams{In: strings.NewReader(""), Out: &output, Err: &output}
	r.must(approve(script))
	if !strings.Contains(output.String(), "MU712") {
		t.Errorf("a script is not warned:\n%s", &output)
	}
	wantAllowed("after a script's approval", false)
	r.must(approve(script, "--withdraw"))

	term, tty := ptytest.Attach(t)
	ended := make(chan error, 1)
	go func() { ended <- approve(console.Streams{In: tty, Out: tty, Err: tty}) }()
	term.Answer(`^Replace the control plane without a backup`, "yes")
	r.must(<-ended)
	wantAllowed("after the answer yes", true)

	r.must(approve(script, "--withdraw"))
	wantAllowed("after the approval is withdrawn", false)
}
