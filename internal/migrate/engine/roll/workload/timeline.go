package workload

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// This file derives the outages of one workload from its pods, for a [Meter]. It trusts the cluster's clocks only between two observations.

const (
	// longestInterval is the longest time between two observations that leaves an outage exact.
	longestInterval = 30 * time.Second
	// steadyAfter is how long a pod that has never restarted must be ready until its workload counts as one that works.
	steadyAfter = 10 * time.Second
)

// A sighting is what one observation shows of a workload.
type sighting struct {
	// The pods were listed between listed and now.
	listed, now time.Time
	pods, ready []*Pod
	// wantsNoPods is true if it has been scaled to zero or deleted, and isUndecided if that could not be read.
	wantsNoPods, isUndecided bool
}

func (s *sighting) hasLivePod() bool {
	return slices.ContainsFunc(s.pods, func(p *Pod) bool { return p.live })
}

// hasWorkingPod reports whether a pod is ready, and is not merely between two crashes.
func (s *sighting) hasWorkingPod() bool {
	return slices.ContainsFunc(s.ready, func(p *Pod) bool {
		return s.now.Sub(p.readyChanged) >= p.minReady(Rules{MinReady: steadyAfter})
	})
}

// upSince returns when the first of the ready pods became ready. There must be one.
func (s *sighting) upSince() time.Time {
	return slices.MinFunc(s.ready, func(a, b *Pod) int { return a.readyChanged.Compare(b.readyChanged) }).readyChanged
}

// A timeline is what is known of a workload that has worked.
type timeline struct {
	// workload is zero while only the journal has named it.
	workload health.Ref
	// seenAt is the time of the last observation, or the earliest at which an earlier meter may have made it.
	seenAt time.Time
	// ready has the pods that were Ready then, and since when, if that is known. It is nil before the first observation.
	ready map[types.UID]time.Time
	// isStopping is true if all of those are about to be evicted.
	isStopping bool
	// outage is nil unless it is down. isIdle is true while it has no ready pod, and was not expected to have one.
	outage *runstate.WorkloadOutage
	isIdle bool
	// askedAt is when its owner was last read; zero if it has had a pod since.
	askedAt time.Time
}

// advance takes the next sighting, and returns the outage that has begun, changed or ended, if there is one.
func (t *timeline) advance(s *sighting) (outage runstate.WorkloadOutage, hasChanged bool) {
	if s.isUndecided && t.outage == nil {
		return outage, false
	}

	switch {
	case t.outage != nil:
		outage, hasChanged = t.followOutage(s)
	case t.isIdle:
	case len(s.ready) == 0:
		outage, hasChanged = t.beginOutage(s)
	default:
		outage, hasChanged = t.findMissedOutage(s)
	}

	t.seenAt, t.outage = s.listed, nil
	isOpen := !outage.From.IsZero() && outage.To.IsZero()
	if isOpen {
		t.outage = &outage
	}
	t.isIdle = len(s.ready) == 0 && t.outage == nil
	t.noteReadyPods(s)

	return outage, hasChanged
}

func (t *timeline) noteReadyPods(s *sighting) {
	if len(s.ready) == 0 {
		// Only a pod whose machine is missing can turn out to have been ready all the time.
		suspects := map[types.UID]time.Time{}
		for _, p := range s.pods {
			if p.ready {
				suspects[p.UID] = p.readyChanged
			}
		}
		t.ready, t.isStopping = suspects, false

		return
	}

	ready := make(map[types.UID]time.Time, len(s.ready))
	for _, p := range s.ready {
		_, wasReady := t.ready[p.UID]
		ready[p.UID], t.isStopping = p.readyChanged, t.isStopping && wasReady
	}
	t.ready = ready
}

