package podmove

import (
	"time"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
)

// A Way is how a pod leaves its node.
type Way int

// The ways.
const (
	// Stays is for a static pod and a DaemonSet's, which no drain evicts.
	Stays Way = iota
	// Surges means that its successor starts first.
	Surges
	// IsEvicted means that it is down until its successor is ready.
	IsEvicted
	// EndsWithNode means that it is evicted when its budget allows that, and needs no successor.
	EndsWithNode
	// IsAwaited means that an eviction would end its work for good, so it has to finish.
	IsAwaited
	// IsLost means that nothing would create it again, so only the operator can let it go.
	IsLost
)

// A Move is what it takes to get a pod off its node.
type Move struct {
	Way Way
	// Why is a clause that gives the reason for the way. It is empty for [Stays], for [Surges], and for a pod that [IsEvicted] and whose
	// kind of workload never surges.
	Why string
	// Obstacle is the kind of that reason for a pod whose kind of workload could surge.
	Obstacle Obstacle
	// Answer is the value of --ignore-pod that matches the pod, and all others of its kind and parent.
	Answer string
}

// Context has the objects around a pod. [Judge] asks only for those that it needs.
type Context struct {
	Now time.Time
	// Owner returns the pod's controller or its workload. One that cannot be read has only its Ref.
	Owner func(health.Ref) nextpod.Owner
	// Namespace returns the pod's namespace, or why that cannot be read.
	Namespace func() (nextpod.Namespace, error)

	// KindServesNodes is true if a pod with the same [Pod.Kind] has had the way [EndsWithNode]. An operator deletes the budget that shows
	// this when the node is cordoned, and the pods of a new node are young.
	KindServesNodes bool
	// Evicted counts the pods of the same Job that were evicted, and that it has yet to count as failed.
	Evicted int
}

// longLived is an age that the pods which an operator starts on a node for one task do not reach.
const longLived = 24 * time.Hour

// Judge says how a pod leaves its node.
func Judge(p Pod, c Context) Move {
	m := Move{Answer: p.Workload.Pattern()}

	switch {
	case p.staysOnNode:
		m.Way = Stays
	case p.MayEndWithNode() && servesItsNode(p, c):
		m.Way, m.Why, m.Answer = EndsWithNode, "its operator runs it for its node alone", p.Kind()
	case p.RunsOnce:
		m.Way, m.Why = judgeWork(p, c)
	case p.IsLost():
		m.Way, m.Why = IsLost, "it has no controller, so nothing creates it again"
	default:
		m.Way, m.Obstacle, m.Why = judgeService(p, c)
	}

	if m.Way == IsAwaited {
		m.Answer = answerForWork(p, c)
	}

	return m
}

// servesItsNode reports whether a pod that was made for its node is a part of that node, as Longhorn's instance manager is, and no task.
func servesItsNode(p Pod, c Context) bool {
	switch {
	case p.asksToStay, p.hasDeadline, RunsTasks(p.Owner), keepsReplicas(p, c):
		return false
	case c.KindServesNodes, hasOwnBudget(p, c):
		return true
	case p.RunsOnce:
		return c.Now.Sub(p.Created) >= longLived
	}

	// Somebody may have pinned an application to its node through the custom resource.
	return isNamedLike(p.Owner.Kind, "DaemonSet")
}

// judgeWork judges a pod that the kubelet does not start again.
func judgeWork(p Pod, c Context) (Way, string) {
	switch {
	case p.asksToStay:
		return IsAwaited, "has an annotation that asks not to evict it"
	case !p.HasOwner():
		return IsAwaited, "has no controller that would run it again"
	case p.Owner.IsCustom():
		return judgeOperatorsPod(p, c)
	case !p.Owner.Is("Job"): // such as an executor of Spark, which its driver replaces
		return IsEvicted, ""
	}

	// A Job that cannot be read is taken to have the default number of retries.
	job := c.Owner(p.Owner)
	if job.IsRead() && !job.Gone && job.Job.Retries <= c.Evicted {
		return IsAwaited, "its eviction would make the Job fail"
	}

	return IsEvicted, ""
}

// judgeOperatorsPod tells a task from a server. Operators set restartPolicy Never for both, because they restart pods themselves. Age alone
// shows nothing, since a training or a stream may run for weeks.
func judgeOperatorsPod(p Pod, c Context) (Way, string) {
	if p.isSafeToEvict {
		return IsEvicted, ""
	}

	mayBeServer := !p.hasDeadline && !RunsTasks(p.Owner)
	isLongLived := c.Now.Sub(p.Created) >= longLived
	if mayBeServer && (keepsReplicas(p, c) || isLongLived && hasOwnBudget(p, c)) {
		return IsEvicted, ""
	}

	return IsAwaited, "it is unknown whether its " + p.Owner.Kind + " would run it again"
}

// RunsTasks reports whether the kind of an owner shows that its pods serve nobody, and end by themselves.
func RunsTasks(owner health.Ref) bool { return isNamedLike(owner.Kind, "Job", "Run", "Workflow") }

// IsTask reports whether a pod is one of a Job or the like, which serves nobody. An operator's pod may be a server, although it runs once.
func IsTask(runsOnce bool, owner health.Ref) bool {
	return runsOnce && (!owner.IsCustom() || RunsTasks(owner))
}

// keepsReplicas reports whether a pod's owner says how many pods it keeps running.
func keepsReplicas(p Pod, c Context) bool {
	owner := c.Owner(p.Owner)
	return owner.HasReplicas && !owner.Gone
}

// judgeService judges a pod that its controller keeps running.
func judgeService(p Pod, c Context) (_ Way, _ Obstacle, why string) {
	if health.HashLabel(p.Workload) == "" {
		return IsEvicted, NoObstacle, ""
	}

	obstacle, why := whyNoSurge(p, c)
	if obstacle != NoObstacle {
		return IsEvicted, obstacle, why
	}

	return Surges, NoObstacle, ""
}
