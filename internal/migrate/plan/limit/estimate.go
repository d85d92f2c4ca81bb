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
// replacements take equally long. Groups take turns for each place in a batch.
func (l Limits) countRounds(groups []Progress) (rounds int) {
	type group struct {
		Progress
		limit int
		round int // the last in which it had a turn
		free  int // places that it may still take in that round
	}
	var queue []*group
	available := 0
	for _, g := range groups {
		available += g.New
		if g.Old > 0 {
			queue = append(queue, &group{Progress: g, limit: max(l.Groups[g.Name].Total(), 1)})
		}
	}
	for len(queue) > 0 {
		rounds++
		var full []*group
		for free := Batch(available, max(l.Total, 1)); free > 0 && len(queue) > 0; free-- {
			g := queue[0]
			queue = queue[1:]
			if g.round != rounds {
				g.round, g.free = rounds, Batch(g.New, g.limit)
			}
			g.free--
			g.Old--
			g.New++
			available++
			switch {
			case g.Old == 0:
			case g.free == 0:
				full = append(full, g)
			default:
				queue = append(queue, g)
			}
		}
		queue = append(queue, full...)
	}
	return rounds
}
