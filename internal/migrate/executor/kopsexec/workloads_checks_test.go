package kopsexec_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// checkLimits fails the test if a workload has lost more than its own rollout would take from it: see [workloadtest.Rule]. It holds
// for every role. The operator has agreed to the loss of the workloads with the keys givenUp.
func (a *appSetup) checkLimits(progress *trace, givenUp ...string) {
	a.t.Helper()

	for _, b := range a.apps.Breaches() {
		if slices.Contains(givenUp, b.Workload) || slices.Contains(givenUp, b.Other) {
			continue
		}

		a.t.Errorf("%s: a breach of %s: %s\n%s\n%s\n%s", b.Workload, b.Rule, b.Description, a.apps.History(b.Workload)+a.describeOther(b), a.appCluster, progress)

		return // later breaches may only follow from the first
	}
}

// hasOldWorkerAt reports whether a worker from before the migration was still running at some time.
func (a *appSetup) hasOldWorkerAt(at time.Time) bool {
	left := len(a.oldWorkers)
	for _, end := range a.apps.Terminations() {
		if slices.Contains(a.oldWorkers, end.Node) && !end.At.After(at) {
			left--
		}
	}

	return left > 0
}

// checkSpread fails the test if all workers have been replaced, and a workload breaks its spread constraint by zone.
func (a *appSetup) checkSpread(progress *trace, givenUp ...string) {
	a.t.Helper()

	if a.hasOldWorkerAt(time.Now()) {
		return
	}

	for _, w := range a.workloads {
		if !w.SpreadByZone || slices.Contains(givenUp, w.Key()) {
			continue
		}

		skew := a.apps.Skew(w.Key())
		if skew > 1 {
			a.t.Errorf("%s has a skew of %d between zones\n%s\n%s\n%s", w.Key(), skew, a.apps.History(w.Key()), a.appCluster, progress)
		}
	}
}

// checkBackAfterCrash fails the test unless a workload had a ready pod on an old node within a minute of the second crash on a new
// one. The time that its own pods need to stop and to start does not count. A pod that stays unready may be put back before that crash.
func (a *appSetup) checkBackAfterCrash(w workloadtest.Workload, progress *trace) {
	a.t.Helper()

	record := a.apps.Record(w.Key())
	if record.SecondCrash.IsZero() && !record.FirstCrash.IsZero() {
		record.SecondCrash, record.BackOnOldNode = record.FirstCrash.Add(w.WorksFor), record.BackAfterFirstCrash
	}
	took := record.BackOnOldNode.Sub(record.SecondCrash)

	var fault string
	switch {
	case record.SecondCrash.IsZero():
		fault = "has not crashed"
	case record.BackOnOldNode.IsZero():
		fault = "is not back on an old node"
	case took > time.Minute+w.Shutdown+w.Lag+w.Pull+w.Startup:
		fault = fmt.Sprintf("was back on an old node %s after its second crash", took)
	default:
		return
	}

	a.t.Errorf("%s %s\n%s\n%s\n%s", w.Key(), fault, a.apps.History(w.Key()), a.appCluster, progress)
}

// checkNoLoss fails the test if a node was terminated before its pods were back, or a workload lost a second pod before one had
// worked on a new node. It does not look at the workloads with the keys givenUp.
func (a *appSetup) checkNoLoss(progress *trace, givenUp ...string) {
	a.t.Helper()

	var faults []string
	for _, end := range a.apps.Terminations() {
		for _, missing := range end.Missing {
			// A cordoned node still counts for a spread constraint.
			isSpread := slices.ContainsFunc(a.workloads, func(w workloadtest.Workload) bool {
				return w.Key() == missing.Workload && (w.SpreadByHost || w.SpreadByZone)
			})
			onlyLacksNodes := (a.noSurge || isSpread) && missing.WithoutNode == missing.Pods
			if !onlyLacksNodes && !slices.Contains(givenUp, missing.Workload) {
				faults = append(faults, fmt.Sprintf("%s was terminated at %s without %+v", end.Node, end.At.Format(time.TimeOnly), missing))
				faults = append(faults, a.apps.History(missing.Workload))
			}
		}

		if len(end.Undrained) > 0 {
			faults = append(faults, fmt.Sprintf("%s was terminated with %v", end.Node, end.Undrained))
		}

		for _, key := range end.Overtaken {
			if a.file.Problem.MaxWorkersAway() == 1 && !slices.Contains(givenUp, key) {
				faults = append(faults, fmt.Sprintf("%s was drained before %s had its pods back", end.Node, key), a.apps.History(key))
			}
		}
	}

	for _, w := range a.workloads {
		record := a.apps.Record(w.Key())
		if record.MostMissingUnproven > 1 && !slices.Contains(givenUp, w.Key()) {
			faults = append(faults, fmt.Sprintf("%s missed %d pods before one was ready on a new node", w.Key(), record.MostMissingUnproven))
			faults = append(faults, a.apps.History(w.Key()))
		}
	}

	if len(faults) > 0 {
		a.t.Errorf("%s\n%s\n%s", strings.Join(faults, "\n"), a.appCluster, progress)
	}
}

