package roll

import (
	"slices"
	"time"
)

// An Absence is a workload whose pods have yet to arrive on other nodes; see package workload.
type Absence struct {
	// Failure names the workload, counts its pods, and quotes the cluster's reason. The next fields have these parts.
	Failure
	Ready, Wanted int
	Why           string
	// IgnorePod is the value of --ignore-pod with which the run goes on without it.
	IgnorePod string
	// IgnoreUsers are further such values for a claim: those of the workloads that mount it, and cannot run without its node.
	IgnoreUsers []string
	// Advice says what the operator can do about it. Command has the arguments with which kubectl does that; usually none.
	Advice  string
	Command []string

	// Keeps are the old nodes that must not be terminated.
	Keeps []string
	// Left are the nodes from which its missing pods were evicted. They may have been terminated since.
	Left []string
	// LacksPods is true if evicted pods are not back, and IsDown if that leaves it without any, for a reason of its own.
	LacksPods, IsDown bool

	// Stuck is true if the cluster has given a reason against a pod, and Lasting if the roll has to stop for that.
	Stuck, Lasting bool
	// IsFinal is true if it is lasting at once, because no wait could end its cause.
	IsFinal bool
	// Until is when it becomes lasting without such a reason; zero while it waits only for the roll. Overdue is true if it has become so.
	Until   time.Time
	Overdue bool
	// ChangesSoon is true while pods are starting or stopping.
	ChangesSoon bool
}

// AbsenceError reports that a roll has stopped because workloads cannot move.
type AbsenceError struct {
	Absences []Absence
	// Why names the first of them, with its reason.
	Why string
}

func (e *AbsenceError) Error() string { return e.Why }

// isKeptForPods reports whether an instance must not be terminated, because pods that it had do not run elsewhere yet, or may have to return.
func (v *view) isKeptForPods(i *instanceView) bool {
	if !i.mayRunPods() {
		return false
	}
	if v.Soak.Keeps[i.Node.Name] {
		return true
	}

	for _, a := range v.Absences {
		if slices.Contains(a.Keeps, i.Node.Name) {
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
		for _, node := range a.Left {
			if !present[node] {
				return true
			}
		}
	}
	return false
}

// absenceFailures returns the absences as failures, those that are stuck first. One that only waits for a drain is left out, since the
// drain says what it waits for.
func (v *view) absenceFailures() []Failure {
	var stuck, starting []Failure
	for _, a := range v.Absences {
		if a.Stuck {
			stuck = append(stuck, a.Failure)
		} else if a.LacksPods || !a.Until.IsZero() {
			starting = append(starting, a.Failure)
		}
	}
	return append(stuck, starting...)
}

// absenceError returns the error for the workloads that waiting does not bring back; nil if there are none. A node that fails may be
// the cause, so it gets a second line.
func (v *view) absenceError() *AbsenceError {
	e := &AbsenceError{}
	allOverdue := true
	for _, a := range v.Absences {
		if a.Lasting {
			e.Absences = append(e.Absences, a)
			allOverdue = allOverdue && a.Overdue
		}
	}
	if len(e.Absences) == 0 {
		return nil
	}

	e.Why = "a workload cannot move to a new node: "
	if allOverdue {
		e.Why = "a workload has not moved within --drain-timeout: "
	}
	e.Why += e.Absences[0].String()

	if failures := v.nodeBlockers(); len(failures) > 0 {
		e.Why += "\nthe cause may be that " + v.describeFailures(failures)
	}
	return e
}
