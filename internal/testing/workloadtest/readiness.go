package workloadtest

import (
	"time"

	corev1 "k8s.io/api/core/v1"
)

// How long a readiness probe takes to change its verdict: on average half a period, and two more for the failure threshold of 3.
const (
	probeNoticesSuccess = probePeriod / 2
	probeNoticesFailure = probePeriod/2 + 2*probePeriod
)

// handOver is how long a standby takes to get the lock.
const handOver = time.Second

// probe runs the readiness probe until it succeeds. A pod that is merely slow gets the same events as one that never will be ready
// (pkg/kubelet/prober/prober.go).
func (c *Cluster) probe(p *pod, readyAt time.Time) {
	if p.Status.Phase != corev1.PodRunning {
		return
	}

	delay := min(probePeriod, readyAt.Sub(c.now))
	if delay <= 0 && !p.isHung && !c.suffers(p, NeverReady) {
		c.finishStarting(p)
		return
	}

	if delay <= 0 {
		delay = probePeriod
	}
	c.warnUnready(p)
	c.whileAlive(p, delay, func() { c.probe(p, readyAt) })
}

func (c *Cluster) warnUnready(p *pod) {
	c.warn(p.reference(), "Unhealthy", "Readiness probe failed: HTTP probe failed with statuscode: 503")
}

// finishStarting makes a pod ready, unless it has to wait for its dependency or for the lock.
func (c *Cluster) finishStarting(p *pod) {
	w := p.workload
	p.hasStarted = true
	p.lacksDependency = w.DependsOn != "" && !c.find(w.DependsOn).serves()
	c.updateReadiness(p)

	if w.HasLeader {
		c.watchReadiness(w)
	} else {
		p.noteStart(c.now)
	}

	c.planFailure(p)
}

// planFailure schedules the crash or the hang of a pod that has begun to work.
func (c *Cluster) planFailure(p *pod) {
	started := p.container().State.Running.StartedAt

	switch {
	case c.suffers(p, CrashLater):
		c.whileAlive(p, p.imageOf.WorksFor, func() { c.crash(p, started) })
	case c.suffers(p, HangLater):
		c.whileAlive(p, p.imageOf.WorksFor, func() {
			p.isHung = true
			p.workload.noteSetback(1, c.now)
			p.setWorks(false, c.now)
			c.updateReadiness(p)
		})
	case p.workload.CrashesEvery > 0:
		c.whileAlive(p, p.workload.CrashesEvery, func() {
			p.failures = 0
			c.crash(p, started)
		})
	}
}

// updateReadiness reports the verdict of the readiness probe on a pod that has started.
func (c *Cluster) updateReadiness(p *pod) {
	if !p.hasStarted || p.gone || p.node.terminated {
		return
	}

	isStandby := p.workload.HasLeader && p.workload.leader != p
	ready := !p.lacksDependency && !isStandby && !p.isHung
	if !ready {
		c.warnUnready(p)
	}
	if ready != p.isReady() {
		c.setContainer(p, p.container().State, ready)
	}
}

// serves reports whether a workload, which may be nil, has a pod that answers requests.
func (w *workload) serves() bool {
	if w == nil {
		return false
	}

	for _, p := range w.pods {
		if p.isReady() && p.isAlive() {
			return true
		}
	}

	return false
}

func (c *Cluster) addDependent(w *workload) {
	if w.DependsOn == "" {
		return
	}
	c.dependents[w.DependsOn] = append(c.dependents[w.DependsOn], w)

	dependency := c.find(w.DependsOn)
	if dependency != nil {
		c.watchReadiness(dependency)
	}
}

// watchReadiness lets a workload's standbys and dependents react to a change of its pods.
func (c *Cluster) watchReadiness(w *workload) {
	if w.HasLeader && !w.electionDue {
		w.electionDue = true
		c.after(handOver, func() {
			w.electionDue = false
			c.elect(w)
		})
	}

	hasDependents := len(c.dependents) > 0 && len(c.dependents[w.Key()]) > 0
	if !hasDependents || w.serves() == w.served {
		return
	}

	serves, since := !w.served, c.now
	w.served, w.servedSince = serves, since

	delay := probeNoticesFailure
	if serves {
		delay = probeNoticesSuccess
	}
	c.after(delay, func() {
		if w.served == serves && w.servedSince.Equal(since) {
			c.tellDependents(w)
		}
	})
}

func (c *Cluster) tellDependents(w *workload) {
	for _, dependent := range c.dependents[w.Key()] {
		for _, p := range dependent.pods {
			p.lacksDependency = !w.served
			c.updateReadiness(p)
		}
	}
}

// elect gives the lock to the oldest standby if the leader has crashed or been told to stop.
func (c *Cluster) elect(w *workload) {
	former := w.leader
	if former != nil && former.isAlive() && former.hasStarted {
		return
	}

	w.leader = nil
	if former != nil {
		c.updateReadiness(former)
	}

	for _, p := range w.pods {
		if p.isAlive() && p.hasStarted {
			w.leader = p
			c.updateReadiness(p)
			p.noteStart(c.now)

			return
		}
	}
}
