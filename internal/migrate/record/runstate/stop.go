package runstate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// A Stop says why no process works on an unfinished run, how it has left the cluster, and what to do. Every view shows this value. It
// follows from the run's record alone, since the cluster may be unobservable. The zero value is no stop.
type Stop struct {
	Cause   Cause        `json:"cause"`
	Cluster ClusterState `json:"cluster"`
	// Urgent follows from Cluster.
	Urgent bool `json:"urgent"`
	// First is the first thing to do.
	First string `json:"first"`
	// Details say what state the nodes are in, and what not to do meanwhile.
	Details []string `json:"details"`
	// Workloads are those that have stopped the run, or that an interrupt has left without pods; the worst first. IgnorePods are then the
	// values of --ignore-pod with which the run goes on without all of them, including those that it has already.
	Workloads  []journal.Workload `json:"workloads,omitempty"`
	IgnorePods []string           `json:"ignorePods,omitempty"`
	// CountedAt is when the pods of Workloads were counted.
	CountedAt time.Time `json:"-"`
	// Leftovers are set by [Record.AddLeftovers], and Left are those of Details that describe them.
	Leftovers Leftovers `json:"leftovers,omitzero"`
	Left      []string  `json:"-"`
	// Overdue means that the API should be back by now, and that a rollback can bring it back.
	Overdue bool `json:"-"`
	// Ignored are the values of --ignore-pod that the run has already.
	Ignored []string `json:"-"`
}

// Cause is the kind of event that has ended a run's last process.
type Cause string

// The causes.
const (
	CauseCheck       Cause = "check"       // a check has not passed
	CauseChanged     Cause = "changed"     // something else has changed the cluster
	CauseDenied      Cause = "denied"      // credentials lack a permission, or have expired
	CauseWorkload    Cause = "workload"    // workloads cannot move to other nodes
	CauseError       Cause = "error"       // anything else has failed
	CauseInterrupted Cause = "interrupted" // by a signal
	CausePaused      Cause = "paused"
	CauseWindow      Cause = "window"  // the next work would not have ended by the time of --until
	CauseWaiting     Cause = "waiting" // for the operator
	CauseUnknown     Cause = "unknown" // the process was killed, or has lost the lock or the state store
)

// firstByCause has the first thing to do if the cluster is stable.
var firstByCause = map[Cause]string{
	CauseCheck:       "Find out why the check has not passed, fix that, and continue.",
	CauseChanged:     "Undo that change and continue, or abort the run and make a new plan.",
	CauseDenied:      "Get credentials that allow the denied request, and continue.",
	CauseWorkload:    "Fix the workload and continue, or go on without it.",
	CauseError:       "Fix the cause, and continue.",
	CauseInterrupted: "Continue when you are ready.",
	CausePaused:      "End the pause when you are ready.",
	CauseWindow:      "Continue in your next window.",
	CauseWaiting:     "Continue when you are ready.",
	CauseUnknown:     "Make sure that no other process has taken over the run, and continue.",
}

// String returns the stop as lines of whole sentences.
func (s Stop) String() string {
	if s.Cause == "" {
		return ""
	}
	return strings.Join(append([]string{s.DescribeUrgency(), s.First}, s.Details...), "\n")
}

// DescribeUrgency returns the sentence that says whether the stop is urgent, and why.
func (s Stop) DescribeUrgency() string {
	if s.Urgent {
		return "THIS IS URGENT: " + s.Cluster.String() + "."
	}

	return "This is not urgent: " + s.Cluster.String() + "."
}

// Stop describes the run as it is if it goes no further. It is zero if the run has not begun, or is over. outage is the journal's, unless
// the caller has observed the cloud since.
func (r Record) Stop(outage *journal.Outage, now time.Time) Stop {
	at, err := Replay(r.Plan, r.Entries)
	if err != nil || at.Pass.Number == 0 || at.FinalResult() != "" {
		return Stop{}
	}
	if at.Outage != nil && outage == nil && r.Plan.Problem.LaunchesSuccessorFirst() { // the API is back, and so is its only node
		delete(at.States, ControlPlaneDegraded)
	}
	at.Outage = outage
	s := Stop{Cause: r.cause(), Cluster: at.worstState(), Details: append(r.describeNodes(at), restrictions(r.Plan.Problem)...)}
	s.Workloads, s.CountedAt = r.stoppedWorkloads(at)
	if len(s.Workloads) > 0 {
		s.Ignored = r.ignoredPatterns()
		s.IgnorePods = s.PatternsWithout(s.Workloads...)
	}

	canRollBack := at.Pass.Direction == journal.Forward && CanRollBack(r.Plan, at.Reached)
	s.Urgent, s.Overdue = s.Cluster.IsUrgent(), s.Cluster == APIDown && canRollBack && outage.IsOverdue(now)
	goOn := "continue"
	if canRollBack {
		goOn = "continue or roll back"
	}
	switch {
	case s.Cluster == Stable && s.Cause == CauseWorkload && len(s.Workloads) > 1:
		s.First = "Fix the workloads and continue, or go on without some of them."
	case s.Cluster == Stable:
		s.First = firstByCause[s.Cause]
	case s.Cluster == ManualStep:
		s.First = "Perform that step, and continue. If you have begun it, finish it now."
	case s.Cluster == EtcdDataLost:
		s.First = "Take a snapshot of each etcd volume, and stop everything that writes to the cluster. Then see: muster explain MU717"
	case s.Cluster == KeysChanged:
		s.First = "Pause the autoscaler, and replace no node. Undo the change, and " + goOn + " now. See: muster explain MU733"
	case s.Cluster == WorkersCannotJoin:
		s.First = "Pause the autoscaler, so that it removes no working node. Then fix the cause, and " + goOn + " now."
	case s.Cluster == WorkloadDown && len(s.Workloads) > 1:
		s.First = "Fix the workloads now. Then continue, or go on without some of them."
	case s.Cluster == WorkloadDown && len(s.Workloads) == 1:
		s.First = "Fix the workload now. Then continue, or go on without it."
	case s.Cluster == APIUnreachable:
		s.First = "Check from another network whether the API answers. Then " + goOn + "."
	case s.Cluster == EtcdDown:
		s.First = "Read /var/log/etcd.log on the control-plane nodes, and bring etcd back. Then " + goOn + "."
	case s.Overdue:
		s.First = "Roll back now, because the API should be back already."
	case s.Cluster == APIDown && canRollBack:
		s.First = fmt.Sprintf("Continue now. If the API is still down at %s, roll back.", clockTime(outage.Deadline(now).Add(time.Minute-1)))
	case s.Cause == CauseInterrupted, s.Cause == CauseUnknown, s.Cause == CauseWaiting, s.Cause == CauseWindow:
		s.First = humanize.Capitalize(goOn) + " now."
	case s.Cause == CausePaused:
		s.First = "End the pause, and " + goOn + " now."
	default:
		s.First = "Fix the cause, and " + goOn + " now."
	}
	return s
}

