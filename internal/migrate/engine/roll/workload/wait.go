package workload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// A wait is what one process remembers of the wait for an owner's pods. Times are zero while they do not apply.
type wait struct {
	// since is when the pods last came closer to being back.
	since time.Time
	// troubleSince is when the present trouble began, and nodelessSince when a pod was first without a node.
	troubleSince, nodelessSince time.Time
	// uncreatedSince is when the owner was first seen to lack a pod, and not to create it.
	uncreatedSince time.Time
	// restartsExcused are the restarts up to the last time when the pods may have lacked another workload.
	restartsExcused int

	// rolledOut is how many of the missing pods a rollout is starting under another owner.
	rolledOut int

	// rebounds has the successors that have been up on a drained node.
	rebounds map[podID]bool

	// owner is the owner as last read, and ownerErr why the last read has failed.
	owner    ownerState
	ownerErr error
	// event is what the latest event of the object eventOf said at the time eventRead.
	event     trouble
	eventOf   types.UID
	eventRead time.Time

	// absence is what the roll was last told.
	absence roll.Absence
	// returning is true once the pods are being put back.
	returning bool
}

const (
	// maxNodeWait bounds the wait of a pod for a node, however many nodes are on their way.
	maxNodeWait = time.Hour
	// eventInterval is how long a pod must have been down before its events are read, and the time between two reads.
	eventInterval = 20 * time.Second
	// A crash loop is lasting after this many restarts, which take the kubelet about two minutes.
	lastingRestarts = 4
)

// A shortfall is the evidence of one observation about the missing pods of an owner.
type shortfall struct {
	workload Ref
	// up and level are how many pods are up, and how many should be.
	up, level int
	// nodes are the old nodes that have, or had, the missing pods.
	nodes    []string
	patterns []string
	// down are the pods that should take their place, and rejected those that a kubelet has ended.
	down, rejected []*observedPod
	// leaving is true if an evicted pod still terminates, and draining if its drain still waits for that.
	leaving, draining bool
	proven, runsOnce  bool
	// rollingOut is true if a rollout is starting pods in place of the missing ones.
	rollingOut bool
	// nodeExpected is true if a node is on its way, or will be once an old node is terminated.
	nodeExpected bool
	// othersStarting is true if pods of other workloads, which this one may need, have yet to come back.
	othersStarting bool
}

// needs returns what the missing pods wait for.
func (s shortfall) needs() roll.Need {
	nodeless, afterRemoval := 0, 0
	for _, p := range s.down {
		if p.trouble.kind == unschedulable || p.rebounded {
			nodeless++
		}
		if p.trouble.isCrowdedOut() && s.proven || p.rebounded {
			afterRemoval++
		}
	}

	switch {
	case len(s.down) == 0 && s.leaving && !s.rollingOut, len(s.down) > 0 && afterRemoval == len(s.down):
		return roll.NeedsRemoval
	case len(s.down) > 0 && nodeless == len(s.down):
		return roll.NeedsNode
	}
	return roll.NeedsTime
}

// worst returns the pod that says most about the shortfall; nil if no pod has been created.
func (s shortfall) worst() (worst *observedPod) {
	for _, p := range s.down {
		if worst == nil || p.trouble.kind > worst.trouble.kind {
			worst = p
		}
	}
	if len(s.rejected) > 0 && (worst == nil || worst.trouble.kind == noTrouble) {
		return s.rejected[0]
	}
	return worst
}