// checkNodesAreOpen fails the test if a node is cordoned, or has another taint than that of the control plane.
func (a *appSetup) checkNodesAreOpen() {
	a.t.Helper()

	// The Node of a terminated instance stays until the booter looks again.
	terminated := map[string]bool{}
	for _, end := range a.apps.Terminations() {
		terminated[end.Node] = true
	}

	for _, name := range a.kube.Nodes() {
		n := a.kube.Node(name)
		if n == nil || terminated[name] {
			continue
		}

		if n.Spec.Unschedulable {
			a.t.Errorf("%s is still cordoned", name)
		}

		for _, taint := range n.Spec.Taints {
			if taint != (corev1.Taint{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}) {
				a.t.Errorf("%s still has the taint %s", name, taint.ToString())
			}
		}
	}
}

// checkWhole fails the test unless a workload has all its pods.
func (a *appSetup) checkWhole(key string, progress *trace) {
	a.t.Helper()

	record := a.apps.Record(key)
	if record.Ready != record.Replicas {
		a.t.Errorf("%s has %d of %d pods\n%s\n%s\n%s", key, record.Ready, record.Replicas, a.apps.History(key), a.appCluster, progress)
	}
}

// checkUntouched fails the test if a workload has ever had fewer ready pods than at the start.
func (a *appSetup) checkUntouched(key string, progress *trace) {
	a.t.Helper()

	record := a.apps.Record(key)
	if record.ReadyAtStart == 0 || record.LeastReady < record.ReadyAtStart {
		a.t.Errorf("%s had only %d of %d pods\n%s\n%s\n%s", key, record.LeastReady, record.ReadyAtStart, a.apps.History(key), a.appCluster, progress)
	}
}

// checkNothingIsLeft fails the test if a pod is still released, a trial pod exists, or a node takes no pods.
func (a *appSetup) checkNothingIsLeft() {
	a.t.Helper()

	released, trials := a.apps.Released(), a.apps.ForeignPods()
	if len(released) > 0 || len(trials) > 0 {
		a.t.Errorf("still released: %v; trial pods: %v\n%s", released, trials, a.appCluster)
	}

	a.checkNodesAreOpen()
}

// closedNodes returns the nodes that have the taint with which pods are put back.
func (a *appSetup) closedNodes() []string {
	var names []string
	for _, name := range a.kube.Nodes() {
		n := a.kube.Node(name)
		if n != nil && drain.IsClosed(n) {
			names = append(names, name)
		}
	}

	return names
}

func isRollingDeployment(w workloadtest.Workload) bool {
	return (w.Kind == "" || w.Kind == workloadtest.Deployment) && !w.Recreate
}

// limitsOf returns the maxSurge and maxUnavailable of a Deployment at its largest. By default, 25 % are rounded up for the one and
// down for the other.
func limitsOf(w workloadtest.Workload, record workloadtest.Record) (surge, unavailable int) {
	if w.MaxSurge > 0 || w.MaxUnavailable > 0 {
		return w.MaxSurge, w.MaxUnavailable
	}

	replicas := max(1, w.Replicas, record.Replicas)
	if w.Autoscaler != nil {
		replicas = max(replicas, w.Autoscaler.Max)
	}

	return (replicas + 3) / 4, replicas / 4
}

// mustLoseNoPod reports whether a workload is a Deployment that may surge, that has room for it, and whose pods nothing else removes.
func (a *appSetup) mustLoseNoPod(w workloadtest.Workload, record workloadtest.Record) bool {
	surge, unavailable := limitsOf(w, record)
	maySurge := isRollingDeployment(w) && surge > 0 && !w.ReadWriteOnce && !w.ServiceSelectsHash

	fitsEverywhere := !w.OnePerNode && !w.SpreadByHost && !w.SpreadByZone && w.NodeSelector == nil && w.VolumeZone == ""
	hasRoom := fitsEverywhere && !w.FullQuota && !a.noSurge && a.podsPerNode == 0

	crashesAtRandom := w.Fault == workloadtest.CrashLater && w.FaultAttempts > 0
	isSteady := w.RolloutEvery == 0 && w.Autoscaler == nil && w.Key() != a.disturbed && !crashesAtRandom

	// A successor that runs without becoming ready may be waiting for its predecessor's lock. Only the strategy can allow for that.
	mayWaitForLock := (w.HasLeader || w.Fault == workloadtest.NeverReady) && unavailable > 0

	return maySurge && hasRoom && isSteady && !mayWaitForLock
}

