package cloud

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// Serving returns how many targets get traffic and answer it. While none is healthy, a network load balancer sends to
// all ("fails open": AWS, "Health checks for Network Load Balancer target groups"), so targets that responded to a
// direct probe count.
func (l Listener) Serving() (n int) {
	if n = l.Healthy(); n > 0 {
		return n
	}
	for _, t := range l.Targets {
		if t.Answers {
			n++
		}
	}
	return n
}

// Works reports whether the target is healthy or responded to a direct probe.
func (t Target) Works() bool { return t.Health == TargetHealthy || t.Answers }

// HealthCheckInconclusive reports whether a target's "unhealthy" state is meaningless: the load balancer checks
// kops-controller's /healthz, which exists only from kOps 1.36 on
// (v1.35.2:cmd/kops-controller/pkg/server/server.go:123). The kOps version that the node was launched with counts, not
// the one that last updated the cluster.
func (o *Observation) HealthCheckInconclusive(l Listener, t Target) bool {
	if l.Port != kops.ControllerPort || !strings.HasSuffix(l.Check, "/healthz") || t.Health != TargetUnhealthy {
		return false
	}
	for _, g := range o.Groups {
		for _, i := range g.Living() {
			if i.ID == t.ID {
				launchedWith := i.LaunchedWith(g)
				return launchedWith == "" || isKopsBefore136OrUnknown(launchedWith)
			}
		}
	}
	return false
}

// AnyHealthCheckInconclusive reports whether [Observation.HealthCheckInconclusive] is true for any target of a
// listener.
func (o *Observation) AnyHealthCheckInconclusive(l Listener) bool {
	return slices.ContainsFunc(l.Targets, func(t Target) bool { return o.HealthCheckInconclusive(l, t) })
}

// ServesHealthz reports whether a group is known to have a kops-controller that answers /healthz.
func (g Group) ServesHealthz() bool {
	return g.Role == cluster.RoleControlPlane && slices.ContainsFunc(g.Living(), func(i Instance) bool { return !isKopsBefore136OrUnknown(i.LaunchedWith(g)) })
}

// LaunchedWith returns the version of kOps whose nodeup an instance booted with; empty if unknown.
func (i Instance) LaunchedWith(g Group) string {
	boot := i.Boot
	if boot == nil && i.Generation == GenerationNew {
		boot = g.Template.Boot
	}
	if boot == nil {
		return ""
	}
	return boot.KopsVersion
}

func isKopsBefore136OrUnknown(version string) bool {
	release, err := kops.ParseRelease(version)
	return err != nil || !release.Has(kops.ControllerHealthz)
}

// StrictCheckPath marks the health check that Muster gives the API's target groups while a control-plane node is replaced. By it, any later
// process can restore kOps's. An API server that waits for etcd passes kOps's check, and fails this one.
const StrictCheckPath = "/muster-handover"

func (l Listener) hasStrictCheck() bool { return l.Check == "HTTPS "+StrictCheckPath }

// HasStrictCheck reports whether any listener of the API has the check of [StrictCheckPath].
func (o *Observation) HasStrictCheck() bool {
	lb, _ := o.APIBalancer()
	return slices.ContainsFunc(lb.Listeners, Listener.hasStrictCheck)
}

// PassingStrictCheck returns the instances that pass the check of [StrictCheckPath] behind each listener of the API. If there is any, an
// API server that waits for etcd gets no requests. It returns none if one of those listeners has another check.
func (o *Observation) PassingStrictCheck() (ids []string) {
	lb, _ := o.APIBalancer()
	isAPIServer := func(t Target) bool { return t.Port == kops.APIPort }

	listeners, passed := 0, map[string]int{}
	for _, l := range lb.Listeners {
		if l.Port != kops.APIPort && !slices.ContainsFunc(l.Targets, isAPIServer) {
			continue
		}

		listeners++
		for _, t := range l.Targets {
			if l.hasStrictCheck() && t.Health == TargetHealthy {
				passed[t.ID]++
			}
		}
	}

	for id, n := range passed {
		if n == listeners {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)

	return ids
}