// judge updates a wait with the evidence of an observation, and returns what to tell the roll.
func (w *Watch) judge(ctx context.Context, wt *wait, s shortfall) roll.Absence {
	now, need, pod := w.seen.began, s.needs(), s.worst()
	wt.since = cmp.Or(wt.since, now)
	t := w.findTrouble(ctx, wt, s, pod)
	if need == roll.NeedsRemoval {
		t.kind = noTrouble
	}

	// Time does not count while the cause is the roll's own doing, and has a deadline of its own.
	waitsForNode := t.kind == unschedulable
	waitsForOthers := s.othersStarting && (t.kind == crashing || t.kind == refused && pod == nil)
	stillServes := pod != nil && pod.rebounded && w.seen.nodes[pod.node].healthy
	if s.draining && len(s.down) == 0 || stillServes || waitsForNode || waitsForOthers || wt.absence.Needs == roll.NeedsNode {
		wt.since = now
	}
	if t.kind == noTrouble || waitsForNode && s.nodeExpected || waitsForOthers || wt.troubleSince.IsZero() {
		wt.troubleSince = now
	}

	deadline, allowance := wt.since.Add(w.Timeout), time.Duration(0)
	if pod != nil {
		allowance = pod.startup
	}
	deadline = deadline.Add(allowance)
	if waitsForNode {
		wt.nodelessSince = cmp.Or(wt.nodelessSince, now)
		deadline = wt.nodelessSince.Add(maxNodeWait)
	} else {
		wt.nodelessSince = time.Time{}
	}

	lasting := t.kind != noTrouble && t.patience > 0 && now.Sub(wt.troubleSince) >= t.patience
	if t.kind == crashing && !s.runsOnce { // a Job has a limit of its own, after which it is finished
		if waitsForOthers {
			wt.restartsExcused = pod.restarts
		}
		lasting = pod.restarts >= max(lastingRestarts, wt.restartsExcused+crashingRestarts)
	}
	overdue := !now.Before(deadline)
	if overdue && t.text == "" && pod != nil && pod.node != "" && !pod.ready {
		t.text = describeLateStart(pod)
	}

	wt.absence = roll.Absence{
		Failure: roll.Failure{Subject: s.workload.String(), Reason: describeShortfall(s, pod, t)},
		Nodes:   s.nodes, IgnorePods: s.patterns, Needs: need, Until: deadline,
		Stuck: t.kind != noTrouble || overdue || wt.returning, Lasting: lasting || overdue, Overdue: overdue && !lasting,
		KeptAllPods: s.workload.isDaemonSet(),
	}
	return wt.absence
}

// findTrouble returns why a pod is not up, or without a pod why the owner creates none.
func (w *Watch) findTrouble(ctx context.Context, wt *wait, s shortfall, pod *observedPod) trouble {
	switch {
	case pod != nil && pod.trouble.kind != noTrouble:
		return pod.trouble
	case pod != nil && pod.rebounded:
		return trouble{text: "tolerates the cordon, and moves only when that node is gone"}
	case pod != nil && (pod.ready || pod.node == ""):
		return trouble{}
	case pod != nil:
		return w.readEvent(ctx, wt, pod.Namespace, pod.UID)
	case s.leaving, s.rollingOut:
		return trouble{}
	case wt.ownerErr != nil:
		return trouble{text: "has not been created, and it is unknown why: " + quote("", wt.ownerErr.Error())}
	case wt.owner.refusal != "":
		return troubleOfCreation(wt.owner.refusal)
	}
	return w.readEvent(ctx, wt, s.workload.Namespace, wt.owner.uid)
}

// readEvent returns what the latest event of an object says against it. Most pods are up before it makes a request.
func (w *Watch) readEvent(ctx context.Context, wt *wait, namespace string, uid types.UID) trouble {
	now := w.seen.began
	if uid != wt.eventOf {
		wt.event, wt.eventOf, wt.eventRead = trouble{}, uid, now.Add(eventInterval) // an ordinary start takes longer than one interval
	}
	if uid == "" || now.Sub(wt.eventRead) < eventInterval {
		return wt.event
	}

	wt.eventRead = now
	event, err := latestEvent(ctx, w.Client, namespace, uid)
	if err != nil {
		w.reportDenial(err, "why some pods do not start", "list events")
		return wt.event
	}
	wt.event = troubleOfEvent(event)
	return wt.event
}

// describeLateStart says how far a pod has got that has run out of time, if no event says more or Muster may not read events.
func describeLateStart(pod *observedPod) string {
	if pod.waiting != "" {
		return "has not started: " + quote("", pod.waiting)
	}
	return "is not ready"
}

// describeShortfall continues a sentence that begins with the workload.
func describeShortfall(s shortfall, pod *observedPod, t trouble) string {
	why := t.text
	switch {
	case pod != nil && pod.node != "":
		why = fmt.Sprintf("pod %s on node %s %s", pod.Name, pod.node, cmp.Or(why, "is starting"))
	case pod != nil:
		why = fmt.Sprintf("pod %s %s", pod.Name, cmp.Or(why, "has not been scheduled yet"))
	case s.rollingOut:
		why = "a rollout is starting new pods"
	case s.leaving:
		why = "an evicted pod is still terminating"
	default:
		why = "a new pod " + cmp.Or(why, "has not been created")
	}
	return fmt.Sprintf("has %d of %d pods ready: %s", s.up, s.level, why)
}
