package workload

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"
)

// This file estimates whether a pilot's successor would get a new node. If it went to an old one, the pod would have moved for nothing.

// room is what a node has for pods, or what one pod takes of it.
type room struct{ pods, milliCPU, memory int64 }

func requestsOf(p *corev1.Pod) room {
	requests := resourcehelper.PodRequests(p, resourcehelper.PodResourcesOptions{})
	return room{1, requests.Cpu().MilliValue(), requests.Memory().Value()}
}

func (r room) without(other room) room {
	return room{r.pods - other.pods, r.milliCPU - other.milliCPU, r.memory - other.memory}
}

func (r room) isOverdrawn() bool { return r.pods < 0 || r.milliCPU < 0 || r.memory < 0 }

type vacancy struct {
	node *corev1.Node
	room room
}

// vacancies has the room that is left on the new nodes.
type vacancies struct {
	seen   *observation
	nodes  map[string]*corev1.Node
	byPool map[string][]*vacancy
}

// newVacancies returns the room that neither a successor nor the pods of the next drains need.
func (d *decider) newVacancies(nodes []corev1.Node) vacancies {
	v := vacancies{seen: d.seen, nodes: map[string]*corev1.Node{}, byPool: map[string][]*vacancy{}}
	oldNodes := d.oldNodesByPool()

	for n := range nodes {
		object, state := &nodes[n], d.seen.nodes[nodes[n].Name]
		v.nodes[object.Name] = object

		if state.new && state.healthy && !state.cordoned && len(oldNodes[state.pool]) > 0 {
			v.byPool[state.pool] = append(v.byPool[state.pool], &vacancy{object, d.roomOn(object, oldNodes[state.pool][0])})
		}
	}

	isPlaced := map[podID]bool{}
	for _, e := range d.ledger.Entries {
		for _, m := range e.Moves {
			if s := d.seen.pods[m.Successor]; s != nil && s.node != "" {
				isPlaced[m.Pod] = true
			} else if p := d.seen.pods[m.Pod]; p != nil && m.IsPilot {
				isPlaced[m.Pod] = v.take(p)
			}
		}
	}

	for _, pool := range slices.Sorted(maps.Keys(oldNodes)) {
		for _, name := range d.drainedNext(oldNodes[pool]) {
			for _, p := range d.seen.byNode[name] {
				if d.canSoak(p) && !p.unwatched && !isPlaced[p.podID] {
					v.take(p)
				}
			}
		}
	}

	return v
}

// oldNodesByPool returns the old nodes, those with the most pods first.
func (d *decider) oldNodesByPool() map[string][]string {
	names := slices.Collect(maps.Keys(d.seen.nodes))
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(len(d.seen.byNode[b]), len(d.seen.byNode[a])), cmp.Compare(a, b))
	})

	byPool := map[string][]string{}
	for _, name := range names {
		if n := d.seen.nodes[name]; n.old {
			byPool[n.pool] = append(byPool[n.pool], name)
		}
	}

	return byPool
}

// roomOn returns what is left of a new node. Pods need not state their requests, so it gets at most half as many again as the fullest old
// node has.
func (d *decider) roomOn(n *corev1.Node, fullest string) room {
	has := n.Status.Allocatable
	left := room{min(has.Pods().Value(), int64(len(d.seen.byNode[fullest])*3+1)/2), has.Cpu().MilliValue(), has.Memory().Value()}

	for _, p := range d.seen.byNode[n.Name] {
		if p.live || p.terminating {
			left = left.without(p.requests)
		}
	}

	return left
}

// drainedNext returns those of a pool's old nodes for whose pods room is kept. That is none if all are leaving, since each has a successor.
func (d *decider) drainedNext(old []string) []string {
	leaving := slices.DeleteFunc(slices.Clone(old), func(name string) bool {
		return !d.seen.nodes[name].detached && !d.seen.nodes[name].draining
	})

	othersAreAboutToLeave := len(leaving) == 1 && d.seen.nodes[leaving[0]].leavesWithAll && !d.seen.nodes[leaving[0]].draining
	switch {
	case len(leaving) == len(old) || othersAreAboutToLeave:
		return nil
	case len(leaving) == 0:
		return old[:1]
	}
	return leaving
}

// take reserves room for a pod on a new node that is like its own, and reports whether there is one.
func (v vacancies) take(p *observedPod) bool {
	own := v.nodes[p.node]
	if own == nil {
		return false
	}

	for _, free := range v.byPool[v.seen.nodes[p.node].pool] {
		left := free.room.without(p.requests)
		isInOtherZone := free.node.Labels[corev1.LabelTopologyZone] != own.Labels[corev1.LabelTopologyZone]
		if left.isOverdrawn() || hasFurtherTaint(free.node, own) || isInOtherZone && p.described.HasClaims() {
			continue
		}

		if suits, _ := p.affinity.Match(free.node); suits { // the API server has validated it
			free.room = left
			return true
		}
	}

	return false
}

// hasFurtherTaint reports whether a new node has a taint that an old one lacks, as it does until its agents have started.
func hasFurtherTaint(n, old *corev1.Node) bool {
	return slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return !slices.ContainsFunc(old.Spec.Taints, func(other corev1.Taint) bool { return other.MatchTaint(&t) })
	})
}
