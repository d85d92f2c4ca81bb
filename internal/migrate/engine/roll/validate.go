package roll

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// Validate returns all failures of a cluster, as `kops validate cluster` would report them.
func (s Snapshot) Validate() []Failure {
	failures := slices.Concat(s.Failures, s.etcdFailures())
	for _, g := range s.Groups {
		if g.MissingCount() > 0 {
			failures = append(failures, g.tooFewInstancesFailure())
		}
		for _, i := range g.Instances {
			if f, fails := i.failure(); fails && !i.Warm {
				failures = append(failures, f)
			}
		}
	}
	return failures
}

func (s Snapshot) etcdFailures() []Failure {
	if s.Etcd == "" {
		return nil
	}
	return []Failure{{"etcd", "is not ready: " + s.Etcd}}
}

func (g Group) tooFewInstancesFailure() Failure {
	reason := fmt.Sprintf("has %s of %s", humanize.Thousands(g.Desired-g.MissingCount()), humanize.Count(g.Desired, "instance"))
	if g.LaunchFailure != "" {
		reason += ", because a launch has failed: " + g.LaunchFailure
	}
	return Failure{groupSubject + g.Name, reason}
}

func (v *view) whyUnavailable(i *instanceView) Failure {
	f, fails := i.failure()
	switch {
	case i.status == terminated:
		return Failure{"instance " + i.ID, "has not shut down yet"}
	case i.status == interrupted:
		return Failure{nodeSubject + i.Node.Name, "is being drained by something else, as before a Spot interruption"}
	case fails:
		return f
	case i.status == leaving:
		return Failure{nodeSubject + i.Node.Name, "is being replaced"}
	}
	return Failure{nodeSubject + i.Node.Name, v.describeNotMinReady()}
}

// describeNotMinReady describes a node or a cluster that passes validation, but not yet for [Options.MinReady].
func (v *view) describeNotMinReady() string {
	return "has been healthy for less than " + humanize.Duration(v.MinReady)
}

// blockers returns the failures that keep the roll from taking any working node out of service. As in kOps
// (v1.36.2:pkg/instancegroups/instancegroups.go, hasFailureRelevantToGroup), these are the failures of the whole cluster,
// of the control plane, and of the groups that are being replaced.
func (v *view) blockers() []Failure {
	failures := slices.Concat(v.Failures, v.nodeBlockers())
	if len(failures) == 0 && v.Time.Sub(v.history.failed) < v.MinReady {
		return []Failure{{"the cluster", v.describeNotMinReady()}}
	}
	return failures
}

// nodeBlockers returns the blockers that concern etcd, instances and instance groups, and not pods that can move.
func (v *view) nodeBlockers() []Failure {
	failures := v.etcdFailures()
	for _, g := range v.groups {
		// The roll is the cause of as many missing instances as it has unfinished replacements.
		isRelevant := g.ControlPlane || v.hasWork(g)
		if isRelevant && g.MissingCount() > g.unfinishedReplacementCount() {
			failures = append(failures, g.tooFewInstancesFailure())
		}

		for _, i := range v.relevantInstances(g) {
			if i.blocksRoll() || i.status == joining && !g.rolled {
				failures = append(failures, v.whyUnavailable(i))
			}
		}
	}
	return failures
}

// relevantInstances returns the instances of a group whose failures concern the roll. In a finished group, these are
// the ones that the run has launched: an error in the new launch template may show late.
func (v *view) relevantInstances(g *groupView) []*instanceView {
	if g.ControlPlane || v.hasWork(g) {
		return g.instances
	}

	var launched []*instanceView
	for _, i := range g.instances {
		if g.rolled && !i.Outdated && v.Journal.launchedByRun(i.ID) {
			launched = append(launched, i)
		}
	}
	return launched
}

// controlPlaneFailures returns why the control plane is not healthy enough for an instance, which may be a worker, to
// be removed. It must have all its instances, and every other one must be available, so that etcd keeps its quorum.
func (v *view) controlPlaneFailures(without string) []Failure {
	failures := v.etcdFailures()
	for _, g := range v.groups {
		if !g.ControlPlane {
			continue
		}
		if g.MissingCount() > 0 {
			failures = append(failures, g.tooFewInstancesFailure())
		}

		for _, i := range g.instances {
			if i.ID != without && i.status != available {
				failures = append(failures, v.whyUnavailable(i))
			}
		}
	}
	return failures
}

