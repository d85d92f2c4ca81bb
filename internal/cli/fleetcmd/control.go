package fleetcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// newOperatorRequest records who asks for a pause or an approval, when and why.
func newOperatorRequest(why string) runstate.Request {
	return runstate.Request{By: lock.Self(), At: time.Now().UTC().Truncate(time.Second), Why: why}
}

// newControlCommand returns a command that opens a wave file's fleet, runs steer on it, and prints steer's message.
func newControlCommand(s console.Streams, use, short string, steer func(context.Context, fleet.Fleet, []string) (string, error)) *cobra.Command {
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
			printed, err := steer(cmd.Context(), f, names)
			if err != nil {
				return err
			}
			_, err = fmt.Fprintln(s.Out, printed)
			return err
		},
	}
	file.addTo(cmd)
	return cmd
}

const continueHint = "if muster fleet reconcile is still running, it continues; otherwise run it again"

func newPause(s console.Streams) *cobra.Command {
	var why string
	cmd := newControlCommand(s, "pause --plan FILE", "Pause a fleet: clusters finish their current action, and no others start",
		func(ctx context.Context, f fleet.Fleet, _ []string) (string, error) {
			return "paused: clusters in progress finish their current action, and no others start", f.Pause(ctx, newOperatorRequest(why))
		})
	cmd.Flags().StringVar(&why, "why", "", "the `reason`, for the journals")
	return cmd
}

func newResume(s console.Streams) *cobra.Command {
	return newControlCommand(s, "resume --plan FILE", "End the pause of a fleet",
		func(ctx context.Context, f fleet.Fleet, _ []string) (string, error) {
			return "resumed; " + continueHint, f.Resume(ctx)
		})
}

func newApprove(s console.Streams) *cobra.Command {
	var o approveOptions
	cmd := newControlCommand(s, "approve --plan FILE [NAME...]", "Approve the steps that clusters are waiting for, or all steps of a wave",
		func(ctx context.Context, f fleet.Fleet, names []string) (string, error) {
			return o.run(ctx, s, f, names)
		})
	cmd.SuggestFor = []string{"release"}
	cmd.Args = cobra.ArbitraryArgs
	cmd.Flags().IntSliceVar(&o.waves, "wave", nil, "approve every step of these `waves` ahead of time, including irreversible steps")
	cmd.Flags().BoolVar(&o.withdraw, "withdraw", false, "withdraw the approvals of steps that have not started")
	cmd.Flags().StringVar(&o.why, "why", "", "the `reason`, for the journals")
	return cmd
}

type approveOptions struct {
	waves    []int
	withdraw bool
	why      string
}

// run approves, or withdraws approval of, steps of the selected clusters, printing each. It returns the closing line.
func (o *approveOptions) run(ctx context.Context, s console.Streams, f fleet.Fleet, names []string) (string, error) {
	for _, n := range o.waves {
		if n < 1 || n > len(f.Waves) {
			return "", console.Usagef("--wave %d; the fleet has waves 1 to %d", n, len(f.Waves))
		}
	}
	at, err := f.Status(ctx)
	if err != nil {
		return "", err
	}
	var errs []error
	changed := 0
	for _, c := range at.Clusters {
		if len(names) > 0 && !slices.Contains(names, c.Name) || len(o.waves) > 0 && !slices.Contains(o.waves, c.Wave) {
			continue
		}
		n, err := o.apply(ctx, s, f, c)
		changed, errs = changed+n, append(errs, err)
	}
	switch err := errors.Join(errs...); {
	case o.withdraw:
		return console.Count(changed, "approval", "approvals") + " withdrawn", err
	case changed == 0 && err == nil:
		return "", console.Usagef("no selected cluster waits for approval; see muster fleet status, or approve ahead of time with --wave N")
	default:
		return continueHint, err
	}
}

// apply approves steps of one cluster's migration, or withdraws the approvals, prints each, and returns how many.
func (o *approveOptions) apply(ctx context.Context, s console.Streams, f fleet.Fleet, c fleet.ClusterStatus) (int, error) {
	if o.withdraw {
		steps, err := f.Withdraw(ctx, c)
		if err != nil {
			return 0, err
		}
		for _, step := range steps {
			fmt.Fprintf(s.Out, "%s: withdrew the approval of step %d, %s\n", console.Cell(c.Name), step.Number, step.Title)
		}
		return len(steps), nil
	}
	steps, err := f.Approve(ctx, c, len(o.waves) > 0, newOperatorRequest(o.why), func(st store.Store, file plan.File, step plan.Planned) error {
		agreed, err := question.DespiteMissingBackup(ctx, s, st, file, step)
		if !agreed && err == nil {
			err = console.Findings{Err: fmt.Errorf("no step of %s was approved", console.Cell(c.Name))}
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	for _, step := range steps {
		fmt.Fprintf(s.Out, "%s: approved step %d, %s%s\n", console.Cell(c.Name), step.Number, step.Title, c.DowntimeNotice(step))
	}
	return len(steps), nil
}
