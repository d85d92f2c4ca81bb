package roll

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/lists"
)

// This file has what a roll does about workers that end without it, as Spot Instances do. Their groups replace them, so the roll only has
// to wait, and must not count on such a worker meanwhile.

// maxLosses is how many lost workers in a row get the time for a replacement. A group that keeps losing them still stops the roll.
const maxLosses = 5

// noteLosses gives the roll its full time again if a worker has ended without it. An instance that never worked, and that the cloud had no
// right to take back, does not count: its group may be replacing it because it cannot boot.
func (h *history) noteLosses(s Snapshot) {
	before := h.workers
	h.workers = map[string]Instance{}
	for _, g := range s.Groups {
		for _, i := range g.Instances {
			if !g.ControlPlane && !i.Warm {
				h.workers[i.ID] = i
			}
		}
	}

	for id, i := range before {
		_, isPresent := h.workers[id]
		r := h.instances[id]
		isInterruption := i.Spot || i.isInterrupted() || r.wasAvailable
		if !isPresent && isInterruption && !r.hasBegun(terminate) && h.losses < maxLosses {
			h.losses++
			h.progressed = s.Time
		}
	}
}

// noteShortage remembers since when a group has lacked instances without launching any.
func (h *history) noteShortage(g Group, now time.Time) {
	hasLaunched := false
	for _, i := range g.Instances {
		hasLaunched = hasLaunched || h.instances[i.ID] == nil
	}

	_, wasShort := h.shortSince[g.Name]
	switch {
	case g.MissingCount() == 0:
		delete(h.shortSince, g.Name)
	case hasLaunched || !wasShort:
		h.shortSince[g.Name] = now
	}
}

// overdueShortages returns the groups of workers that have been unable to launch an instance for too long, as without Spot capacity. A
// drain may be waiting for that instance, so the roll is not idle. It goes on for as long as other replacements do.
func (v *view) overdueShortages() (failures []Failure) {
	for _, g := range v.groups {
		since, isShort := v.history.shortSince[g.Name]
		isOverdue := min(v.Time.Sub(since), v.Time.Sub(v.history.moved)) >= v.JoinTimeout+v.MinReady
		if isShort && isOverdue && !g.ControlPlane && v.hasWork(g) {
			failures = append(failures, g.tooFewInstancesFailure())
		}
	}
	return failures
}

// unlessLost returns the error of an action, or nil if a worker that it concerns has ended meanwhile. The next observation then decides again.
func (r *Roll) unlessLost(ctx context.Context, a action, err error) error {
	concernsWorker := !r.ControlPlane && a.verb != taint && !a.instance.Warm
	isOwnTermination := a.verb == terminate && a.successor == ""
	if err == nil || ctx.Err() != nil || !concernsWorker || isOwnTermination {
		return err
	}

	if v := r.observe(ctx); v.Unknown != "" {
		return err
	}

	concerned := []string{a.instance.ID}
	if a.verb == terminate {
		concerned = a.attachedTogether
	}

	id, isLost := lists.Find(concerned, func(id string) bool {
		_, isPresent := r.history.workers[id]
		return !isPresent
	})
	if !isLost {
		return err
	}

	r.Supervisor.Log(id + " has ended meanwhile")
	return nil
}
