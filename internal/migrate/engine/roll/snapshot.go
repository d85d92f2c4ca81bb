package roll

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// Snapshot is one observation of a cluster.
type Snapshot struct {
	// Time is when the observation began. The roll sets it.
	Time time.Time
	// Unknown says why the observation is incomplete. If it is set, the fields below are not used.
	Unknown string
	// Fatal is a reason to stop at once, because waiting cannot help.
	Fatal string

	// Groups are the instance groups of the control plane, and those of the workers that the roll may replace.
	Groups []Group
	// Failures concern the whole cluster, such as a system-cluster-critical pod that is not ready.
	Failures []Failure
	// Etcd says why the API server does not consider etcd ready; empty if it does.
	Etcd string
	// Causes are the cluster's own reasons for its failures, such as a webhook that refuses new pods. They fail nothing themselves.
	Causes []Failure
	// Absences are the workloads whose pods are moving.
	Absences []Absence
	// Soak is about the workloads that have yet to prove themselves on new workers.
	Soak Soak
	// Rollouts are the critical DaemonSets that are replacing their pods, if that may hold the roll up.
	Rollouts []Rollout
}

// withoutSuccessor leaves out the instance that a [Handover] or an [EarlyHandover] has launched, for as long as the old one is there. It
// is no node, and cannot become one.
func (s Snapshot) withoutSuccessor() Snapshot {
	isOldNode := func(i Instance) bool { return i.Outdated && i.Node != nil }
	isSuccessor := func(i Instance) bool { return !i.Outdated && i.Node == nil }

	s.Groups = slices.Clone(s.Groups)
	for n, g := range s.Groups {
		if g.ControlPlane && slices.ContainsFunc(g.Instances, isOldNode) {
			s.Groups[n].Instances = slices.DeleteFunc(slices.Clone(g.Instances), isSuccessor)
		}
	}
	return s
}

// Failure is one reason why a cluster does not pass validation.
type Failure struct {
	// Subject is what fails, such as "pod kube-system/coredns-0". It stays the same while Reason changes.
	Subject string
	// Reason continues the sentence, such as "is pending".
	Reason string
}

func (f Failure) String() string { return f.Subject + " " + f.Reason }

// Group is an instance group.
type Group struct {
	Name         string
	ControlPlane bool
	// GoesLast puts a control-plane group's nodes after the others, unless they are broken.
	GoesLast bool
	// Desired is how many nodes it should have. For the control plane it is at least what the spec says.
	Desired int
	// Budget is what its spec's rollingUpdate allows.
	Budget limit.Budget
	// Room is how many extra instances it may have at once, by the account's quota and the free addresses; 0 if no such limit is known.
	Room int
	// Instances leaves out those that are shutting down.
	Instances []Instance
	// LaunchFailure is the cloud's reason why it lacks instances; usually empty.
	LaunchFailure string
}

// Instance is a machine of a group.
type Instance struct {
	ID       string
	Addr     string    // private IP address
	Launched time.Time // zero if unknown
	// Outdated instances are to be replaced.
	Outdated bool
	// Detached instances still run, but no longer count for their group's size.
	Detached bool
	// Stopped instances do not run.
	Stopped bool
	// Spot instances may be taken back by the cloud at any time.
	Spot bool
	// Warm instances wait in the group's warm pool. They are not nodes.
	Warm bool
	// Karpenter is true if Karpenter manages the instance. It is then never really detached: a NodeClaim launches its replacement.
	Karpenter bool
	// StaysRegistered is true if [Cloud.Deregister] leaves the instance in its load balancers.
	StaysRegistered bool
	// Balanced is true for a worker whose group has load balancers. The [Cloud] then decides when it leaves them, and says so itself.
	Balanced bool
	// Node is nil if the instance has not registered.
	Node *Node
	// Target is set for a control-plane instance that the roll keeps out of the API load balancer while it boots.
	Target *Target
}

// Node is the Kubernetes Node of an instance.
type Node struct {
	Name string
	// Problem says why the node fails validation, such as "is not Ready"; empty if it passes.
	Problem string
	// AwaitsTest is true if that is only a test which has no result yet. The time that the test takes counts towards [Options.MinReady].
	AwaitsTest bool
	// Restarting is true if a [Rollout] that advances is restarting one of its pods, and the cluster reports no trouble with that pod.
	Restarting bool
	// StallsRollout is true if a [Rollout] has given a node from before the roll a pod that does not work.
	StallsRollout bool
	// Interrupted is true while a worker is about to end without the roll, as after a Spot Instance's interruption notice.
	Interrupted bool
	// Cordoned is true whoever cordoned it, and Draining if a roll has also begun to drain it.
	Cordoned, Draining bool
	// Tainted nodes have kOps's taint for nodes that are scheduled for replacement.
	Tainted bool
	// Closed nodes have the taint with which pods are put back.
	Closed bool
}

// Target is a control-plane instance as a target of the API load balancer.
type Target struct {
	Registered     bool
	APIServerReady bool
	// StrictCheck is true while the health check is one that an API server fails as long as it waits for etcd. Guarded is true if another
	// instance passes that check, so that such an API server gets no requests.
	StrictCheck, Guarded bool
	// OnlyAPI is true if no other load balancer sends to the instance. This one reaches only static pods and a DaemonSet's, which
	// a drain leaves.
	OnlyAPI bool
}

// failure returns why an instance fails validation; false if it passes.
func (i Instance) failure() (Failure, bool) {
	switch {
	case i.Stopped:
		return Failure{"instance " + i.ID, "is stopped"}, true
	case i.Node == nil:
		return Failure{"instance " + i.ID, "has not registered as a Node"}, true
	case i.Node.Problem != "":
		return Failure{nodeSubject + i.Node.Name, i.Node.Problem}, true
	}
	return Failure{}, false
}

func (i Instance) isHealthy() bool { return !i.Stopped && i.Node != nil && i.Node.Problem == "" }

func (i Instance) isInterrupted() bool { return i.Node != nil && i.Node.Interrupted }

// MissingCount returns how many instances the group has yet to launch.
func (g Group) MissingCount() int {
	n := g.Desired
	for _, i := range g.Instances {
		if !i.Detached && !i.Warm {
			n--
		}
	}
	return max(n, 0)
}
