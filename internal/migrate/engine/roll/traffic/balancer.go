package traffic

import (
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// A source is a Service or an Auto Scaling group that has load balancers.
type source struct {
	// service is nil for a group, and group is then its ID.
	service *service
	group   string
	// name continues "the load balancer of".
	name string
}

func groupSource(id, name string) source { return source{group: id, name: "instance group " + name} }

// A balancer is one set of targets, whose number has to be kept.
type balancer struct {
	source
	// health has the state of each target; nil if the load balancer cannot be asked.
	health map[string]cloud.TargetHealth
	// needsPods is true if a target works only through one of pods. Otherwise every node passes traffic on.
	needsPods bool
	pods      []*Pod
	// toPods is true if the pods themselves are the targets.
	toPods bool
	// isSelective is true if some old targets have failed its health check too, so that not every new one has to pass it.
	isSelective bool
}

// targetOf returns the ID under which a load balancer knows a worker, or a pod on it.
func (b balancer) targetOf(w *Worker, p *Pod) string {
	if b.toPods && p != nil {
		return p.ip
	}
	return w.ID
}

// balancersOf returns a balancer for each target group of a source. isKnown is false if those could not be read.
func (v *view) balancersOf(from source, groups []cloud.TargetGroup, isKnown bool) []balancer {
	if !isKnown {
		groups = []cloud.TargetGroup{{}}
	}

	var all []balancer
	for _, g := range groups {
		b := balancer{source: from, toPods: from.service != nil && from.service.toPods}
		if isKnown {
			b.health = map[string]cloud.TargetHealth{}
		}

		ports := map[int]bool{}
		for _, t := range g.Targets {
			_, err := netip.ParseAddr(t.ID)
			b.toPods = err == nil
			b.health[t.ID], ports[t.Port] = t.Health, true
		}

		switch {
		case from.service == nil:
			b.pods = v.podsAt(ports)
		case from.service.local || b.toPods:
			b.pods = v.podsOf(from.service)
		}
		b.needsPods = len(b.pods) > 0

		key := from.name + "/" + g.Name
		v.selective[key] = v.selective[key] || v.hasFailingOldTarget(b)
		b.isSelective = v.selective[key]

		all = append(all, b)
	}

	return all
}

func (v *view) podsOf(s *service) (pods []*Pod) {
	for _, p := range v.podsByNamespace[s.namespace] {
		if s.selects(p) {
			pods = append(pods, p)
		}
	}

	return pods
}

// podsAt returns the pods that answer at some ports of their own nodes, and of no others.
func (v *view) podsAt(ports map[int]bool) (pods []*Pod) {
	isUsed := func(port int) bool { return ports[port] }

	for _, p := range v.podsWithHostPorts {
		if slices.ContainsFunc(p.hostPorts, isUsed) {
			pods = append(pods, p)
		}
	}
	for _, s := range v.services {
		if s.local && slices.ContainsFunc(s.nodePorts, isUsed) {
			pods = append(pods, v.podsOf(&s)...)
		}
	}

	return pods
}
