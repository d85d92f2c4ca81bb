package workload

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// daemonKey names the pods of one DaemonSet in one pool of nodes.
type daemonKey struct {
	owner Ref
	pool  string
}

// judgeDaemonSets returns the DaemonSets that work on all old nodes of a pool, and on none of its new ones. No drain evicts their pods,
// but each termination would take one away for good.
func (w *Watch) judgeDaemonSets(ctx context.Context) (all []roll.Absence) {
	pools := map[daemonKey][]*observedPod{}
	for owner, pods := range w.seen.byOwner {
		if !owner.isDaemonSet() || w.abandoned[owner] {
			continue
		}
		for _, p := range pods {
			if n := w.seen.nodes[p.node]; n.healthy && p.isLive() && !p.critical {
				key := daemonKey{owner, n.pool}
				pools[key] = append(pools[key], p)
			}
		}
	}

	waits := map[daemonKey]*wait{}
	byName := func(a, b daemonKey) int {
		return cmp.Or(compareRefs(a.owner, b.owner), strings.Compare(a.pool, b.pool))
	}
	for _, key := range slices.SortedFunc(maps.Keys(pools), byName) {
		s, isShort := w.shortfallOfDaemonSet(key.owner, pools[key])
		if !isShort {
			continue
		}
		if p := s.down[0]; w.Ignores(p.Namespace, p.Name) {
			if p.trouble.kind != noTrouble {
				w.giveUp(key.owner, ignoredByOperator)
			}
			continue
		}

		waits[key] = cmp.Or(w.daemons[key], &wait{})
		if absence := w.judge(ctx, waits[key], s); !w.abandons(key.owner, key.owner, absence) {
			all = append(all, absence)
		}
	}
	w.daemons = waits
	return all
}

// shortfallOfDaemonSet compares a DaemonSet's pods on the old and the new nodes of a pool.
func (w *Watch) shortfallOfDaemonSet(owner Ref, pods []*observedPod) (s shortfall, isShort bool) {
	for _, p := range pods {
		n := w.seen.nodes[p.node]
		switch {
		case n.new && p.up, n.old && !p.up:
			return shortfall{}, false // it works on new nodes, or was broken before
		case n.new:
			s.down = append(s.down, p)
		case n.old:
			s.nodes = append(s.nodes, p.node)
		}
	}

	s.workload, s.patterns = owner, []string{pods[0].pattern}
	s.up, s.level = len(s.nodes), len(s.nodes)+len(s.down)
	return s, len(s.nodes) > 0 && len(s.down) > 0
}
