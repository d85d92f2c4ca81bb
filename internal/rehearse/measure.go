package rehearse

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
	"github.com/muster-dev/muster/internal/rehearse/labexec"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
	"github.com/muster-dev/muster/internal/timing"
)

// reportProbeStats reports the probers' figures to Progress, twice a second.
func (r *rehearsal) reportProbeStats(ctx context.Context) {
	for range timing.Ticks(ctx, 500*time.Millisecond) {
		r.cfg.Progress.Watch(r.sumAPIProbeStats())
	}
}

func (r *rehearsal) sumAPIProbeStats() ProbeStats {
	p := ProbeStats{Working: make(map[probe.Path]int)}
	for _, w := range r.evidence.PerNode {
		p.Workers++
		o, err := r.measurementOf(w.Name, nil)
		if err != nil {
			continue // finishEvidence reports it
		}
		for _, path := range o.Working {
			p.Working[path]++
		}
		for _, f := range o.Figures {
			p.Sent += f.Sent
			p.Failed += f.Failed
			p.Longest = max(p.Longest, f.Longest)
		}
	}
	return p
}

// recordStart records in the report the initial nodes and processes, and which workers gossip or have not joined.
func (r *rehearsal) recordStart(layout lab.Layout) error {
	r.evidence.Nodes = len(layout.Nodes)
	if layout.LoadBalancer.IsValid() {
		r.evidence.Procs++
	}
	for _, n := range layout.Nodes {
		running, err := r.lab.Running(n.Name)
		if err != nil {
			return err
		}
		r.evidence.Procs += len(running)
	}
	for _, n := range layout.Workers() {
		gossip, err := r.gossipOn(n.Name)
		if err != nil {
			return err
		}
		r.evidence.PerNode = append(r.evidence.PerNode, evidence.Worker{Name: n.Name, Group: n.Group, GossipBefore: gossip})
	}
	return r.recordUnjoinedWorkers()
}

// gossipOn returns the processes that gossip on a node, named as they would be in the real cluster.
func (r *rehearsal) gossipOn(node string) (evidence.Gossip, error) {
	g, err := labgate.GossipOn(r.lab, node)
	if r.cfg.Plan.Problem.Via != plan.Lab {
		for i, p := range g.Processes {
			g.Processes[i] = strings.Replace(p, string(lab.Peer), "simulated protokube", 1)
		}
	}
	return g, err
}

// A measurement is the probe results of a worker and of its replacements.
type measurement struct {
	lab.Observation
	stalledLosses []probe.Loss // those that the stalls explain; they are not in Losses
}

// measurementOf sums the API probe results of the original worker named place and of all its replacements.
func (r *rehearsal) measurementOf(place string, stalls stall.History) (all measurement, err error) {
	of := r.lab.RemovedWorkers()
	for _, n := range r.lab.Layout().Workers() {
		if labexec.OriginalWorker(n.Group, n.Name) != place {
			continue
		}
		if of[n.Name], err = r.lab.Observe(n.Name); err != nil {
			return all, err
		}
		all.Working = append(all.Working, of[n.Name].Working...)
	}
	for _, name := range slices.Sorted(maps.Keys(of)) {
		if o := of[name]; labexec.OriginalWorker(o.Group, name) == place {
			all.add(o, stalls)
		}
	}
	slices.Sort(all.Working)
	all.Working = slices.Compact(all.Working)
	return all, nil
}

// add adds one worker's API probe results, and sets apart the outages that stalls of this machine explain.
func (m *measurement) add(o lab.Observation, stalls stall.History) {
	m.Figures, m.Failures = sumFigures(m.Figures, o.Figures), append(m.Failures, o.Failures...)
	for _, loss := range o.Losses {
		if len(stalls) > 0 && stalls.ExplainsLoss(loss, o.Failures) {
			m.stalledLosses = append(m.stalledLosses, loss)
		} else {
			m.Losses = append(m.Losses, loss)
		}
	}
}

// sumFigures adds the probe counts in more to those in all for the same path to the API, and keeps the longest outage.
func sumFigures(all, more []probe.Figures) []probe.Figures {
	for _, f := range more {
		i := slices.IndexFunc(all, func(a probe.Figures) bool { return a.Path == f.Path })
		if i < 0 {
			all = append(all, f)
			continue
		}
		a := &all[i]
		a.Sent, a.Failed, a.LastErr = a.Sent+f.Sent, a.Failed+f.Failed, cmp.Or(f.LastErr, a.LastErr)
		a.Longest, a.LongestM = max(a.Longest, f.Longest), max(a.LongestM, f.LongestM)
	}
	return all
}

// finishEvidence completes the rehearsal's report: probe results, remaining gossip, pass criteria and verdict.
func (r *rehearsal) finishEvidence() error {
	var gossiping []string
	gossip := make(map[string]evidence.Gossip) // by place
	for _, n := range r.lab.Layout().Nodes {
		g, err := r.gossipOn(n.Name)
		if err != nil {
			return err
		}
		if g.Any() {
			gossiping = append(gossiping, n.Name)
		}
		if place := labexec.OriginalWorker(n.Group, n.Name); !gossip[place].Any() {
			gossip[place] = g
		}
	}
	e := &r.evidence
	e.Workers, e.Stalls, r.ended = len(e.PerNode), r.lab.Stalls(), time.Now()
	var failures []probe.Sample
	for i := range e.PerNode {
		w := &e.PerNode[i]
		o, err := r.measurementOf(w.Name, e.Stalls)
		if err != nil {
			return err
		}
		w.Paths, w.Losses, w.StalledLosses, w.GossipAfter = o.Figures, o.Losses, o.stalledLosses, gossip[w.Name]
		if s, ok := r.unjoined[w.Name]; ok {
			w.Losses = slices.Insert(w.Losses, 0, s.asAPIOutage())
		}
		failures = append(failures, o.Failures...)
		if w.GossipAfter.Any() {
			e.Gossip++
		}
		if len(w.Losses) > 0 {
			e.Lost++
		}
		for _, f := range w.Paths {
			e.Probes.Sent += f.Sent
			e.Probes.Failed += f.Failed
		}
	}
	e.Rules = r.evaluateRules(failures, gossiping)
	r.setVerdict()
	return nil
}
