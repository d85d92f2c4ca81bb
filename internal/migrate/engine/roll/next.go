package roll

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// decision is what a roll does next.
type decision struct {
	// finished are replacements that are now complete. A decision that has some has no actions, so that the supervisor's
	// checks come before the next replacement.
	finished []*replacement
	actions  []action
	// waiting says what the roll waits for, other than its own actions.
	waiting string
	// soaks is true if that is the soak.
	soaks bool
	// shrinkage is a batch that has to become smaller. A decision that has one has nothing else.
	shrinkage *shrinkage
	// launchLate is why the roll has to go on without its [EarlyHandover]. A decision that has a reason has nothing else.
	launchLate string
	// stop is why the roll cannot go on.
	stop error
	// done is true when nothing is left to do, paused when the roll may end although something is.
	done, paused bool
}

// decideNext decides what a roll does next. It is a pure function of the view.
func decideNext(v *view) decision {
	idle := !v.history.hasRunningActions()
	stalled := idle && v.Time.Sub(v.history.progressed) >= v.JoinTimeout+v.MinReady
	switch {
	case v.Unknown != "" && stalled:
		return decision{stop: fmt.Errorf("the cluster could not be observed within %s: %s", humanize.Duration(v.JoinTimeout), v.Unknown)}
	case v.Unknown != "":
		return decision{waiting: v.Unknown}
	case v.Fatal != "":
		return decision{stop: errors.New(v.Fatal)}
	}

	if why := v.whyGiveUpEarlyHandovers(); why != "" {
		return decision{launchLate: why}
	}
	if overdue := v.overdueFailures(); len(overdue) > 0 {
		return v.timedOut(append(v.controlPlaneShortfalls(), overdue...))
	}
	if short := v.overdueShortages(); len(short) > 0 && !idle {
		return v.timedOut(short)
	}
	if why := v.whyEndless(); why != "" {
		return decision{stop: errors.New(why)}
	}
	if err := v.absenceError(); err != nil {
		return decision{stop: err}
	}

	if launches := v.supersededLaunches(); len(launches) > 0 {
		return decision{finished: launches}
	}

	blockers := v.blockers()
	if finished := v.finishedReplacements(len(blockers) > 0); len(finished) > 0 {
		return decision{finished: finished}
	}
	if v.mustPauseNow() {
		return decision{stop: ErrPausedMidway}
	}
	if s := v.findShrinkage(); s != nil {
		return decision{shrinkage: s}
	}
	if actions := newScheduler(v, len(blockers) > 0 || v.awaitsPods()).chooseNextActions(); len(actions) > 0 {
		return decision{actions: actions}
	}

	pending := append(v.pendingFailures(blockers), v.absenceFailures()...)
	mayEnd := idle && len(v.Absences) == 0
	isReplacing := func(g *groupView) bool { return g.rolled && g.unfinishedReplacementCount() > 0 }
	switch {
	case mayEnd && len(blockers) == 0 && !slices.ContainsFunc(v.groups, v.hasWork):
		return decision{done: true}
	case mayEnd && (v.Pause || v.isPast(v.Window.LastStart)) && !slices.ContainsFunc(v.groups, isReplacing):
		return decision{paused: true}
	case stalled && len(pending) == 0:
		return decision{stop: fmt.Errorf("no replacement has advanced for %s; a new node may be alternating between Ready and NotReady", humanize.Duration(v.JoinTimeout))}
	case stalled:
		return v.timedOut(pending)
	case len(pending) == 0 && v.awaitsSoak():
		return decision{waiting: v.Soak.describe(), soaks: true}
	}

	return decision{waiting: v.describeWait(pending)}
}

func (v *view) timedOut(failures []Failure) decision {
	return decision{stop: fmt.Errorf("the cluster did not pass validation within %s: %s", humanize.Duration(v.JoinTimeout), v.describeFailures(failures))}
}

// whyEndless names an outdated instance that the roll itself has had launched; empty if there is none. Its successor would be no better.
// A single one that is no node yet may be an autoscaler's, from before the launch template changed, and never become one.
func (v *view) whyEndless() string {
	for _, g := range v.Groups {
		for _, i := range g.Instances {
			r := v.history.instances[i.ID]
			isNoAccident := r.registered || v.history.launchedOutdated[g.Name] > 1
			if i.Outdated && r.own && isNoAccident {
				return fmt.Sprintf("%s of %s is outdated although it was launched during this step, so the replacement might never end; "+
					"find out what changes the instance group, or marks its instances", i.ID, g.Name)
			}
		}
	}
	return ""
}

// finishedReplacements returns the replacements that are complete: the old instance is gone, another is available in its place, and
// the cluster passes validation. Validation is not waited for while disposable instances are left, which may be its cause.
func (v *view) finishedReplacements(blocked bool) (all []*replacement) {
	hasDisposable := func(g *groupView) bool { return g.countInstancesWithStatus(disposable) > 0 }
	if blocked && !slices.ContainsFunc(v.groups, hasDisposable) {
		return nil
	}

	for _, g := range v.groups {
		var gone []*replacement
		for _, r := range g.gone {
			old := v.history.instances[r.ID]
			if old == nil || old.running == "" {
				gone = append(gone, r)
			}
		}

		n := min(len(gone), g.unfinishedReplacementCount()-g.awayCount())
		all = append(all, gone[:max(n, 0)]...)
	}
	return all
}

