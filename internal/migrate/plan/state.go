package plan

import (
	"math/bits"
	"strings"
)

// Class is how a worker finds the API, as fixed by its boot configuration.
type Class uint8

// The classes of workers.
const (
	// Gossip: reads the state store, finds seeds by cloud tag, and resolves names from the gossip records.
	Gossip Class = iota
	// Unresolved: requests its configuration from a name that nothing resolves. kOps
	// renders this when it finds no address; no such node ever joins.
	Unresolved
	// Hybrid: boots with the load balancer's addresses while the control plane
	// still gossips.
	Hybrid
	// None: boots with the load balancer's addresses; kOps distinguishes it from
	// Hybrid by the hash of its configuration, and replaces it.
	None
	// List: boots with the control plane's addresses, which muster-agent keeps
	// current in the hosts file.
	List

	classCount
)

var classNames = [classCount]string{"gossip", "unresolved", "hybrid", "none", "list"}

// String returns the class's name.
func (c Class) String() string {
	if c == controlPlane {
		return "control-plane"
	}
	return classNames[c]
}

// Classes is a set of classes.
type Classes uint8

const allClasses Classes = 1<<classCount - 1

// Set returns the set of the given classes.
func Set(classes ...Class) Classes {
	var s Classes
	for _, c := range classes {
		s |= 1 << c
	}
	return s
}

// Has reports whether c is in the set.
func (s Classes) Has(c Class) bool { return s&(1<<c) != 0 }

// Len returns the number of classes.
func (s Classes) Len() int { return bits.OnesCount8(uint8(s)) }

// Each iterates over the classes in order.
func (s Classes) Each(yield func(Class) bool) {
	for c := range classCount {
		if s.Has(c) && !yield(c) {
			return
		}
	}
}

// String returns the names of the classes, joined by +.
func (s Classes) String() string {
	var names []string
	for c := range s.Each {
		names = append(names, c.String())
	}
	return strings.Join(names, "+")
}

// State is an abstraction of a cluster at one moment: which classes of worker exist, and how many control-plane nodes
// of each kind. Two clusters with the same State have the same future. It is comparable, and [State.key] packs it into
// a number without loss.
//
// Plan files store that number and the [Model] fingerprint, which covers the names and the order of these fields.
type State struct {
	// The spec. A change takes effect with the next update.
	None   bool // spec.topology.dns.type is None
	Agent  bool // the worker groups install muster-agent
	Edited bool // someone else has changed the spec since the plan was made

	// The control plane.
	Members Members // nodes that are up
	Away    uint8   // nodes that are down and will be replaced
	Quiet   bool    // its launch templates do not use gossip
	Held    bool    // its IPs are stable: a replacement takes over its predecessor's address
	Serves  bool    // every node answers muster-agent at its listed address

	// The control plane's IAM role, where kOps rewrites it.
	ControlPlaneOldNodeup bool // a launch template runs nodeup 1.35 or older, which needs kms:GenerateRandom
	ControlPlaneDenied    bool // such a template exists, and the role itself lacks kms:GenerateRandom
	ControlPlanePolicy    bool // the temporary IAM policy grants kms:GenerateRandom

	// The workers, all groups together.
	Templates Classes // classes that the launch templates produce
	Live      Classes // classes of the running workers

	// The boothook of the instance groups in [Problem.PreserveHosts].
	BoothookMissing   bool // the spec of at least one group lacks the boothook
	BoothookUnapplied bool // the launch template of a worker group lacks the boothook

	// The API's load balancers. Nodes never use the Classic Load Balancer. NLB also stands for another cloud's load
	// balancer that workers can use.
	Classic bool // a Classic Load Balancer exists, for external clients
	Emptied bool // kOps has deregistered its targets, permanently
	Network bool
	API     bool // the API answers through the NLB
	Config  bool // kops-controller answers through the NLB
	Moved   bool // an NLB address differs from those in nodes' boot configurations
	Proven  bool // workers have reached every new API address

	// Whether the workers' IAM role has the permissions that only gossip needs to boot, such as listing instances and
	// reading the state store.
	Lookup       bool
	PolicyBridge bool // the temporary IAM policy grants those permissions

	// What publishes the API's names in the gossip mesh.
	Controller bool // dns-controller is deployed
	Pruning    bool // kOps's add-on no longer has dns-controller, so kOps deletes it unless it is protected
	Kept       bool // dns-controller is protected: it lacks the label by which kOps prunes
	Bridge     bool // a temporary gossip record has the load balancer's addresses

	// What the migration leaves behind.
	Ports bool // gossip ports are open between nodes
	Old   bool // old launch template versions, and the secrets in them, still exist
}

// ControlPlaneNodes counts control-plane nodes by whether they gossip, and by whether the gossip records have their
// current address (known) or not (stale).
type Members struct {
	GossipKnown, GossipStale, QuietKnown, QuietStale uint8
}

