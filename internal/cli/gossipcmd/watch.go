package gossipcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip"
)

type watchOptions struct {
	gossipFlags
	duration time.Duration
}

func newGossipWatch(s console.Streams) *cobra.Command {
	var o watchOptions
	cmd := &cobra.Command{
		Use:   "watch HOST[:PORT]... --cluster NAME",
		Short: "Print each change in a cluster's gossip",
		Long: `Watch prints the current records, and then each change: the time, the name, the
old and new value, the version, and the peer that wrote or first reported it.
Gossip records are not signed, so treat that peer's name only as a hint. It also
prints when peers join or leave, and when it loses its own connection.

In weave, the command can miss a change, so pass several addresses. It
reconnects once a minute, and then shows the current values.

Stop it with Ctrl-C (exit 130), or set a duration with --for (exit 0).

` + console.ExitCodes,
		Example: `  muster gossip watch 172.20.0.4 172.20.0.5 --cluster atlas.k8s.local
  muster gossip watch 172.20.0.4 -f cluster.yaml --for 10m -o json`,
		RunE: func(cmd *cobra.Command, args []string) error { return runWatch(cmd.Context(), s, o, args) },
	}
	o.addTo(cmd)
	cmd.Flags().DurationVar(&o.duration, "for", 0, "how long to watch (default: until interrupted)")
	return cmd
}

func runWatch(ctx context.Context, s console.Streams, o watchOptions, args []string) error {
	sc, err := o.newPersistentSession(ctx, s, args)
	if err != nil {
		return err
	}
	if o.duration < 0 {
		return console.Usagef("--for %v; want more than 0", o.duration)
	}
	// A one-time read reports errors, whereas the watch would retry forever.
	_, silent, err := gossip.Observe(ctx, sc.sides, sc.timeout)
	if err != nil {
		return err
	}
	printUnreachablePeers(s, silent)
	printDeprecation(s, o.gossipFlags)
	return streamEvents(ctx, s, o.duration, sc.json, func(ctx context.Context, emit func(gossip.Event)) error {
		return gossip.Watch(ctx, sc.sides, sc.timeout, emit)
	})
}

// streamEvents runs f and prints its events, for a duration, or without end if that is
// zero. It ends early when the reader of the output goes away.
func streamEvents(ctx context.Context, s console.Streams, d time.Duration, asJSON bool, f func(context.Context, func(gossip.Event)) error) error {
	limited, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	if d > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeoutCause(limited, d, errDurationElapsed)
		defer cancel()
	}
	s = s.Streaming()
	enc := json.NewEncoder(s.Out)
	err := f(limited, func(e gossip.Event) {
		var err error
		if asJSON {
			err = enc.Encode(e)
		} else {
			_, err = fmt.Fprintln(s.Out, e)
		}
		if err != nil {
			stop(fmt.Errorf("print an event: %w", err))
		}
	})
	if err != nil {
		return err
	}
	if cause := context.Cause(limited); !errors.Is(cause, errDurationElapsed) {
		return cause
	}
	return nil
}

// errDurationElapsed is the cause with which a limited duration ends.
var errDurationElapsed = errors.New("--for has elapsed")
