package roll

import "time"

// A Wait is something that a run waits for, and that ends without the operator if all goes well.
type Wait struct {
	// Subject tells apart the waits that overlap. A wait replaces the last one of its subject.
	Subject string
	// What is the condition that holds the run up. It is empty when the wait has ended.
	What string
	// Budget names the PodDisruptionBudget that refuses an eviction; empty if there is none.
	Budget string
	// Since is when the wait began. Until is when the run stops if it lasts; zero if it has no deadline yet.
	Since, Until time.Time
	// IsSoak is true if the run waits for workloads that soak. Until is then when it goes on.
	IsSoak bool
}

// A Watcher is told what a roll waits for, and how its cleanup has left the nodes.
type Watcher interface {
	// Awaiting reports that a wait begins, changes or ends. It is safe for concurrent use.
	Awaiting(Wait)
	// ReturnedToService reports that [Roll.CleanUp] has succeeded. detached are the old instances that stay outside their groups.
	ReturnedToService(detached []string)
}

// reportDecision tells the watcher what a decision waits for.
func (r *Roll) reportDecision(v *view, d decision) {
	if d.soaks != r.wait.IsSoak {
		r.reportWait("", time.Time{})
		r.wait.IsSoak = d.soaks
	}

	until := v.deadline()
	if d.soaks {
		until = v.Soak.Until
	}
	r.reportWait(d.waiting, until)
}

// reportWait tells the watcher what the roll waits for, apart from its own actions. An empty what ends the wait.
func (r *Roll) reportWait(what string, until time.Time) {
	if r.Watcher == nil || what == "" && r.wait.What == "" {
		return
	}

	if r.wait.What == "" {
		r.wait.Since = time.Now()
	}
	r.wait.Subject, r.wait.What, r.wait.Until = "roll", what, until
	r.Watcher.Awaiting(r.wait)
}

// deadline returns when [decideNext] stops the roll if nothing changes; zero if it does not.
func (v *view) deadline() (first time.Time) {
	if !v.history.hasRunningActions() {
		first = v.history.progressed.Add(v.JoinTimeout + v.MinReady)
	}
	consider := func(due time.Time) {
		if first.IsZero() || due.Before(first) {
			first = due
		}
	}

	for _, a := range v.Absences {
		if !a.Until.IsZero() {
			consider(a.Until)
		}
	}

	for _, g := range v.groups {
		for _, i := range v.relevantInstances(g) {
			isAwaited := i.status == joining || i.status == failing
			if isAwaited && i.healthySince.IsZero() && !i.failingSince.IsZero() {
				consider(i.failingSince.Add(v.JoinTimeout))
			}
		}
	}

	return first
}