// lastEnd returns how the last process has ended; zero if it has not recorded that.
func (r Record) lastEnd() (end journal.EndedDetail) {
	if last := r.Entries[len(r.Entries)-1]; last.Kind == journal.Ended {
		_ = last.Decode(&end) // Replay has decoded it
	}
	return end
}

func (r Record) cause() Cause {
	switch last := r.Entries[len(r.Entries)-1]; {
	case last.Kind == journal.Ended && last.Result == EndedStopped:
		return cmp.Or(Cause(r.lastEnd().Cause), CauseError)
	case r.Control.Paused != nil:
		return CausePaused
	case endsAtWindow(last):
		return CauseWindow
	case last.Result == EndedInterrupted:
		return CauseInterrupted
	case last.Kind == journal.Ended, last.Result == EndedWaiting:
		return CauseWaiting
	}
	return CauseUnknown
}

// endsAtWindow reports whether an entry says that a process has ended because of --until.
func endsAtWindow(e journal.Entry) bool {
	var end journal.EndedDetail
	return e.Kind == journal.Ended && e.Result == EndedPaused && e.Decode(&end) == nil && Cause(end.Cause) == CauseWindow
}

// describeNodes says how many nodes were replaced, and what has become of those whose replacement is unfinished.
func (r Record) describeNodes(at Position) []string {
	what := at.Pass.Direction.Label()
	if at.Pass.Direction == journal.Forward {
		what = r.Plan.Problem.Noun()
	}

	sentences := []string{fmt.Sprintf("The %s has replaced %s so far.", what, CountReplaced(r.Plan, at.Pass, r.Entries))}
	var roll journal.OutcomeDetail
	if e := r.lastEntry(func(e journal.Entry) bool { return e.Action == RollID && e.Kind != journal.Note }); e.Kind == journal.Outcome {
		_ = e.Decode(&roll) // without it, the state of the nodes counts as unknown
	}
	var terminated, unknown, detached, returned []string
	for _, a := range at.OpenReplacements() {
		switch {
		case roll.Cleanup != nil && slices.Contains(roll.Cleanup.Detached, a.Node):
			detached = append(detached, a.Node)
		case at.Terminating[a.Node]:
			terminated = append(terminated, a.Node)
		case roll.Cleanup == nil:
			unknown = append(unknown, a.Node)
		default:
			returned = append(returned, a.Node)
		}
	}
	add := func(nodes []string, sentence string) {
		const most = 5
		them := "them"
		if len(nodes) == 1 {
			them = "it"
		}
		if more := len(nodes) - most; more > 0 {
			nodes = append(nodes[:most], "and "+humanize.Thousands(more)+" more")
		}
		if len(nodes) > 0 {
			sentences = append(sentences, strings.NewReplacer("NODES", strings.Join(nodes, ", "), "THEM", them).Replace(sentence))
		}
	}
	add(terminated, "Muster has asked the cloud to terminate NODES, and has not finished replacing THEM.")
	add(returned, "Muster has returned NODES to service.")
	add(detached, "Muster has uncordoned NODES, but left THEM detached from the instance group.")
	add(unknown, "Muster may have left NODES cordoned or detached.")
	if len(detached)+len(unknown) > 0 {
		sentences = append(sentences, "Do not repair that by hand. Continuing or rolling back repairs it.")
	}

	if extra := at.ExtraInstances(); extra > 0 {
		until := " until you continue."
		if at.Pass.Direction == journal.Forward && CanRollBack(r.Plan, at.Reached) {
			until = " until you continue or roll back."
		}
		sentences = append(sentences, describeExtraInstances(extra, len(unknown) == 0)+until)
	}

	return sentences
}

// restrictions returns what the operator must not do while a run is unfinished.
func restrictions(p plan.Problem) []string {
	switch p.Via {
	case plan.Lab:
		return nil
	case plan.Kops:
		return []string{"Do not run kops update or your pipelines until the run has ended."}
	}
	return []string{"Do not run kops update or your pipelines until the run has ended, except as Muster tells you to."}
}

// lastEntry returns the last entry that matches; zero if none does.
func (r Record) lastEntry(matches func(journal.Entry) bool) journal.Entry {
	return stateInput{entries: r.Entries}.lastEntryMatching(matches)
}
