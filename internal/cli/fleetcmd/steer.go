package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/fleet"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

func requestNow(why string) reconcile.Request {
	return reconcile.Request{By: lock.Self(), At: time.Now().UTC().Truncate(time.Second), Why: why}
}

// steerCommand returns a command that steers the fleet of a wave file. Its arguments, if it is given any, are clusters.
func steerCommand(s console.Streams, use, short string, steer func(context.Context, fleet.Fleet, []string) (string, error)) *cobra.Command {
	var file waveFile
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  console.NoArgs,
		RunE: func(cmd *cobra.Command, names []string) error {
			f, err := file.open(cmd.Context(), s, names...)
			if err != nil {
				return err
			}
			said, err := steer(cmd.Context(), f, names)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(s.Out, said)
			return err
		},
	}
	file.addTo(cmd)
	return cmd
}

const goesOn = "a muster fleet reconcile that waits goes on by itself; else start it again"

func newPause(s console.Streams) *cobra.Command {
	var why string
	cmd := steerCommand(s, "pause --plan FILE", "Let no cluster begin, and those under way stop before their next action",
		func(ctx context.Context, f fleet.Fleet, _ []string) (string, error) {
			return "paused: clusters hear of it within seconds, and finish the action under way", f.Pause(ctx, requestNow(why))
		})
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journals")
	return cmd
}

func newResume(s console.Streams) *cobra.Command {
	return steerCommand(s, "resume --plan FILE", "Take the pause of a fleet back",
		func(ctx context.Context, f fleet.Fleet, _ []string) (string, error) {
			return "resumed; " + goesOn, f.Resume(ctx)
		})
}

func newRelease(s console.Streams) *cobra.Command {
	var why string
	var waves []int
	cmd := steerCommand(s, "release --plan FILE [NAME...]", "Release the holds that clusters are at, or all those of a wave",
		func(ctx context.Context, f fleet.Fleet, names []string) (string, error) {
			return goesOn, release(ctx, s, f, names, waves, requestNow(why))
		})
	cmd.Args = cobra.ArbitraryArgs
	cmd.Flags().IntSliceVar(&waves, "wave", nil, "release every hold of these `waves` ahead of time, also before steps that cannot be taken back")
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journals")
	return cmd
}

func release(ctx context.Context, s console.Streams, f fleet.Fleet, names []string, waves []int, w reconcile.Request) error {
	for _, n := range waves {
		if n < 1 || n > len(f.Waves) {
			return console.Usagef("--wave %d; the fleet has waves 1 to %d", n, len(f.Waves))
		}
	}
	at, err := f.Status(ctx)
	if err != nil {
		return err
	}
	var errs []error
	released, ahead := 0, len(waves) > 0
	for _, c := range at.Clusters {
		if len(names) > 0 && !slices.Contains(names, c.Name) || ahead && !slices.Contains(waves, c.Wave) {
			continue
		}
		steps, err := f.Release(ctx, c, ahead, w)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		for _, step := range steps {
			fmt.Fprintf(s.Out, "released %s before step %d, %s%s\n", console.Cell(c.Name), step.Number, step.Title, c.DowntimeNotice(step))
		}
		released += len(steps)
	}
	if released == 0 && len(errs) == 0 {
		return console.Usagef("no hold to release there; muster fleet status shows who waits, and --wave N releases ahead of time")
	}
	return errors.Join(errs...)
}
