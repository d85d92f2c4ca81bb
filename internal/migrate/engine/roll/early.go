package roll

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/outage"
)

// This file has what an [EarlyHandover] adds to the replacement of one of several control-plane nodes. Wherever that is in doubt, the roll
// goes on without it: it terminates the old instance, lets the group launch another, and keeps that out of the load balancer while it boots.

// longestEarlyWait is how long before the termination a successor may have been launched. Its kubelet starts a minute after the launch at
// the soonest, and the back-off of its API server grows from then on.
const longestEarlyWait = time.Minute + outage.MaxWait

// lacksEarlySuccessor reports whether an instance's successor is to be launched before anything else happens to the instance. A working
// API server shows that the instance has its volumes, which a successor would take otherwise. A rollback loses no time with a broken node.
func (v *view) lacksEarlySuccessor(i *instanceView) bool {
	if !v.launchesEarly || v.history.launchesLate || i.hasDone(launchEarly) {
		return false
	}

	servesAPI := i.Target != nil && i.Target.APIServerReady
	return servesAPI && (i.isHealthy() || !v.Rollback)
}

// hasStaleEarlySuccessor reports whether a drain has taken so long that a new successor would serve sooner than the one that waits.
func (v *view) hasStaleEarlySuccessor(i *instanceView) bool {
	return i.hasDone(launchEarly) && v.Time.Sub(i.done[launchEarly]) > longestEarlyWait
}

// whyGiveUpEarlyHandovers says why no successor may wait any longer, and the health check has to be restored; usually empty.
func (v *view) whyGiveUpEarlyHandovers() string {
	var awaited *instanceView
	isStrict, isGuarded := false, false

	for _, g := range v.groups {
		for _, i := range g.instances {
			if i.ID == v.history.awaited {
				awaited = i
			}
			if i.Target != nil {
				isStrict, isGuarded = isStrict || i.Target.StrictCheck, isGuarded || i.Target.Guarded
			}
		}
	}

	switch {
	case !v.launchesEarly || v.history.isRunning(launchEarly) || v.history.isRunning(terminate):
		return "" // that action sees to it
	case v.history.awaited != "" && awaited == nil:
		return "something else has stopped " + v.history.awaited // whose enlarged group would launch a second successor
	case isStrict && !isGuarded:
		return "the load balancer finds too few API servers healthy by a check over HTTPS"
	case awaited != nil && v.isAfter(awaited, launchEarly) && !isGuarded:
		return "something else has changed the load balancer's health check"
	}

	return ""
}

// errLaunchesLate is the result of a launch that the [EarlyHandover] has declined.
var errLaunchesLate = errors.New("the successor is launched after the termination")

func (r *Roll) launchEarly(ctx context.Context, a action) error {
	whyNot, err := r.EarlyHandover.Launch(ctx, a.group, a.instance.ID)
	if err != nil || whyNot == "" {
		return err
	}

	r.logLateLaunches(whyNot)
	return errLaunchesLate
}

func (r *Roll) logLateLaunches(why string) {
	r.Supervisor.Log("from now on, each successor is launched only after its old node's termination, which takes some minutes longer: " + why)
}

// giveUpEarlyHandovers leaves one instance in each group, and restores the health check.
func (r *Roll) giveUpEarlyHandovers(ctx context.Context, why string) error {
	r.logLateLaunches(why)
	if err := r.EarlyHandover.End(ctx); err != nil {
		return err
	}

	r.history.giveUpEarlyHandovers()
	return nil
}

func (r *Roll) endEarlyHandovers(ctx context.Context) error {
	if r.EarlyHandover == nil {
		return nil
	}
	return r.EarlyHandover.End(ctx)
}

func (h *history) giveUpEarlyHandovers() {
	if old := h.instances[h.awaited]; old != nil {
		delete(old.done, launchEarly)
	}
	h.awaited, h.launchesLate = "", true
}
