package workloadtest

import (
	"slices"
	"strings"
	"time"
)

// Record is what has happened to a workload since [Start]. A pod counts as ready here if it really works: it is Ready, is not being
// deleted, is not about to crash, and its machine runs. So does a pod that is unready only because its dependency is down. A
// standby does not.
type Record struct {
	Replicas     int // ready pods that the workload wants now
	Ready        int
	ReadyAtStart int
	LeastReady   int
	Evictions    int // of ready pods
	// Lost counts those evictions that left the workload short of a pod, because no successor was ready yet.
	Lost int
	// MostPods is the highest number of pods at once, apart from those that were being deleted or had finished.
	MostPods int
	// MostReleased is the highest number of pods at once that a client had taken from their controller.
	MostReleased int
	// LongestDown is the longest time for which a workload that had a ready pod has had none.
	LongestDown time.Duration
	Succeeded   int  // pods of Jobs
	JobFailed   bool // a Job has exceeded its backoffLimit
	// Proven is true once a pod has been ready on a new node.
	Proven bool
	// MostMissingUnproven is the highest number of evicted pods that were missing at once before that. An eviction does not raise it
	// if all missing pods are from the same node and have no node to go to, since that node could not be drained otherwise.
	MostMissingUnproven int
	// SecondCrash is the first time at which a pod has crashed twice on a new node. BackOnOldNode is the first time after that at
	// which a pod has become ready on an old node. Each is zero until then.
	SecondCrash, BackOnOldNode time.Time
	// FirstCrash and BackAfterFirstCrash are the same for one crash.
	FirstCrash, BackAfterFirstCrash time.Time
}

// Termination is the end of a node's machine.
type Termination struct {
	Node    string
	At      time.Time
	Missing []Missing
	// Undrained has the ready pods that ended with the machine, apart from those of DaemonSets and Jobs.
	Undrained []string
	// Overtaken has the workloads that still missed pods of terminated nodes when the first pod was evicted from this one.
	Overtaken []string
}

// Missing counts the ready pods that were evicted from a node, and that their workload had not got back at the node's termination.
// The pods of a workload are interchangeable, so a pod counts only if no eviction from another node can account for it. A workload
// that has been scaled down misses fewer. Jobs and pods without a controller are never missing.
type Missing struct {
	Workload string
	Pods     int
	// WithoutNode is how many of them only waited for a node to go to.
	WithoutNode int
}

// Record returns the record of a workload.
func (c *Cluster) Record(key string) Record {
	defer c.enter()()

	w := c.mustFind(key)
	record := w.record
	record.Replicas = w.wantedReady()
	if !w.downSince.IsZero() {
		record.LongestDown = max(record.LongestDown, c.now.Sub(w.downSince))
	}

	return record
}

func (w *workload) wantedReady() int {
	if w.HasLeader {
		return min(1, w.Replicas)
	}

	return w.Replicas
}

// Released returns the keys of the pods that a client has taken from their controller, or that still have a label or annotation of
// Muster. It leaves out those that are being deleted.
func (c *Cluster) Released() []string {
	return c.keysOf(func(p *pod) bool {
		isMarked := hasKeyOfMuster(p.Labels) || hasKeyOfMuster(p.Annotations)
		return !p.isForeign && (p.isReleased() || isMarked)
	})
}

// ForeignPods returns the keys of the pods that a client has created, such as trial pods, and has not deleted.
func (c *Cluster) ForeignPods() []string {
	return c.keysOf(func(p *pod) bool { return p.isForeign })
}

func (c *Cluster) keysOf(selects func(*pod) bool) []string {
	defer c.enter()()

	var keys []string
	for _, p := range c.pods {
		if p.DeletionTimestamp == nil && selects(p) {
			keys = append(keys, p.key)
		}
	}

	return keys
}

func hasKeyOfMuster(values map[string]string) bool {
	for key := range values {
		if strings.HasPrefix(key, "muster.dev/") {
			return true
		}
	}

	return false
}

// History returns what has happened to a workload since [Start], an event a line, for the message of a failed test.
func (c *Cluster) History(key string) string {
	defer c.enter()()
	return strings.Join(c.mustFind(key).history, "\n")
}

func (c *Cluster) note(w *workload, event string) {
	if c.began {
		w.history = append(w.history, c.now.Format(time.TimeOnly)+" "+event)
	}
}

// Terminations returns the terminations so far, in order.
func (c *Cluster) Terminations() []Termination {
	defer c.enter()()
	return slices.Clone(c.terminations)
}

// Terminate ends the machine of a node. The deletion of its Node does the same, but comes later.
func (c *Cluster) Terminate(name string) {
	defer c.enter()()

	n := c.nodeByName[name]
	if n != nil {
		c.terminate(n)
	}
}

func (c *Cluster) terminate(n *node) {
	if n.terminated {
		return
	}
	n.terminated = true

	t := Termination{Node: n.name, At: c.now, Overtaken: n.overtaken}
	for _, w := range c.workloads {
		missing := w.missingFrom(n)
		if missing == 0 {
			delete(w.evictedFrom, n)
			continue
		}

		w.evictedFrom[n] = missing
		t.Missing = append(t.Missing, Missing{Workload: w.Key(), Pods: missing, WithoutNode: min(missing, w.countWithoutNode())})
	}

	for _, p := range n.pods {
		if p.works && p.workload.replacesPods() {
			t.Undrained = append(t.Undrained, p.key)
		}
		p.setWorks(false, c.now)
		c.watchReadiness(p.workload)
	}

	c.terminations = append(c.terminations, t)
}