// followOutage returns the open outage as it is now.
func (t *timeline) followOutage(s *sighting) (outage runstate.WorkloadOutage, hasChanged bool) {
	outage = *t.outage
	outage.Estimated = outage.Estimated || t.hasGap(s)

	switch {
	case slices.ContainsFunc(s.ready, t.hasStayedReady): // its machine was only missing from a list
		outage.To = outage.From
	case len(s.ready) > 0:
		outage.To = t.clamp(s.upSince(), s)
	case s.wantsNoPods:
		outage.To = t.clamp(s.lastDeletion(), s)
	}

	return outage, outage != *t.outage
}

// lastDeletion returns when the last of the terminating pods was deleted; zero if there is none.
func (s *sighting) lastDeletion() (last time.Time) {
	for _, p := range s.pods {
		last = later(last, p.deleted)
	}

	return last
}

// beginOutage returns the outage of a workload that was up, and has no ready pod now.
func (t *timeline) beginOutage(s *sighting) (outage runstate.WorkloadOutage, hasBegun bool) {
	if s.wantsNoPods {
		return outage, false
	}

	from, _ := t.lastReady(s)
	if t.ready == nil {
		from = s.lastSignOfFailure()
		if from.IsZero() { // it may be starting after a time with no replicas
			return outage, false
		}
	}

	return runstate.WorkloadOutage{From: t.clamp(from, s), Estimated: t.hasGap(s)}, true
}

// lastSignOfFailure returns when a pod last stopped being ready, or was created and could not start; zero if none shows that.
func (s *sighting) lastSignOfFailure() (last time.Time) {
	for _, p := range s.pods {
		switch {
		case p.terminating:
			last = later(last, p.deleted)
		case p.live && p.wasReady:
			last = later(last, p.readyChanged)
		case p.live && p.trouble.kind != noTrouble:
			last = later(last, p.created)
		}
	}

	return last
}

// findMissedOutage returns the outage that has begun and ended since the last observation, if there is evidence of one.
func (t *timeline) findMissedOutage(s *sighting) (outage runstate.WorkloadOutage, isFound bool) {
	if t.ready == nil || slices.ContainsFunc(s.ready, t.hasStayedReady) {
		return outage, false
	}

	// A rollout deletes a pod the moment that its successor is ready, and the API has whole seconds of two clocks.
	from, isKnown := t.lastReady(s)
	isEvident := t.isStopping || isKnown && s.upSince().Sub(from) > time.Second
	if !isEvident {
		return outage, false
	}

	from, to := t.clamp(from, s), t.clamp(s.upSince(), s)
	if !to.After(from) {
		return outage, false
	}

	return runstate.WorkloadOutage{From: from, To: to, Estimated: t.hasGap(s)}, true
}

// hasStayedReady reports whether a ready pod was Ready in the last observation, and has not been unready since.
func (t *timeline) hasStayedReady(p *Pod) bool {
	since, wasReady := t.ready[p.UID]
	return wasReady && (since.IsZero() || since.Equal(p.readyChanged))
}

// lastReady returns when the last of the pods that were ready stopped being so. isKnown is false if one of them no longer shows that.
func (t *timeline) lastReady(s *sighting) (last time.Time, isKnown bool) {
	known := 0
	for _, p := range s.pods {
		since, wasReady := t.ready[p.UID]
		switch {
		case !wasReady:
			continue
		case p.terminating:
			last = later(last, p.deleted)
		case !p.ready:
			last = later(last, p.readyChanged)
		case p.lastExit.After(since):
			last = later(last, p.lastExit)
		default:
			continue
		}
		known++
	}

	return last, known == len(t.ready)
}

func (t *timeline) hasGap(s *sighting) bool { return s.listed.Sub(t.seenAt) > longestInterval }

// clamp returns the whole second of a time of the cluster, which lies between the last observation and this one.
func (t *timeline) clamp(at time.Time, s *sighting) time.Time {
	if at.After(s.now) {
		at = s.now
	}

	return later(at, t.seenAt).UTC().Truncate(time.Second)
}
