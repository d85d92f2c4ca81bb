package subprocess

import (
	"context"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// closeOnWrite closes a channel at the first write.
type closeOnWrite func()

func (f closeOnWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

func TestACommandThatIgnoresInterruptsIsKilledWithoutGrace(t *testing.T) {
	const grace = time.Hour
	for name, run := range map[string]func(context.Context, *exec.Cmd, closeOnWrite) error{
		"Run": func(ctx context.Context, cmd *exec.Cmd, out closeOnWrite) error {
			cmd.Stdout = out
			return Run(ctx, cmd, grace)
		},
		"RunGracefully": func(ctx context.Context, cmd *exec.Cmd, out closeOnWrite) error {
			return RunGracefully(ctx, cmd, out, grace)
		},
	} {
		kill := make(chan struct{})
		ctx, interrupt := context.WithCancel(WithKill(t.Context(), kill))
		err := run(ctx, exec.Command("sh", "-c", "trap '' INT; echo started; sleep 60"), sync.OnceFunc(func() {
			interrupt()
			close(kill)
		}))
		if err == nil || !strings.Contains(err.Error(), "killed") {
			t.Errorf("%s: %v; want it killed", name, err)
		}
	}
}
