package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
)

// A clock ties simulated time to real time. Simulated time is that of a [synctest] bubble: it advances only while every goroutine in
// the bubble sleeps or waits for another, so it stands still while Muster reads an answer from the terminal.
type clock struct {
	// These channels are made outside the bubble, so simulated time stands still while a goroutine waits for them.
	ticks      <-chan time.Time // nil if the speed has no limit
	interrupts chan struct{}

	interrupt atomic.Pointer[context.CancelFunc] // of the command that is running
}

// start is the simulated time at which the demo begins.
var start = time.Date(2027, time.January, 4, 9, 0, 0, 0, time.UTC)

// simulate runs play in simulated time, and calls exit with its exit code. exit must end the process.
func simulate(speed int, exit func(code int), play func(*testing.T, *clock) error) {
	c := &clock{interrupts: make(chan struct{})}
	if speed > 0 {
		c.ticks = time.Tick(time.Second / time.Duration(speed))
	}
	go c.forwardInterrupts(exit)
	// Only a test can create a bubble.
	testing.Main(func(_, _ string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "demo", F: func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(start))
			go c.pace(t.Context())
			switch err := play(t, c); {
			case errors.Is(err, context.Canceled):
				exit(cli.ExitInterrupted)
			case err != nil:
				fmt.Fprintln(os.Stderr, "demo:", err)
				exit(cli.ExitFailed)
			}
			exit(cli.ExitOK)
		})
	}}}, nil, nil)
}

// pace lets one simulated second pass for each tick, until ctx ends.
func (c *clock) pace(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(time.Second) {
		if c.ticks != nil {
			<-c.ticks
		}
		select {
		case <-c.interrupts:
			if cancel := c.interrupt.Load(); cancel != nil {
				(*cancel)()
			}
		default:
		}
	}
}

// forwardInterrupts passes signals into the bubble. If its time stands still, a question is open, and the demo ends.
func (c *clock) forwardInterrupts(exit func(code int)) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	for range signals {
		select {
		case c.interrupts <- struct{}{}:
		case <-time.After(time.Second):
			if console.IsTerminal(os.Stderr) {
				fmt.Fprint(os.Stderr, keyboard.StopMarkingPastes)
			}
			fmt.Fprintln(os.Stderr)
			exit(cli.ExitInterrupted)
		}
	}
}

// interruptible returns a context that ends with the next Ctrl-C.
func (c *clock) interruptible(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	c.interrupt.Store(&cancel)
	return ctx, cancel
}

// sleep waits for simulated time to pass, or for ctx to end.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
