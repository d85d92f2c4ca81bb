package plan

import (
	"fmt"
	"math"
	"math/bits"
)

// Invariant is what must hold in every reachable state.
type Invariant uint8

// The invariants.
const (
	// Steady: each live node has a working path to the API.
	Steady Invariant = iota
	// Boot: a node that is launched from a group's current template can join, and a
	// live one that reboots still finds the API and follows its changes.
	Boot
	// Publisher: the gossip records that a node resolves are kept up to date, or stay correct for as long as workers
	// read them.
	Publisher
	// Quorum: at most one control-plane node is down.
	Quorum
	// Privilege: workers never have more permissions than when the plan began, except through a temporary IAM policy
	// that the plan removes.
	Privilege
	// ExternalClients: if a load balancer served the API to external clients when the plan began, one still does. It
	// may be a different one, to which clients move before the operator approves the deletion of the old one.
	ExternalClients

	invariantCount
)

var invariantNames = [invariantCount]string{"steady", "boot", "publisher", "quorum", "privilege", "people"}

// String returns the invariant's name.
func (i Invariant) String() string { return invariantNames[i] }

// consequences describes the effect of violating each invariant, by name.
var consequences = map[string]string{
	Steady.String():          "a running node loses the API",
	Boot.String():            "a new or rebooted node cannot join",
	Publisher.String():       "a node depends on gossip records that are no longer updated",
	Quorum.String():          "more than one control-plane node is down",
	Privilege.String():       "workers gain cloud permissions",
	ExternalClients.String(): "kubectl and CI lose the API",
}

// DescribeViolation returns what a violation means, and the invariant's name to look it up by.
func DescribeViolation(invariant string) string {
	return fmt.Sprintf("%s (invariant %q)", consequences[invariant], invariant)
}

// Invariants returns the names of all invariants.
func Invariants() []string { return invariantNames[:] }

// breach is a violated invariant, with the class of worker concerned, or [controlPlane].
type breach struct {
	invariant Invariant
	class     Class
}

// breaches is a set of breaches.
type breaches uint64

// externalClientOutage means that external clients cannot reach the API.
var externalClientOutage = breach{invariant: ExternalClients}.bit()

// breachClassCount is the number of values that a breach's class can have.
const breachClassCount = uint(controlPlane) + 1

// bit returns the bit that stands for this violation, an invariant and a class of node, in a set of violations.
func (b breach) bit() breaches { return 1 << (uint(b.invariant)*breachClassCount + uint(b.class)) }

// each iterates over the invariant violations in the set.
func (b breaches) each(yield func(breach) bool) {
	for b != 0 {
		i := uint(bits.TrailingZeros64(uint64(b)))
		b &= b - 1
		if !yield(breach{Invariant(i / breachClassCount), Class(i % breachClassCount)}) {
			return
		}
	}
}

// violations returns the invariants that a state violates. start is the state in
// which the plan began.
func (p *Problem) violations(start, s State) (all breaches) {
	for c := range s.RunningWorkers.Each {
		if p.paths(s, c) == 0 {
			all |= breach{Steady, c}.bit()
		}
	}
	all |= p.bootViolations(start, s)
	if j := s.effective(); j.hasGossipWorkers() && !j.isPublishing() && !j.StableControlPlaneIPs && !(j.TemporaryRecord && j.balancerServes()) {
		all |= breach{Publisher, Gossip}.bit()
	}
	if s.ControlPlaneDown > 1 {
		all |= breach{invariant: Quorum}.bit()
	}
	if s.WorkersCanListInstances && !start.WorkersCanListInstances {
		all |= breach{invariant: Privilege}.bit()
	}
	if start.servesExternalClients() && !s.servesExternalClients() {
		all |= breach{invariant: ExternalClients}.bit()
	}
	return all | p.controlPlaneViolations(s)
}

// fewestPaths returns the fewest working paths to the API of any running worker in a state, and that worker's class. It
// considers only the classes for which target, the violations to look for, has a [Steady] violation.
func (p *Problem) fewestPaths(s State, target breaches) (fewest int, of Class) {
	fewest = math.MaxInt
	for c := range s.RunningWorkers.Each {
		if n := bits.OnesCount8(uint8(p.paths(s, c))); n < fewest && target&(breach{Steady, c}.bit()) != 0 {
			fewest, of = n, c
		}
	}
	return fewest, of
}

// describeBreach says how state s violates a safety invariant, as the last line of a counterexample.
func (p *Problem) describeBreach(b breach, s State) string {
	if b.class == controlPlane {
		return p.describeControlPlaneBreach(b.invariant)
	}
	worker := p.describeWorker(b.class)
	switch b.invariant {
	case Steady:
		if b.class == Gossip {
			return fmt.Sprintf("%s still resolves the API to addresses that no longer exist -> it has lost the API", worker)
		}
		return fmt.Sprintf("%s has no working address of the API -> it has lost the API", worker)
	case Boot:
		return p.describeBootBreach(s, b.class)
	case Publisher:
		return fmt.Sprintf("nothing updates the API's gossip records any more, and %s still depends on them -> it gets a dead address when a control-plane node is replaced", worker)
	case Quorum:
		return fmt.Sprintf("%d control-plane nodes are down at once -> etcd may lose its quorum", s.ControlPlaneDown)
	case ExternalClients:
		return "no load balancer serves the API any more -> kubectl and CI lose the API"
	default:
		return "workers have more cloud permissions than before the plan"
	}
}
