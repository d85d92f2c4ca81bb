package traffic

import (
	"context"
	"time"
)

// Reliance is how much the load balancers of its group rely on a worker.
type Reliance int

// The degrees of [Reliance], in ascending order.
const (
	// Unused workers get no traffic.
	Unused Reliance = iota
	// Used workers share it with others.
	Used
	// Alone means that a load balancer has no other target.
	Alone
)

// Reliances returns the reliance on each worker of a group, by the latest observation. group is the ID, and name that of the instance group.
func (g *Guard) Reliances(ctx context.Context, group, name string) (map[string]Reliance, error) {
	services, err := g.reader.listServices(ctx)
	if err != nil {
		return nil, err
	}
	a, err := g.reader.readTargets(ctx, groupSource(group, name))
	if err != nil {
		return nil, err
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	// What was only allowed is not going to happen any more.
	v := g.view
	v.now, v.services, v.leftGroup, v.evicted = time.Now(), services, nil, nil

	// In doubt, an outdated worker gets traffic, and its successor does not.
	isUsed := func(b balancer, w *Worker, p *Pod) bool {
		return v.serves(b, w, p) || w.Outdated && v.mayServe(b, w, p)
	}

	reliances := map[string]Reliance{}
	for _, w := range v.workers {
		reliances[w.ID] = Unused
	}
	for _, b := range v.balancersOf(a.source, a.groups, a.isKnown) {
		used := v.targetWorkers(b, isUsed)
		for w := range used {
			reliances[w.ID] = max(reliances[w.ID], Used)
			if len(used) == 1 {
				reliances[w.ID] = Alone
			}
		}
	}

	return reliances, nil
}