// replacesPods reports whether a workload is meant to get an evicted pod back on another node.
func (w *workload) replacesPods() bool {
	return w.Kind == Deployment || w.Kind == ReplicaSet || w.Kind == StatefulSet || w.Kind == Custom
}

func (w *workload) missingFrom(n *node) int {
	missing := w.missing
	for other, evicted := range w.evictedFrom {
		if other != n {
			missing -= evicted
		}
	}

	return max(0, min(missing, w.evictedFrom[n]))
}

// countWithoutNode counts the pods that fit on no node. If there is one, those that have not been created yet would not fit either.
func (w *workload) countWithoutNode() int {
	count := 0
	for _, p := range w.pods {
		if p.node == nil && p.schedulingFailures > 0 {
			count++
		}
	}

	if count > 0 {
		count += max(0, w.Replicas-len(w.controlledPods()))
	}

	return count
}

// noteDrain takes note of the first eviction from a node.
func (c *Cluster) noteDrain(n *node) {
	if n == nil || n.draining || !n.cordoned {
		return
	}
	n.draining = true

	for _, w := range c.workloads {
		for from := range w.evictedFrom {
			if from.terminated && w.missingFrom(from) > 0 {
				n.overtaken = append(n.overtaken, w.Key())
				break
			}
		}
	}
}

// justNow is how long a client may take to notice that a pod is ready, and stays so.
const justNow = 15 * time.Second

// noteStart enters a pod in the account that has begun to work.
func (p *pod) noteStart(now time.Time) {
	w := p.workload
	if w.missing == 0 && !p.pairWithReleased() && w.Autoscaler != nil {
		w.gains = append(w.gains, now)
	}

	isFirstReturn := !p.node.isNew && !w.record.SecondCrash.IsZero() && w.record.BackOnOldNode.IsZero()
	if isFirstReturn {
		w.record.BackOnOldNode = now
	}
	if !p.node.isNew && !w.record.FirstCrash.IsZero() && w.record.BackAfterFirstCrash.IsZero() {
		w.record.BackAfterFirstCrash = now
	}

	p.setWorks(true, now)
}

// noteCrash enters a pod in the account whose container is about to crash.
func (p *pod) noteCrash(now time.Time) {
	w := p.workload
	if p.works {
		w.noteSetback(1, now)
	}

	p.crashes++
	if p.node.isNew && w.record.FirstCrash.IsZero() {
		w.record.FirstCrash = now
	}
	if p.crashes == 2 && p.node.isNew && w.record.SecondCrash.IsZero() {
		w.record.SecondCrash = now
	}
}

// pairWithReleased makes a pod the successor of a released pod that has none yet, and reports whether there is such a pod.
func (p *pod) pairWithReleased() bool {
	for _, old := range p.workload.pods {
		if old.isReleased() && old.works && old.double == nil {
			old.double, p.double = p, old
			return true
		}
	}

	return false
}

// takeSuccessor gives a released pod without a successor that of another released pod, since successors are interchangeable.
func (p *pod) takeSuccessor() {
	if !p.isReleased() || p.double != nil {
		return
	}

	for _, other := range p.workload.pods {
		if other.isReleased() && other.double != nil {
			p.double, other.double = other.double, nil
			p.double.double = p

			return
		}
	}
}

// noteRelease enters in the account that a pod has lost its controller.
func (w *workload) noteRelease() {
	released := len(w.activePods(nil)) - len(w.controlledPods())
	w.record.MostReleased = max(w.record.MostReleased, released)
}

// noteEviction enters a pod in the account that a client is about to evict or delete.
func (c *Cluster) noteEviction(p *pod) {
	w, now := p.workload, c.now
	if !p.works {
		return
	}

	w.record.Evictions++
	if !w.replacesPods() {
		return
	}

	// Of a released pod and its successor, either may go. The other then has the place of both.
	p.takeSuccessor()
	if p.double != nil {
		return
	}
	c.judgeLimit(p)

	// A client cannot count on a pod that has only just become ready, so such a gain makes up for an eviction.
	last := len(w.gains) - 1
	if last >= 0 && now.Sub(w.gains[last]) < justNow {
		w.gains = w.gains[:last]
		return
	}

	unavoidable := w.waitsForTerminationOf(p.node)
	before := w.missing
	w.missing++
	w.evictedFrom[p.node]++
	p.setWorks(false, now)

	if w.missing > before {
		w.record.Lost++
		c.judgeNamespace(p)
		w.missingOrigins = append(w.missingOrigins, p.node)
	}
	if !w.record.Proven && !unavoidable {
		w.record.MostMissingUnproven = max(w.record.MostMissingUnproven, w.missing)
	}
}

func (p *pod) setWorks(works bool, now time.Time) {
	if p.works == works {
		return
	}
	p.works = works

	w := p.workload
	if works {
		w.record.Ready++
		w.record.Proven = w.record.Proven || p.node.isNew
		w.missing--
	} else {
		w.record.Ready--
		w.record.LeastReady = min(w.record.LeastReady, w.record.Ready)
	}

	if !works && p.double != nil {
		p.double.double, p.double = nil, nil
	}

	w.settleAccount(now)
	w.timeOutage(now)
}

// settleAccount forgets the missing pods that the workload no longer wants. One that wants none is not down.
func (w *workload) settleAccount(now time.Time) {
	if w.Replicas == 0 {
		w.timeOutage(now)
	}

	w.missing = max(0, min(w.missing, w.wantedReady()-w.record.Ready))
	w.missingOrigins = w.missingOrigins[max(0, len(w.missingOrigins)-w.missing):]
	if w.missing == 0 {
		clear(w.evictedFrom)
	}
}
