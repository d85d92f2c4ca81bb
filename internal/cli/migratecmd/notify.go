package migratecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/gate"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/live"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

const notifyFlag = "notify"

// notifyTimeout bounds the operator's command, and the reading of the status before it. It is short, since the last screen of a run waits.
const notifyTimeout = 15 * time.Second

func (x *settings) addNotifyFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&x.notify, notifyFlag, "", "`COMMAND` to run without a shell when the run stops, waits for you or ends; it reads the JSON of muster status from standard input")
}

// checkNotify refuses a --notify of the command line that cannot be run. One that is remembered must not keep a run from going on.
func (m *flagMemory) checkNotify() error {
	if m.notify == "" {
		return nil
	}
	if _, err := gate.ParseCommand(m.notify, ""); err != nil {
		return console.Usagef("--%s: %w", notifyFlag, err)
	}

	return nil
}

// A notifier runs the command of --notify for one call of [reconcileOptions.runLive].
type notifier struct {
	o *reconcileOptions
	// flags are a copy, since reading the status changes them.
	flags runFlags
	run   string
	// waits has a value if the run has begun to wait since the status was last read.
	waits chan struct{}
}

func (o *reconcileOptions) newNotifier(cfg reconcile.Config) *notifier {
	n := &notifier{o: o, flags: o.runFlags, run: runstate.RunID(cfg.Plan), waits: make(chan struct{}, 1)}
	n.flags.short = true // as in muster status

	return n
}

// A notifyingView is a view that also tells a notifier when the run waits for the operator.
type notifyingView struct {
	*live.View
	notifier *notifier
}

func (v notifyingView) Waiting(what, how string) {
	v.View.Waiting(what, how)

	select {
	case v.notifier.waits <- struct{}{}:
	default:
	}
}

// notifyOfWaits notifies of each wait until ctx ends. A command that has begun by then still gets its time.
func (n *notifier) notifyOfWaits(ctx context.Context, warn func(string)) {
	for {
		select {
		case <-n.waits:
			n.notify(ctx, journal.RunState{}, warn)
		case <-ctx.Done():
			return
		}
	}
}

// notifyOfEnd notifies of how a process has left its run, also after an interrupt. It is silent if the run was refused, or had nothing to do.
func (n *notifier) notifyOfEnd(ctx context.Context, result reconcile.Result, err error, warn func(string)) {
	_, isUnfinished := errors.AsType[*reconcile.UnfinishedError](err)
	if result.Ended == runstate.EndedNothing || result.Ended == "" && !isUnfinished {
		return
	}

	known := journal.RunState{State: journal.StateStopped, Since: time.Now().UTC().Truncate(time.Second), Reason: result.Why}
	if err != nil {
		known.Reason = redact.Text(humanize.Line(err.Error()))
	}
	if state, ok := statesAtEnd[result.Ended]; ok {
		known.State = state
	}

	n.notify(ctx, known, warn)
}

// statesAtEnd has the state of a run by how its process has ended, unless it has stopped.
var statesAtEnd = map[string]journal.State{
	runstate.EndedDone: journal.StateDone, runstate.EndedRolledBack: journal.StateRolledBack, runstate.EndedAborted: journal.StateAborted,
	runstate.EndedWaiting: journal.StateAwaitingApproval, runstate.EndedPaused: journal.StatePaused, runstate.EndedInterrupted: journal.StateInterrupted,
}

// notify runs the command with the status. If the state store cannot be read, as after the end of a login, the status has only what is known.
func (n *notifier) notify(ctx context.Context, known journal.RunState, warn func(string)) {
	if n.o.flags.notify == "" {
		return
	}
	ctx = context.WithoutCancel(ctx)

	var status any
	view, err := n.readStatus(ctx)
	switch {
	case err == nil && view.at.record.RepeatsWait():
		return
	case err == nil:
		status = view.toJSON()
	default:
		known.State = cmp.Or(known.State, journal.StateAwaitingManual)
		status = struct {
			Cluster string `json:"cluster"`
			Run     string `json:"run"`
			journal.RunState
		}{n.flags.Name, n.run, known}
	}

	if err := n.send(ctx, status); err != nil && !n.o.hasWarnedOfNotify {
		n.o.hasWarnedOfNotify = true
		warn(fmt.Sprintf("--%s has failed, which does not affect the run: %s", notifyFlag, err))
	}
}

func (n *notifier) readStatus(ctx context.Context) (statusView, error) {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()

	silent := console.Streams{Out: io.Discard, Err: io.Discard}
	at, err := n.flags.readRunState(ctx, silent)
	if err != nil {
		return statusView{}, err
	}

	return n.flags.viewStatus(ctx, silent, at)
}

func (n *notifier) send(ctx context.Context, status any) error {
	command, err := gate.ParseCommand(n.o.flags.notify, n.o.flags.named(notifyFlag).dir)
	if err != nil {
		return err
	}

	var input bytes.Buffer
	if err := console.WriteJSON(&input, status); err != nil {
		return err
	}

	return command.Send(ctx, notifyTimeout, &input)
}