// scheduler chooses the actions for one view. It counts what it has chosen, so that the actions fit the limits together.
type scheduler struct {
	*view
	blocked   bool // the cluster fails validation, or evicted pods have to come back first
	nodesFail bool // and not only because of pods that can move
	actions   []action

	// free is how many replacements may begin, and freeDrains how many nodes may be taken out of service, in all groups that have a limit.
	free, freeDrains int
	// detaching and terminating count those calls.
	detaching, terminating int
	// holdsDrains is true while the groups without a limit wait for their successors.
	holdsDrains bool
}

// newScheduler prepares to choose a rolling update's next actions. blocked means that no working node may be removed.
func newScheduler(v *view, blocked bool) *scheduler {
	s := &scheduler{
		view: v, blocked: blocked, nodesFail: len(v.nodeBlockers()) > 0, free: v.total, freeDrains: v.total,
		detaching: v.history.countRunning(detach), terminating: v.history.countRunning(terminate), holdsDrains: v.awaitsSuccessors(),
	}

	for _, g := range v.groups {
		if g.rolled && !g.budget.Together {
			s.freeDrains -= g.countInstancesWithStatus(leaving)
		}
		if v.hasWork(g) && !g.budget.Together {
			s.free -= max(g.awayCount(), g.unfinishedReplacementCount())
		}
	}

	return s
}

// isBlocked reports whether validation keeps the roll from going on with a working instance.
//
// Failing pods do not stop a drain in progress, so they do not stop one that an earlier process began either. That drain is
// their likely cause: a pod that can run only on the cordoned node, such as a controller on the only control-plane node,
// stays Pending until the node is replaced.
func (s *scheduler) isBlocked(i *instanceView) bool {
	if i.Node != nil && i.Node.Draining {
		return s.nodesFail
	}
	return s.blocked
}

func (s *scheduler) chooseNextActions() []action {
	var groups []*groupScheduler
	for _, g := range s.groups {
		if g.rolled {
			gs := newGroupScheduler(s, g)
			gs.scheduleTargetRegistration()
			gs.emptyWarmPool()
			gs.continueReplacements()
			groups = append(groups, gs)
		}
	}

	if s.Pause || s.isPast(s.Window.End) {
		return s.actions
	}
	for _, c := range s.candidates(groups) {
		switch {
		case c.group.budget.Together:
			c.group.tryBeginReplacement(c.instance)
		case s.free > 0 && s.endsInWindow(c.instance) && c.group.tryBeginReplacement(c.instance):
			s.free--
		}
	}
	return s.actions
}

type candidate struct {
	group    *groupScheduler
	instance *instanceView
}

// candidates returns the instances whose replacement may begin, in order.
func (s *scheduler) candidates(groups []*groupScheduler) (all []candidate) {
	unfinished := make(map[string]bool, len(s.history.replacements))
	for _, r := range s.history.replacements {
		unfinished[r.ID] = true
	}

	urgency := func(i *instanceView) int {
		switch {
		case i.status == disposable:
			return 0
		case unfinished[i.ID]: // an earlier process may have deregistered it
			return 1
		case i.Node.Cordoned: // it takes no pods anyway
			return 2
		case !s.Soak.Avoids[i.Node.Name]:
			return 3
		}
		return 4
	}

	for _, g := range groups {
		if g.free <= 0 || !s.needsMoreReplacements(g.groupView) || len(g.warm) > 0 {
			continue
		}
		for _, i := range g.instances {
			mayBegin := i.status == available || i.status == disposable
			if i.Outdated && !i.inProgress() && !i.staysForNow && mayBegin {
				all = append(all, candidate{group: g, instance: i})
			}
		}
	}

	slices.SortStableFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(urgency(a.instance), urgency(b.instance)), s.compareCandidates(a, b))
	})
	return all
}

// compareCandidates orders workers by group, that with the most old nodes first, so that each keeps one until the end. It orders control-plane
// nodes by their addresses as text, in descending order, unless a group has to go last.
//
// A control-plane node that still gossips resolves api.internal to all old addresses, in the ascending order in which
// protokube writes them (kOps v1.35.1, protokube/pkg/gossip/dns/hosts/hosts.go:178), and nobody updates that list during
// the roll. Its clients, such as Cilium, would wait 10 s at each terminated address before they try the next. In this order
// the first address works for as long as any node uses it.
func (s *scheduler) compareCandidates(a, b candidate) int {
	if s.ControlPlane {
		return cmp.Or(lists.TrueFirst(b.group.GoesLast, a.group.GoesLast), cmp.Compare(b.instance.Addr, a.instance.Addr))
	}

	return cmp.Or(cmp.Compare(b.group.old, a.group.old), cmp.Compare(a.group.Name, b.group.Name), cmp.Compare(a.instance.ID, b.instance.ID))
}
