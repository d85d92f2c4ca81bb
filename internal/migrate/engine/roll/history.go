package roll

import (
	"cmp"
	"slices"
	"time"
)

// history is what a roll remembers from one snapshot to the next.
type history struct {
	instances map[string]*instanceHistory
	// replacements have begun and not finished, oldest first.
	replacements []*replacement
	// tainting holds the groups whose nodes are being tainted, and tainted the Nodes for which that has been tried.
	tainting, tainted map[string]bool
	// vacated holds, by group, when the roll first detached or terminated an instance, and so had another launched.
	vacated map[string]time.Time
	// launchedOutdated counts, by group, the new instances that were outdated from the start.
	launchedOutdated map[string]int
	// shortSince holds, by group, since when it has lacked instances without launching any.
	shortSince map[string]time.Time
	// room holds, by group, how many extra instances it gets since the cloud has refused more. wasRefused is true once it has refused any.
	room       map[string]shrunkRoom
	wasRefused bool
	// workers are those of the last snapshot, by ID. losses counts the ones that have ended without the roll since it last finished a
	// replacement.
	workers map[string]Instance
	losses  int

	// awaited is the old instance for which an [EarlyHandover] may have a successor waiting; empty if there is none.
	awaited string
	// launchesLate is true once an [EarlyHandover] has been given up. Each further successor is launched after the termination.
	launchesLate bool

	running    int       // actions in progress
	observed   bool      // there has been a complete snapshot
	progressed time.Time // when a replacement or a rollout last advanced
	moved      time.Time // when a replacement last finished, or a workload soaked
	failed     time.Time // when the cluster as a whole last failed validation, or could not be observed
}

// instanceHistory is what a roll remembers about one instance. Times are zero while they do not apply.
type instanceHistory struct {
	// fresh instances were launched so recently that they may still be booting.
	fresh bool
	// own instances were launched after the roll had made room in their group.
	own          bool
	registered   bool // it has had a Node
	wasAvailable bool
	wasUnhealthy bool
	healthySince time.Time
	failingSince time.Time
	// testedSince is since when it has lacked only the result of a test.
	testedSince time.Time

	// running is the action in progress; empty if there is none.
	running verb
	// done holds when each kind of action last succeeded.
	done map[verb]time.Time
	// drains counts those that have succeeded.
	drains int
	// successor is true once the instance has been chosen to take another's place.
	successor bool
	// unanswered counts the actions that have failed because a call got no answer.
	unanswered int
}

// hasBegun reports whether the operation v, such as a drain, is in progress on the instance or has succeeded.
func (r *instanceHistory) hasBegun(v verb) bool { return r.running == v || r.hasDone(v) }

// hasDone reports whether the operation v, such as a drain, has succeeded on the instance.
func (r *instanceHistory) hasDone(v verb) bool { return !r.done[v].IsZero() }

// replacement is a [Replacement] in progress.
type replacement struct {
	Replacement
	// began is zero for one that an earlier process began, and this one has not continued.
	began time.Time
}

// newHistory returns a rolling update's memory between snapshots, with the replacements left by an earlier process.
func newHistory(now time.Time, unfinished []Replacement) *history {
	h := &history{
		instances: map[string]*instanceHistory{}, tainting: map[string]bool{}, tainted: map[string]bool{}, vacated: map[string]time.Time{},
		launchedOutdated: map[string]int{}, shortSince: map[string]time.Time{}, room: map[string]shrunkRoom{}, progressed: now,
	}
	for _, r := range unfinished {
		h.replacements = append(h.replacements, &replacement{Replacement: r})
	}
	return h
}

// observe updates each instance's health record from a snapshot, and notes when the cluster last failed validation.
func (h *history) observe(s Snapshot, o Options) {
	if s.Unknown != "" || len(s.Failures) > 0 || s.Etcd != "" {
		h.failed = s.Time
	}
	if s.Unknown != "" {
		return
	}

	for _, a := range s.Absences {
		if !a.Until.IsZero() { // it has a deadline of its own, while a wait for a node has the roll's
			h.progressed = s.Time
		}
	}
	if s.Soak.Workloads > 0 {
		h.progressed, h.moved = s.Time, s.Time
	}
	for _, r := range s.Rollouts {
		if r.Advanced.After(h.progressed) {
			h.progressed = r.Advanced
		}
	}

	h.noteLosses(s)
	for _, g := range s.Groups {
		h.noteShortage(g, s.Time)
		h.wasRefused = h.wasRefused || !g.ControlPlane && h.isRefused(g.Name, s.Time)
		for _, i := range g.Instances {
			h.recordOf(g, i, s.Time, o).updateHealthTimes(i, s.Time, o)
		}
	}
	h.observed = true
}

// maxClockSkew is how far the cloud's clock may be behind this machine's.
const maxClockSkew = time.Minute

