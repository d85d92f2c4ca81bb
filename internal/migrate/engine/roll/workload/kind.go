package workload

import (
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/observe/nextpod"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// This file gives package podmove the facts with which it judges a pod.

// A judgement is how a pod moves.
type judgement struct {
	podmove.Move
	// workload is the pod's workload. It has only its Ref if it cannot be read.
	workload nextpod.Owner
	// unknown is a fact that is lacking, without which the rest is not valid; nil if there is none.
	unknown *fact
}

// judgePod says how a pod moves, when some other pods of its workload are evicted already.
func (d *decider) judgePod(p *observedPod, evicted int) judgement {
	return d.judgePodBy(settled, p, evicted)
}

// judgePodBy is [decider.judgePod] with owners that may have been read some time ago.
func (d *decider) judgePodBy(oldest time.Duration, p *observedPod, evicted int) (j judgement) {
	owner := func(ref health.Ref) nextpod.Owner {
		maxAge := oldest
		if ref.Is("Job") { // whose retries each eviction uses up
			maxAge = recent
		}

		f, known := d.ownerFact(ref, maxAge)
		if !known {
			j.unknown = &f
		}
		f.owner.Ref = ref

		return f.owner
	}

	namespace := func() (nextpod.Namespace, error) {
		f, known := d.fact(read{kind: readNamespace, about: health.Ref{Namespace: p.Namespace}}, settled)
		if !known {
			j.unknown = &f
		}
		if f.isDenied() {
			d.noteCannotSurge("list Services and PodDisruptionBudgets")
		}

		return f.namespace, f.err
	}

	j.Move = podmove.Judge(p.described, podmove.Context{Now: d.now, Owner: owner, Namespace: namespace, KindServesNodes: d.kindServesNodes(p), Evicted: evicted})
	if j.Way == podmove.Surges || j.Way == podmove.IsEvicted {
		j.workload = owner(p.workload)
	}

	return j
}

func (d *decider) kindServesNodes(p *observedPod) bool {
	return p.described.MayEndWithNode() && slices.Contains(d.ledger.KindsOfNodes, p.described.Kind())
}

// noteKinds remembers the kinds of pods that end with their nodes, for as long as their budgets and their age show that.
func (d *decider) noteKinds(workload health.Ref) {
	for _, p := range d.seen.byWorkload[workload] {
		if d.kindServesNodes(p) {
			continue
		}

		if ends, _ := d.endsWithNode(p); ends {
			d.ledger.KindsOfNodes = append(d.ledger.KindsOfNodes, p.described.Kind())
		}
	}
}

// endsWithNode reports whether a pod needs no successor, because its operator runs it for its node alone.
func (d *decider) endsWithNode(p *observedPod) (ends, known bool) {
	if !p.described.MayEndWithNode() {
		return false, true
	}

	j := d.judgePod(p, 0)
	return j.unknown == nil && j.Way == podmove.EndsWithNode, j.unknown == nil
}
