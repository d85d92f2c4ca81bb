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

// ClassSet returns the set of the given classes.
func ClassSet(classes ...Class) Classes {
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
// Plan files store that number, so a change to the order of these fields needs a new [Model].
type State struct {
	// The spec. A change takes effect with the next update.
	SpecDNSNone        bool // spec.topology.dns.type is None
	SpecHasAgent       bool // the worker groups install muster-agent
	SpecEditedByOthers bool // someone else has changed the spec since the plan was made

	// The control plane.
	ControlPlane                 ControlPlaneNodes // nodes that are up
	ControlPlaneDown             uint8             // nodes that are down and will be replaced
	ControlPlaneTemplateNoGossip bool              // its launch templates do not use gossip
	StableControlPlaneIPs        bool              // its IPs are stable: a replacement takes over its predecessor's address
	ControlPlaneServesAgent      bool              // every node answers muster-agent at its listed address

	// The control plane's IAM role, where kOps rewrites it.
	ControlPlaneOldNodeup       bool // a launch template runs nodeup 1.35 or older, which needs kms:GenerateRandom
	ControlPlaneRoleLacksRandom bool // such a template exists, and the role itself lacks kms:GenerateRandom
	ControlPlaneTemporaryPolicy bool // the temporary IAM policy grants kms:GenerateRandom

	// The workers, all groups together.
	WorkerTemplates Classes // classes that the launch templates produce
	RunningWorkers  Classes // classes of the running workers

	// The boothook of the instance groups in [Problem.PreserveHosts].
	BoothookMissing   bool // the spec of at least one group lacks the boothook
	BoothookUnapplied bool // the launch template of a worker group lacks the boothook

	// The API's load balancers. Nodes never use the Classic Load Balancer. NLB also stands for another cloud's load
	// balancer that workers can use.
	SpecHasClassic bool // spec.api.loadBalancer.class is Classic
	// ClassUnapplied: a rollback has restored the class, and the control plane's launch templates still have the NLB's name.
	ClassUnapplied          bool
	ClassicLBExists         bool // a Classic Load Balancer exists, for external clients
	ClassicLBEmptied        bool // it has no targets
	NLBExists               bool
	NLBServesAPI            bool // the API answers through the NLB
	NLBServesKopsController bool // kops-controller answers through the NLB
	NLBAddressChanged       bool // an NLB address differs from those in nodes' boot configurations
	EndpointsVerified       bool // workers have reached every new API address

	// Whether the workers' IAM role has the permissions that only gossip needs to boot, such as listing instances and
	// reading the state store.
	WorkersCanListInstances bool
	WorkersTemporaryPolicy  bool // the temporary IAM policy grants those permissions

	// What publishes the API's names in the gossip mesh.
	DNSControllerDeployed  bool // dns-controller is deployed
	DNSControllerPruning   bool // kOps's add-on no longer has dns-controller, so kOps deletes it unless it is protected
	DNSControllerProtected bool // dns-controller is protected: it lacks the label by which kOps prunes
	TemporaryRecord        bool // a temporary gossip record has the load balancer's addresses

	// What the migration leaves behind.
	GossipPortsOpen          bool // gossip ports are open between nodes
	OldTemplateVersionsExist bool // old launch template versions, and the secrets in them, still exist
}

// ControlPlaneNodes counts control-plane nodes by whether they gossip, and by whether the gossip records have their
// current address (known) or not (stale).
type ControlPlaneNodes struct {
	GossipKnown, GossipStale, NoGossipKnown, NoGossipStale uint8
}

// MaxControlPlaneNodes bounds each counter, so that a state packs into a number.
const MaxControlPlaneNodes = 15

func (m ControlPlaneNodes) WithGossip() (nodes uint8)    { return m.GossipKnown + m.GossipStale }
func (m ControlPlaneNodes) WithoutGossip() (nodes uint8) { return m.NoGossipKnown + m.NoGossipStale }
func (m ControlPlaneNodes) countInGossipRecords() (nodes uint8) {
	return m.GossipKnown + m.NoGossipKnown
}
func (m ControlPlaneNodes) Total() (nodes uint8) { return m.WithGossip() + m.WithoutGossip() }

// eachWithOneRemoved calls visit with every result of removing one node.
func (m ControlPlaneNodes) eachWithOneRemoved(visit func(ControlPlaneNodes)) {
	for _, n := range []*uint8{&m.GossipKnown, &m.GossipStale, &m.NoGossipKnown, &m.NoGossipStale} {
		if *n > 0 {
			*n--
			visit(m)
			*n++
		}
	}
}

// plusOne returns the counts with one more node. known says whether the gossip records have its current address.
func (m ControlPlaneNodes) plusOne(gossips, known bool) ControlPlaneNodes {
	switch {
	case gossips && known:
		m.GossipKnown++
	case gossips:
		m.GossipStale++
	case known:
		m.NoGossipKnown++
	default:
		m.NoGossipStale++
	}
	return m
}

// WithRecordsUpdated returns the state with no stale gossip records if a working dns-controller corrects them, or if
// the control plane's addresses are stable.
func (s State) WithRecordsUpdated() State {
	if s.isPublishing() || s.StableControlPlaneIPs {
		m := &s.ControlPlane
		m.GossipKnown, m.GossipStale = m.WithGossip(), 0
		m.NoGossipKnown, m.NoGossipStale = m.WithoutGossip(), 0
	}
	return s
}

// withControlPlaneNodeReplaced returns the state after a node from the current launch template has replaced a
// control-plane node that was down.
func (s State) withControlPlaneNodeReplaced() State {
	s.ControlPlaneDown--
	s.ControlPlane = s.ControlPlane.plusOne(!s.ControlPlaneTemplateNoGossip, s.StableControlPlaneIPs)
	return s.WithRecordsUpdated()
}

// isPublishing reports whether dns-controller is certain to work. It talks to the gossip peer on its own node and may
// be scheduled on any control-plane node, so all of them must gossip.
func (s State) isPublishing() bool {
	return s.DNSControllerDeployed && s.ControlPlane.WithGossip() > 0 && s.ControlPlane.WithoutGossip() == 0
}

// hasGossipWorkers reports whether any running worker, or any worker launch template, uses gossip.
func (s State) hasGossipWorkers() bool { return (s.RunningWorkers | s.WorkerTemplates).Has(Gossip) }

func (s State) anyRoleHasTemporaryIAMPolicy() bool {
	return s.WorkersTemporaryPolicy || s.ControlPlaneTemporaryPolicy
}

// key packs the state into a number, without loss; [stateOf] is its inverse.
func (s State) key() uint64 {
	k := uint64(s.WorkerTemplates) | uint64(s.RunningWorkers)<<8
	k = k<<4 | uint64(s.ControlPlane.GossipKnown)
	k = k<<4 | uint64(s.ControlPlane.GossipStale)
	k = k<<4 | uint64(s.ControlPlane.NoGossipKnown)
	k = k<<4 | uint64(s.ControlPlane.NoGossipStale)
	k = k<<2 | uint64(s.ControlPlaneDown)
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
	s.ControlPlaneDown = uint8(k & 3)
	k >>= 2
	s.ControlPlane = ControlPlaneNodes{uint8(k >> 12 & 15), uint8(k >> 8 & 15), uint8(k >> 4 & 15), uint8(k & 15)}
	k >>= 16
	s.WorkerTemplates, s.RunningWorkers = Classes(k), Classes(k>>8)
	return s
}

// flags returns pointers to the boolean fields, in the order in which key packs them.
func (s *State) flags() [20]*bool {
	return [...]*bool{
		&s.SpecDNSNone, &s.SpecHasAgent, &s.SpecEditedByOthers, &s.ControlPlaneTemplateNoGossip, &s.StableControlPlaneIPs, &s.ControlPlaneServesAgent,
		&s.ClassicLBExists, &s.ClassicLBEmptied, &s.NLBExists, &s.NLBServesAPI, &s.NLBServesKopsController, &s.NLBAddressChanged, &s.EndpointsVerified,
		&s.WorkersCanListInstances, &s.WorkersTemporaryPolicy, &s.DNSControllerDeployed, &s.DNSControllerPruning, &s.TemporaryRecord, &s.GossipPortsOpen, &s.OldTemplateVersionsExist,
	}
}

// firstHighBit is the first bit of a key that [firstModel] does not use.
const firstHighBit = 54

// highFlags returns pointers to the boolean fields that key packs from firstHighBit on. New fields go at the end, so that the keys in
// stored plans keep their meaning.
func (s *State) highFlags() [8]*bool {
	return [...]*bool{
		&s.ControlPlaneOldNodeup, &s.ControlPlaneRoleLacksRandom, &s.ControlPlaneTemporaryPolicy, &s.DNSControllerProtected, &s.BoothookMissing, &s.BoothookUnapplied,
		&s.SpecHasClassic, &s.ClassUnapplied,
	}
}
