package roll

import (
	"slices"
	"time"
)

// An Absence is a workload that misses pods which the roll has evicted; see package workload.
type Absence struct {
	// Failure names the workload, and quotes the cluster's reason.
	Failure
	// Nodes are the old nodes that the pods have left. They may have been terminated since.
	Nodes []string
	// IgnorePods are the patterns with which an operator can go on without the workload.
	IgnorePods []string
	Needs      Need
	// Stuck is true if the cluster has given a reason why the pods are not back, and Lasting if waiting is of no more use.
	Stuck, Lasting bool
	// KeptAllPods is true for a DaemonSet, whose pods on the old nodes still run.
	KeptAllPods bool
	// Until is when the absence becomes lasting without such a reason, and Overdue is true if it has become so in that way.
	Until   time.Time
	Overdue bool
}

// Need is what missing pods wait for.
type Need int

const (
	// NeedsTime: they are being created or started, or that fails.
	NeedsTime Need = iota
	// NeedsNode: they merely have no node to go to.
	NeedsNode
	// NeedsRemoval: they can start only when their old Node is gone.
	NeedsRemoval
)

// Keeps reports whether an old node of the workload must not be terminated. replacedLater means that the node's replacement is launched
// only after its termination.
func (a Absence) Keeps(replacedLater bool) bool {
	return a.Needs == NeedsTime || a.Needs == NeedsNode && !replacedLater
}

// AbsenceError reports that a roll has stopped because evicted pods do not come back.
type AbsenceError struct {
	Absences []Absence
	// Why names the first of them, with their reasons.
	Why string
}

func (e *AbsenceError) Error() string { return e.Why }

// isKeptForPods reports whether an instance must not be terminated, because pods that it had do not run elsewhere yet.
func (v *view) isKeptForPods(i *instanceView) bool {
	if !i.mayRunPods() {
		return false
	}
	for _, a := range v.Absences {
		if a.Keeps(!i.isDetached()) && slices.Contains(a.Nodes, i.Node.Name) {
			return true
		}
	}
	return false
}

// awaitsPods reports whether no further node may be touched: evicted pods are stuck, or have no old node left to return to.
func (v *view) awaitsPods() bool {
	if len(v.Absences) == 0 {
		return false
	}

	present := map[string]bool{}
	for _, g := range v.groups {
		for _, i := range g.instances {
			if i.Node != nil && i.Outdated && i.status != terminated {
				present[i.Node.Name] = true
			}
		}
	}

	for _, a := range v.Absences {
		if a.Stuck {
			return true
		}
		for _, node := range a.Nodes {
			if !present[node] {
				return true
			}
		}
	}
	return false
}

// absenceFailures returns the absences as failures, those that are stuck first.
func (v *view) absenceFailures() []Failure {
	var stuck, starting []Failure
	for _, a := range v.Absences {
		if a.Stuck {
			stuck = append(stuck, a.Failure)
		} else {
			starting = append(starting, a.Failure)
		}
	}
	return append(stuck, starting...)
}

// absenceError returns the error for the workloads that waiting does not bring back; nil if there are none. A node that fails may be
// the cause, so it is named first.
func (v *view) absenceError() *AbsenceError {
	e, failures := &AbsenceError{}, v.nodeBlockers()
	allOverdue := true
	for _, a := range v.Absences {
		if a.Lasting {
			e.Absences, failures = append(e.Absences, a), append(failures, a.Failure)
			allOverdue = allOverdue && a.Overdue
		}
	}
	if len(e.Absences) == 0 {
		return nil
	}

	e.Why = "a workload cannot run without its old node: "
	if allOverdue {
		e.Why = "a workload has not got its pods back within --drain-timeout: "
	}
	e.Why += v.describeFailures(failures)
	return e
}
