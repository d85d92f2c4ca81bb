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
	// Publisher: the names that a node resolves from the overlay are published,
	// or what was last published stays true for as long as workers read it.
	Publisher
	// Quorum: at most one control-plane node is away.
	Quorum
	// Privilege: workers never have more permissions than when the plan began,
	// except by a bridge that the plan removes.
	Privilege
	// People: where a load balancer gave people an address of the API when the
	// plan began, one still does. It may be another one: people follow by exporting
	// their kubeconfig again. A step may leave them without one while it lasts, if
	// the plan announces it; see [Step].
	People

	invariantCount
)

var invariantNames = [invariantCount]string{"steady", "boot", "publisher", "quorum", "privilege", "people"}

// String returns the invariant's name.
func (i Invariant) String() string { return invariantNames[i] }

// Invariants returns the names of all invariants.
func Invariants() []string { return invariantNames[:] }

// breach is a violated invariant, with the class of worker concerned, or [controlPlane].
type breach struct {
	invariant Invariant
	class     Class
}

// breaches is a set of breaches.
type breaches uint64

// peopleOutage means that people have no address of the API.
var peopleOutage = breach{invariant: People}.bit()

// subjects is the number of values that a breach's class can have.
const subjects = uint(controlPlane) + 1

func (b breach) bit() breaches { return 1 << (uint(b.invariant)*subjects + uint(b.class)) }

func (b breaches) each(yield func(breach) bool) {
	for b != 0 {
		i := uint(bits.TrailingZeros64(uint64(b)))
		b &= b - 1
		if !yield(breach{Invariant(i / subjects), Class(i % subjects)}) {
			return
		}
	}
}

// violated returns the invariants that a state violates. start is the state in
// which the plan began.
func (p *Problem) violated(start, s State) (all breaches) {
	for c := range s.Live.Each {
		if p.paths(s, c) == 0 {
			all |= breach{Steady, c}.bit()
		}
	}
	all |= p.bootViolated(start, s)
	if j := s.effective(); j.hasReaders() && !j.publishing() && !j.Held && !(j.Bridge && j.balancerServes()) {
		all |= breach{Publisher, Gossip}.bit()
	}
	if s.Away > 1 {
		all |= breach{invariant: Quorum}.bit()
	}
	if s.Lookup && !start.Lookup {
		all |= breach{invariant: Privilege}.bit()
	}
	if start.servesPeople() && !s.servesPeople() {
		all |= breach{invariant: People}.bit()
	}
	return all | p.controlPlaneViolated(s)
}

// margin returns the fewest paths of any live worker in a state, and its class,
// among the classes whose Steady breach is in target.
func (p *Problem) margin(s State, target breaches) (fewest int, of Class) {
	fewest = math.MaxInt
	for c := range s.Live.Each {
		if n := bits.OnesCount8(uint8(p.paths(s, c))); n < fewest && target&(breach{Steady, c}.bit()) != 0 {
			fewest, of = n, c
		}
	}
	return fewest, of
}

// describeBreach returns the last line of a story.
func (p *Problem) describeBreach(b breach, s State) string {
	if b.class == controlPlane {
		return p.describeControlPlaneBreach(b.invariant)
	}
	worker := p.worker(s, b.class)
	switch b.invariant {
	case Steady:
		if b.class == Gossip {
			return fmt.Sprintf("%s still resolves the API to addresses that no longer exist -> it has lost the API", worker)
		}
		return fmt.Sprintf("%s has no working way to the API -> it has lost it", worker)
	case Boot:
		return p.describeBootBreach(s, b.class)
	case Publisher:
		return fmt.Sprintf("nobody publishes the API's names any more, and %s still takes them from the overlay -> the next control-plane node that is replaced leaves it with an address that leads nowhere", worker)
	case Quorum:
		return fmt.Sprintf("%d control-plane nodes are away at once -> etcd may have no quorum", s.Away)
	case People:
		return "no load balancer serves the API any more -> kubectl has no address of it, yours included"
	default:
		return "workers may now do more in the cloud than when the plan began"
	}
}