// checkSurges fails the test if a workload has surged by more than its strategy allows, or has not surged although it could.
// It also fails for a Job that has failed. It does not look at the workloads with the keys givenUp.
func (a *appSetup) checkSurges(progress *trace, givenUp ...string) {
	a.t.Helper()

	if !a.hasFullRole() {
		return // Muster cannot release pods, and may not know the strategies
	}

	for _, w := range a.workloads {
		record := a.apps.Record(w.Key())
		surge, _ := limitsOf(w, record)
		if !isRollingDeployment(w) {
			surge = 0
		}

		var fault string
		switch {
		case slices.Contains(givenUp, w.Key()):
			continue
		case record.JobFailed:
			fault = "has failed"
		case record.MostReleased > surge:
			fault = fmt.Sprintf("had %d released pods at once, and may surge by %d", record.MostReleased, surge)
		case a.mustLoseNoPod(w, record) && record.Lost > 0:
			fault = fmt.Sprintf("lost %d pods before their successors were ready", record.Lost)
		default:
			continue
		}

		a.t.Errorf("%s %s\n%s\n%s\n%s", w.Key(), fault, a.apps.History(w.Key()), a.appCluster, progress)
	}
}

// checkMoves has the checks that hold after every migration, however it has ended.
func (a *appSetup) checkMoves(progress *trace, givenUp ...string) {
	a.t.Helper()

	a.checkLimits(progress, givenUp...)
	a.checkSpread(progress, givenUp...)
	a.checkNoLoss(progress, givenUp...)
	a.checkSurges(progress, givenUp...)
	a.checkNothingIsLeft()
}

// wantMigrated runs the migration to its end, and checks its moves.
func (a *appSetup) wantMigrated(change func(*kopsexec.Config)) *trace {
	a.t.Helper()

	_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, change)
	a.checkMoves(progress)

	return progress
}

// checkStopNames fails the test unless a run has stopped for exactly some workloads. reasons has a regular expression for the reason
// of each, by its key.
func (a *appSetup) checkStopNames(reasons map[string]string, result reconcile.Result, progress *trace) {
	a.t.Helper()
	a.checkEnded(runstate.EndedStopped, result, progress)

	named := map[string]bool{}
	for _, row := range result.Stop.Workloads {
		kind, key, _ := strings.Cut(row.Name, " ")
		reason, isWanted := reasons[key]
		if !isWanted || !regexp.MustCompile(reason).MatchString(row.Reason) {
			continue
		}
		named[key] = true

		answer := strings.Replace(key, "/", "/"+strings.ToLower(kind)+"/", 1)
		if row.Pods == nil || row.Advice == "" || !slices.Equal(row.IgnorePods, []string{answer}) {
			a.t.Errorf("the row %+v needs its pods, advice, and the answer %s", row, answer)
		}
	}

	if result.Stop.Cause != runstate.CauseWorkload || len(named) != len(reasons) || len(result.Stop.Workloads) != len(reasons) {
		a.t.Errorf("the stop has the cause %q and the workloads %+v, want %q\n%s\n%s", result.Stop.Cause, result.Stop.Workloads, reasons, a.appCluster, progress)
	}
}

// victim is the key of the workload that cannot start on new nodes.
const victim = "shop/legacy"

// checkStoppedFor fails the test unless a run has stopped for the victim and a reason, with all of the victim's pods running.
func (a *appSetup) checkStoppedFor(reason string, result reconcile.Result, progress *trace) {
	a.t.Helper()

	a.checkStopNames(map[string]string{victim: reason}, result, progress)
	a.checkWhole(victim, progress)
	a.checkMoves(progress)
}

// wantStopFor runs the migration, and expects what [appSetup.checkStoppedFor] does.
func (a *appSetup) wantStopFor(reason string, change func(*kopsexec.Config)) *trace {
	a.t.Helper()

	result, progress := a.pass(journal.Forward, change)
	a.checkStoppedFor(reason, result, progress)

	return progress
}

// describeOther returns the history of the second workload of a breach, if it has one.
func (a *appSetup) describeOther(b workloadtest.Breach) string {
	if b.Other == "" {
		return ""
	}
	return "\n" + a.apps.History(b.Other)
}