// recordOf returns the record of an instance, and creates one for a new instance.
func (h *history) recordOf(g Group, i Instance, now time.Time, o Options) *instanceHistory {
	// Some clouds give a new instance the ID of the one that it replaces.
	known := h.instances[i.ID]
	isReused := known != nil && !i.Outdated && known.hasBegun(terminate) && known.running == ""
	if known != nil && !isReused {
		return known
	}

	r := &instanceHistory{fresh: h.observed || now.Sub(i.Launched) < o.JoinTimeout, done: map[verb]time.Time{}}
	if since, ok := h.vacated[g.Name]; ok {
		r.own = i.Launched.IsZero() || i.Launched.After(since.Add(-maxClockSkew))
	}
	h.instances[i.ID] = r

	switch {
	case !h.observed && len(h.replacements) == 0:
		// As in kOps, one successful validation is enough for a cluster in which nothing is being replaced.
		r.healthySince = now.Add(-o.MinReady)
	case h.observed && i.Outdated:
		h.launchedOutdated[g.Name]++
		h.progressed = now // it gets its time to register, and is replaced if it does not
	}
	return r
}

func (r *instanceHistory) updateHealthTimes(i Instance, now time.Time, o Options) {
	r.registered = r.registered || i.Node != nil
	switch {
	case i.Warm:
		r.fresh = true // it boots when it leaves the pool
	case !i.isHealthy():
		r.healthySince, r.wasUnhealthy = time.Time{}, true
	case r.healthySince.IsZero():
		r.healthySince = cmp.Or(r.testedSince, now)
	}

	r.testedSince = cmp.Or(r.testedSince, now)
	if i.Node == nil || !i.Node.AwaitsTest {
		r.testedSince = time.Time{}
	}

	switch {
	case r.isAvailable(now, o):
		r.wasAvailable, r.failingSince = true, time.Time{}
	case r.failingSince.IsZero() && !i.Warm:
		r.failingSince = now
	}
}

// isAvailable reports whether the instance has passed validation for long enough to be counted on.
func (r *instanceHistory) isAvailable(now time.Time, o Options) bool {
	return !r.healthySince.IsZero() && now.Sub(r.healthySince) >= o.MinReady
}

// isOverdue reports whether the instance has been failing validation for too long.
func (r *instanceHistory) isOverdue(now time.Time, o Options) bool {
	return r.healthySince.IsZero() && !r.failingSince.IsZero() && now.Sub(r.failingSince) >= o.JoinTimeout
}

func (h *history) findReplacement(id string) *replacement {
	if at := slices.IndexFunc(h.replacements, func(r *replacement) bool { return r.ID == id }); at >= 0 {
		return h.replacements[at]
	}
	return nil
}

// startsReplacement reports whether a is this process's first action on an outdated instance outside the warm pool.
func (h *history) startsReplacement(a action) bool {
	r := h.findReplacement(a.instance.ID)
	return a.instance.Outdated && !a.instance.Warm && (r == nil || r.began.IsZero())
}

// beginAction records that an operation, such as a drain, has started, and with it perhaps a node's replacement.
func (h *history) beginAction(a action, now time.Time) {
	h.running++
	if a.verb == taint {
		h.tainting[a.group] = true
		for _, node := range a.nodes {
			h.tainted[node] = true
		}
		return
	}

	_, wasVacated := h.vacated[a.group]
	vacates := a.verb == detach || a.verb == terminate
	if vacates && !wasVacated {
		h.vacated[a.group] = now
	}

	id := a.instance.ID
	h.instances[id].running = a.verb
	delete(h.instances[id].done, a.verb)
	if a.successor != "" {
		h.instances[a.successor].successor = true
	}
	switch a.verb {
	case launchEarly:
		h.awaited = id
	case terminate:
		h.awaited = ""
	}

	if !h.startsReplacement(a) {
		return
	}
	if h.findReplacement(id) == nil {
		h.replacements = append(h.replacements, &replacement{Replacement: a.replacement()})
	}
	h.findReplacement(id).began = now
}

func (h *history) endAction(a action, succeeded bool, now time.Time) {
	h.running--
	if a.verb == taint {
		delete(h.tainting, a.group)
		return
	}

	r := h.instances[a.instance.ID]
	r.running = ""
	if succeeded {
		r.done[a.verb] = now
		if a.deregisters {
			r.done[deregister] = now
		}
		if a.verb == drain {
			r.drains++
		}
	}

	if a.instance.Outdated {
		h.progressed = now
	}
}

func (h *history) finishReplacement(done *replacement, now time.Time) {
	h.replacements = slices.DeleteFunc(h.replacements, func(r *replacement) bool { return r == done })
	h.progressed, h.moved, h.losses = now, now, 0
	h.growRoom(done.Group, now)
}

func (h *history) hasRunningActions() bool { return h.running > 0 }

// isRunning reports whether a kind of action is in progress on any instance.
func (h *history) isRunning(v verb) bool { return h.countRunning(v) > 0 }

func (h *history) countRunning(v verb) (n int) {
	for _, r := range h.instances {
		if r.running == v {
			n++
		}
	}
	return n
}
