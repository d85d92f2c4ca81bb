package takeover

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/timing"
)

// The commands.
const (
	VerbTakeover = "takeover"
	VerbRelease  = "release"
)

const usage = `%[1]s takeover [--yes] [--timeout DURATION] [--wait DURATION]
    Replace kOps's protokube with %[1]s on this node, after checking that
    the entries in the hosts file would stay the same.
%[1]s release [--yes]
    Restore protokube.

Without --yes, both commands only show what would change. Both keep the hosts
file's entries, and their effect survives reboots. Put your own flags, such as
--networks, in MUSTER_ARGS in /etc/default/muster-protokube.

  --timeout DURATION   how long to wait for each check, before and after the
                       change (default 1m)
  --wait DURATION      how long to wait for protokube.service to start, as on a
                       node's first boot

exit codes: 0 done, 1 failed, 2 usage or bad input, 4 refused as unsafe
If muster-peer does not become healthy, takeover restores protokube.
`

// Reader returns the records of the node's own protokube.
type Reader = func(context.Context, protokube.Config) ([]legacy.Entry, error)

// Main runs takeover or release, which replace protokube with muster-peer or restore it, and returns the exit code.
func Main(name string, read Reader, clouds protokube.Clouds, args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	defer stop()
	err := runTakeoverOrRelease(ctx, read, clouds, args, stdout)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(stdout, usage, name)
		return 0
	}
	if err == nil {
		return 0
	}
	fmt.Fprintf(stderr, "%s: %s\n", name, humanize.JoinedErrors(err))
	return exitCode(err)
}

func exitCode(err error) int {
	switch {
	case errors.As(err, new(usageError)):
		return 2
	case errors.As(err, new(unsafeError)):
		return 4
	case errors.As(err, new(previewError)):
		return protokube.ExitCode(err)
	}
	return 1
}

func runTakeoverOrRelease(ctx context.Context, read Reader, clouds protokube.Clouds, args []string, stdout io.Writer) error {
	verb := args[0]
	flags := flag.NewFlagSet(verb, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	yes := flags.Bool("yes", false, "")
	timeout := flags.Duration("timeout", time.Minute, "")
	wait := new(time.Duration)
	if verb == VerbTakeover {
		flags.DurationVar(wait, "wait", 0, "")
	}
	if err := flags.Parse(args[1:]); errors.Is(err, flag.ErrHelp) {
		return err
	} else if err != nil {
		return usageError{fmt.Errorf("%s: %w", verb, err)}
	}
	if flags.NArg() > 0 {
		return usageError{fmt.Errorf("%s: unexpected argument %q", verb, flags.Arg(0))}
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	p := Installer{Systemd: Systemctl{}, Clouds: clouds, Read: read, Binary: binary, Root: "/", Timeout: *timeout, Out: stdout}
	if verb == VerbRelease {
		return p.Release(ctx, *yes)
	}
	if err := (Systemctl{}).check(ctx); err != nil {
		return err
	}
	p.awaitUnit(ctx, *wait)
	return p.TakeOver(ctx, *yes)
}

// awaitUnit waits until protokube's unit runs, or the time is up. TakeOver then reports any problem.
func (p Installer) awaitUnit(ctx context.Context, wait time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		if unit, err := p.Systemd.Unit(ctx); err == nil && unit.Active && unit.MainPID != 0 {
			return
		}
		if timing.Sleep(ctx, time.Second) != nil {
			return
		}
	}
}
