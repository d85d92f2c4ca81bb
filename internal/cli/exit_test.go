package cli

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestEachKindOfErrorHasItsExitCode(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want int
	}{
		{errors.New("a plain one"), ExitFailed},
		{console.Usagef("--to %q", "x"), ExitUsage},
		{console.CommandLinef(Commands(), "unknown command"), ExitUsage},
		{console.Usagef("write the plan: %w", syscall.ENOSPC), ExitFailed},
		{&kube.ConfigError{}, ExitUsage},
		{&store.Error{}, ExitUsage},
		{console.Refusef("not safe"), ExitRefused},
		{console.Refusal{Err: console.Usagef("a refusal that wraps a fault")}, ExitRefused},
		{console.ErrFound, ExitFindings},
		{&reconcile.RefusedError{Why: "the cluster changed"}, ExitRefused},
		{&lock.HeldError{}, ExitLocked},
		{lock.ErrLost, ExitFailed},
		{runstate.ErrNoRun, ExitFailed},
	} {
		if got := exitCode(fmt.Errorf("run: %w", tt.err)); got != tt.want {
			t.Errorf("%v: exit %d; want %d", tt.err, got, tt.want)
		}
	}
}
