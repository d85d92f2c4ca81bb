// Package awake keeps a Mac from sleeping while a run goes on. A machine that sleeps loses the cluster's lock, and can then clean
// nothing up.
package awake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
)

// Caffeinate is the path of macOS's caffeinate, or of a fake. The zero value does nothing.
type Caffeinate string

// For returns the program of an operating system, as [runtime.GOOS] names it. It does not search PATH, because Linux has another
// program of that name.
func For(goos string) Caffeinate {
	if goos == "darwin" {
		return "/usr/bin/caffeinate"
	}

	return ""
}

// exitTimeout is how long caffeinate gets to exit before it is killed.
const exitTimeout = 2 * time.Second

// During calls work, and keeps the machine awake until it has returned, which includes the cleanup after an interrupt. If that fails,
// another goroutine calls warn, and work goes on.
func (c Caffeinate) During(ctx context.Context, warn func(text string), work func()) {
	if c == "" {
		work()
		return
	}

	var running sync.WaitGroup
	defer running.Wait()
	working, done := context.WithCancel(context.WithoutCancel(ctx))
	defer done()

	running.Go(func() {
		if err := c.run(working); err != nil {
			warn(fmt.Sprintf("Muster cannot keep this machine awake: %v. Do not let it sleep until the run has ended.", err))
		}
	})
	work()
}

// run runs caffeinate until ctx ends. According to caffeinate(8), -i prevents idle sleep, and -w ends that with a process, so also if
// this one is killed.
func (c Caffeinate) run(ctx context.Context) error {
	var complaint bytes.Buffer
	cmd := exec.Command(string(c), "-i", "-w", strconv.Itoa(os.Getpid()))
	cmd.Stderr = &complaint

	err := subprocess.Run(ctx, cmd, exitTimeout) // in a process group that Ctrl-C does not reach
	hasStarted := cmd.Process != nil
	switch {
	case !hasStarted:
		return err
	case ctx.Err() != nil:
		return nil
	case complaint.Len() > 0:
		return fmt.Errorf("caffeinate has exited: %s", humanize.Line(complaint.String()))
	case err != nil:
		return fmt.Errorf("caffeinate has exited: %w", err)
	}

	return errors.New("caffeinate has exited")
}
