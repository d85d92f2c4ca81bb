package reconcile

import (
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// windowState is what a process remembers in order to keep to [Config.Until].
type windowState struct {
	// admitted is the number of the last step that has fitted when this process came to it.
	admitted int
	// hasPausedRoll is true from the pause of a roll until the next replacement has finished. isSuspended is true for the rest of that
	// time if the pause has left the cluster in an urgent state.
	hasPausedRoll, isSuspended bool
}

func (d *driver) schedule() runstate.Schedule { return d.pos.Schedule(d.record(), time.Now()) }

// reportTimeLeft tells a [Timekeeper] the estimate.
func (d *driver) reportTimeLeft() {
	to, ok := d.timekeeper.progress.(Timekeeper)
	if !ok {
		return
	}

	if s := d.schedule(); len(s.Steps) > 0 {
		to.Estimated(s.Steps[0], s.TimeLeft())
	}
}

func (d *driver) hasWindow() bool {
	return !d.Until.IsZero() && d.pos.Pass.Direction == journal.Forward
}

// checkWindowBeforeStep ends the run if the step that this process has come to does not fit.
func (d *driver) checkWindowBeforeStep(s plan.Planned) error {
	if !d.hasWindow() || d.window.admitted == s.Number {
		return nil
	}

	return d.pauseUnlessFits(s, d.schedule().NextUnit())
}

// checkWindowBeforeAction ends the run if an action does not fit. Most are part of their step's unit, and only need the window to be open.
func (d *driver) checkWindowBeforeAction(s plan.Planned, a Action) error {
	switch {
	case !d.hasWindow(), a.isCheckOnly():
		return nil
	case a.Roll != nil, a.Replaces > 0:
		return d.pauseUnlessFits(s, d.schedule().NextUnit())
	case a.ID == runstate.BackupID:
		return d.pauseUnlessFits(s, runstate.BackupUnit())
	}

	return d.pauseUnlessFits(s, runstate.Unit{})
}

// pauseUnlessFits returns a [stop] if a unit does not fit, unless the cluster cannot wait as it is.
func (d *driver) pauseUnlessFits(s plan.Planned, u runstate.Unit) error {
	now := time.Now()
	if u.Fits(now, d.Until) || d.pos.IsInRoll() { // a roll pauses by itself, once it has put its nodes in order
		return nil
	}

	if err := d.recordReachability(s); err != nil {
		return err
	}

	until := runstate.FormatUntil(d.Until, now)
	if state := d.describeFinalStop(); state.Urgent {
		d.window.admitted, d.window.isSuspended = s.Number, d.window.hasPausedRoll
		d.Progress.Note(fmt.Sprintf("warning: the run goes on despite --until %s, because %s", until, state.Cluster))
		return nil
	}

	why := fmt.Sprintf("paused, because the time of --until %s has come", until)
	if now.Before(d.Until) {
		needs := humanize.Minutes(int((u.Needs + time.Minute - 1) / time.Minute))
		why = fmt.Sprintf("paused, because %s may take %s, and would not end by --until %s", u.What, needs, until)
	}

	return stop{Ended: runstate.EndedPaused, Why: why, Stop: runstate.Stop{Cause: runstate.CauseWindow}}
}

// rollWindow returns the window of a roll. It agrees with [driver.checkWindowBeforeAction], so that a roll that has paused stays so.
func (d *driver) rollWindow() roll.Window {
	if !d.hasWindow() || d.window.isSuspended {
		return roll.Window{}
	}

	return roll.Window{LastStart: d.Until.Add(-d.schedule().NextUnit().Needs), End: d.Until.Add(-runstate.PauseTime)}
}
