package limit

import "time"

// The planning figures for replacing one worker.
const (
	Boot  = 3 * time.Minute // from the launch until the node is available
	Drain = time.Minute     // from the first eviction until the evicted pods have stopped, and their successors are ready
	// overhead is cluster validation and the delays around a drain.
	overhead = 25 * time.Second

	// PerWorker is how long one replacement counts against the limit.
	PerWorker = Boot + Drain + overhead

	// Successors is what Muster adds to a replacement by starting the next pods before it stops the old ones.
	Successors = 45 * time.Second
	// TrafficWait is what a replacement adds if it has to wait until a load balancer uses a new target.
	TrafficWait = 3 * time.Minute
	// SecondHalf is what the pods that have stayed for the soak need afterwards.
	SecondHalf = 2 * time.Minute
)

// The planning figures for a group whose successors are launched together.
const (
	// PilotsFitOnCanary is the number of workers up to which one pod of each workload has room on the canary.
	PilotsFitOnCanary = 4
	// WorkersPerMinute is how many workers add a minute, since their calls and their workloads' turns follow each other.
	WorkersPerMinute = 50
)

// The planning figures for a rollback, in which the pods of a workload move one after the other. They are from the simulation with AWS's delays.
const (
	// SlowBoot is [Boot] for the last of several nodes.
	SlowBoot = 230 * time.Second
	// MoveAllPods passes from the moment that all successors are there until the old nodes are gone.
	MoveAllPods = 4 * time.Minute
	// PerRollbackBatch is the time of one batch in a group with a limit.
	PerRollbackBatch = 335 * time.Second
	// ReturnPods is what the pods that have moved need to return to old workers that still run. Each of those adds PerReturningWorker.
	ReturnPods         = 150 * time.Second
	PerReturningWorker = time.Second
)

// Progress is how far the replacement of one instance group has got.
type Progress struct {
	Name string
	Old  int // nodes to replace
	New  int // new nodes that are available
}

// Estimate returns how long it takes to replace the old nodes if each takes perWorker: first a canary in each group that has no new
// node, then the rest. Its cost is linear in the number of nodes and groups.
func Estimate(l Limits, groups []Progress, perWorker time.Duration) (canaries, rest time.Duration) {
	first, others := make([]Progress, len(groups)), make([]Progress, len(groups))
	for i, g := range groups {
		canary := 0
		if g.New == 0 {
			canary = min(g.Old, 1)
		}
		first[i] = Progress{Name: g.Name, Old: canary, New: g.New}
		others[i] = Progress{Name: g.Name, Old: g.Old - canary, New: g.New + canary}
	}
	return time.Duration(l.countRounds(first)) * perWorker, time.Duration(l.countRounds(others)) * perWorker
}

// countRounds counts the batches that replace the old nodes. A run has a sliding window instead, which comes to the same if all
// replacements take equally long.
func (l Limits) countRounds(groups []Progress) (rounds int) {
	batches := func(nodes, atOnce int) int { return (nodes + max(atOnce, 1) - 1) / max(atOnce, 1) }

	limited := 0
	for _, g := range groups {
		b := l.Groups[g.Name]
		rounds = max(rounds, batches(g.Old, b.Total()))
		if !b.Together {
			limited += g.Old
		}
	}

	return max(rounds, batches(limited, l.Total))
}