// pendingFailures returns everything that the roll may be waiting for, the most serious first.
func (v *view) pendingFailures(blockers []Failure) []Failure {
	failures := slices.Clone(blockers)
	for _, g := range v.groups {
		if !v.hasWork(g) && !g.ControlPlane {
			continue
		}

		if g.MissingCount() > 0 && g.MissingCount() <= g.unfinishedReplacementCount() {
			failures = append(failures, g.tooFewInstancesFailure())
		}

		for _, i := range g.instances {
			booting := i.status == joining && !i.isHealthy()
			lingering := i.status == terminated && i.running == ""
			ending := i.status == disposable || i.status == interrupted
			if g.rolled && (booting || lingering || ending) {
				failures = append(failures, v.whyUnavailable(i))
			}
		}
	}
	return failures
}

// controlPlaneShortfalls returns the control-plane groups that lack instances. No new node may pass without them.
func (v *view) controlPlaneShortfalls() (failures []Failure) {
	for _, g := range v.groups {
		if g.ControlPlane && g.MissingCount() > g.unfinishedReplacementCount() {
			failures = append(failures, g.tooFewInstancesFailure())
		}
	}
	return failures
}

// overdueFailures returns the failures of the relevant instances that have not worked for [Options.JoinTimeout].
func (v *view) overdueFailures() (failures []Failure) {
	for _, g := range v.groups {
		for _, i := range v.relevantInstances(g) {
			if i.blocksRoll() && i.isOverdue(v.Time, v.Options) {
				failures = append(failures, v.whyUnavailable(i))
			}
		}
	}
	return failures
}

// minReadyEnds returns when an instance or the cluster will next have passed validation for [Options.MinReady], or latest
// if that is sooner.
func (v *view) minReadyEnds(latest time.Time) time.Time {
	consider := func(since time.Time) {
		if end := since.Add(v.MinReady); end.After(v.Time) && end.Before(latest) {
			latest = end
		}
	}

	for _, g := range v.groups {
		for _, i := range g.instances {
			consider(i.healthySince)
		}
	}
	consider(v.history.failed)

	return latest
}

// These begin the subject of an instance group's failure, and that of a node's.
const (
	groupSubject = "instance group "
	nodeSubject  = "node "
)

// depth orders failures from the cause to its effects: pods need nodes, nodes need instances, and all need etcd.
func (f Failure) depth() int {
	switch {
	case f.Subject == "etcd":
		return 0
	case strings.HasPrefix(f.Subject, groupSubject):
		return 1
	case strings.HasPrefix(f.Subject, "instance "), strings.HasPrefix(f.Subject, nodeSubject):
		return 2
	}
	return 3
}

// describeFailures joins failures, the root cause first, and marks those that the migration did not cause.
func (v *view) describeFailures(failures []Failure) string {
	if len(failures) == 0 {
		return ""
	}

	failures = slices.Clone(failures)
	slices.SortStableFunc(failures, func(a, b Failure) int { return cmp.Compare(a.depth(), b.depth()) })
	failures = slices.Concat(v.Causes, v.stalledRollouts(), failures)

	lines := make([]string, len(failures))
	for n, f := range failures {
		lines[n] = f.String()
		if v.Journal.FailedBefore[f.Subject] {
			lines[n] += " (it was failing before the migration began)"
		}
	}
	return humanize.FirstFew(lines, "; ")
}

// canWorkersJoin reports whether workers from the current launch templates become working nodes. known is false unless one has just
// done so, or has failed to for half of its time.
func (v *view) canWorkersJoin() (can, known bool) {
	for _, g := range v.groups {
		for _, i := range v.relevantInstances(g) {
			isNewWorker := !g.ControlPlane && !i.Outdated && v.Journal.launchedByRun(i.ID)
			if !isNewWorker || i.Stopped {
				continue
			}

			hasNeverWorked := !i.wasAvailable && !i.isHealthy()
			if hasNeverWorked && v.Time.Sub(i.failingSince) >= v.JoinTimeout/2 {
				return false, true
			}
			can = can || i.wasUnhealthy && i.status == available
		}
	}
	return can, can
}