// maxMembers bounds each counter, so that a state packs into a number.
const maxMembers = 15

func (m Members) gossiping() uint8 { return m.GossipKnown + m.GossipStale }
func (m Members) quiet() uint8     { return m.QuietKnown + m.QuietStale }
func (m Members) known() uint8     { return m.GossipKnown + m.QuietKnown }
func (m Members) up() uint8        { return m.gossiping() + m.quiet() }

// each calls visit with every result of removing one node.
func (m Members) each(visit func(Members)) {
	for _, n := range []*uint8{&m.GossipKnown, &m.GossipStale, &m.QuietKnown, &m.QuietStale} {
		if *n > 0 {
			*n--
			visit(m)
			*n++
		}
	}
}

func (m Members) with(gossips, known bool) Members {
	switch {
	case gossips && known:
		m.GossipKnown++
	case gossips:
		m.GossipStale++
	case known:
		m.QuietKnown++
	default:
		m.QuietStale++
	}
	return m
}

// withRecordsUpdated returns the state with no stale gossip records if a working dns-controller corrects them, or if
// the control plane's addresses are stable.
func (s State) settled() State {
	if s.publishing() || s.Held {
		m := &s.Members
		m.GossipKnown, m.GossipStale = m.gossiping(), 0
		m.QuietKnown, m.QuietStale = m.quiet(), 0
	}
	return s
}

// withControlPlaneNodeReplaced returns the state after a node from the current launch template has replaced a
// control-plane node that was down.
func (s State) returned() State {
	s.Away--
	s.Members = s.Members.with(!s.Quiet, s.Held)
	return s.settled()
}

// isPublishing reports whether dns-controller is certain to work. It talks to the gossip peer on its own node and may
// be scheduled on any control-plane node, so all of them must gossip.
func (s State) publishing() bool {
	return s.Controller && s.Members.gossiping() > 0 && s.Members.quiet() == 0
}

// hasGossipWorkers reports whether any running worker, or any worker launch template, uses gossip.
func (s State) hasReaders() bool { return (s.Live | s.Templates).Has(Gossip) }

// hasPolicy reports whether any role has the plan's temporary IAM policy.
func (s State) hasPolicy() bool { return s.PolicyBridge || s.ControlPlanePolicy }

// key packs the state into a number, without loss; [stateOf] is its inverse.
func (s State) key() uint64 {
	k := uint64(s.Templates) | uint64(s.Live)<<8
	k = k<<4 | uint64(s.Members.GossipKnown)
	k = k<<4 | uint64(s.Members.GossipStale)
	k = k<<4 | uint64(s.Members.QuietKnown)
	k = k<<4 | uint64(s.Members.QuietStale)
	k = k<<2 | uint64(s.Away)
	for _, b := range s.flags() {
		k <<= 1
		if *b {
			k |= 1
		}
	}
	for i, b := range s.highFlags() {
		if *b {
			k |= 1 << (firstHighBit + i)
		}
	}
	return k
}

// stateOf unpacks a number that [State.key] returned.
func stateOf(k uint64) State {
	var s State
	for i, b := range s.highFlags() {
		*b = k>>(firstHighBit+i)&1 != 0
	}
	flags := s.flags()
	for i := len(flags) - 1; i >= 0; i-- {
		*flags[i] = k&1 != 0
		k >>= 1
	}
	s.Away = uint8(k & 3)
	k >>= 2
	s.Members = Members{uint8(k >> 12 & 15), uint8(k >> 8 & 15), uint8(k >> 4 & 15), uint8(k & 15)}
	k >>= 16
	s.Templates, s.Live = Classes(k), Classes(k>>8)
	return s
}

// flags returns pointers to the boolean fields, in the order in which key packs them.
func (s *State) flags() [20]*bool {
	return [...]*bool{
		&s.None, &s.Agent, &s.Edited, &s.Quiet, &s.Held, &s.Serves,
		&s.Classic, &s.Emptied, &s.Network, &s.API, &s.Config, &s.Moved, &s.Proven,
		&s.Lookup, &s.PolicyBridge, &s.Controller, &s.Pruning, &s.Bridge, &s.Ports, &s.Old,
	}
}

// firstHighBit is the first bit of a key that [releasedModel] does not use.
const firstHighBit = 54

// highFlags returns pointers to the boolean fields that key packs from firstHighBit on. New fields go at the end, so that the keys in
// stored plans keep their meaning.
func (s *State) highFlags() [6]*bool {
	return [...]*bool{&s.ControlPlaneOldNodeup, &s.ControlPlaneDenied, &s.ControlPlanePolicy, &s.Kept, &s.BoothookMissing, &s.BoothookUnapplied}
}
