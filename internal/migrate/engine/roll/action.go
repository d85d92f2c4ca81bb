package roll

import (
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
)

// verb is the kind of an action. An outdated instance goes through detach (with surge only), deregister, drain and
// terminate, in this order.
type verb string

const (
	detach     verb = "detach"
	deregister verb = "deregister"
	drain      verb = "drain"
	terminate  verb = "terminate"

	// The only control-plane node may have a [Handover]. It then has launchSuccessor before drain, and evictAddons after it.
	// launchSuccessor is repeated if the successor has waited for too long.
	launchSuccessor verb = "launch"
	evictAddons     verb = "evict-addons"
	// One of several may have an [EarlyHandover], and then begins with launchEarly. That too is repeated if the successor has waited for
	// too long.
	launchEarly verb = "launch-early"

	// taint marks a group's outdated nodes, so that evicted pods avoid them and move only once.
	taint verb = "taint"
	// withholdTraffic and admitTraffic keep a new control-plane instance out of the API load balancer until its API
	// server is ready.
	withholdTraffic verb = "withhold"
	admitTraffic    verb = "admit"
)

// action is one change to the cluster.
type action struct {
	verb     verb
	group    string
	instance Instance // zero for taint
	// nodes are the names of the Nodes to taint.
	nodes []string
	// reason is the evidence for a termination.
	reason string
	// successor is a detached, up-to-date instance that takes a terminated one's place, so that the group launches none.
	// A rollback finds such instances.
	successor string
	// attachedTogether are the successors that share its call, including that one.
	attachedTogether []string
	// handsOver marks a termination that is the end of a [Handover] or an [EarlyHandover], and a drain that leaves some pods to evictAddons.
	handsOver bool
	// deregisters marks a drain during which the instance is deregistered; see [Target.OnlyAPI].
	deregisters bool
	// onlyLaunch marks a detachment after which the instance is left to the next roll.
	onlyLaunch bool
}

func (a action) replacement() Replacement {
	return Replacement{Group: a.group, ID: a.instance.ID, OnlyLaunch: a.onlyLaunch}
}

// String describes an action as it begins. A termination is announced by the [Supervisor] instead.
func (a action) String() string {
	id := a.instance.ID
	switch a.verb {
	case detach:
		if a.instance.Karpenter {
			return fmt.Sprintf("creating a NodeClaim, so that Karpenter launches a replacement for %s in %s", id, a.group)
		}
		if a.instance.Balanced {
			return fmt.Sprintf("launching a replacement for %s in %s", id, a.group)
		}
		return fmt.Sprintf("detaching %s from %s: Auto Scaling launches a replacement, and the group's load balancers stop sending traffic to %[1]s", id, a.group)
	case deregister:
		if a.instance.StaysRegistered {
			return "preparing to drain " + id + ", which stays registered with its load balancers until it is terminated"
		}
		if a.instance.Balanced {
			return "keeping " + id + " in the load balancers of " + a.group + " for as long as they need it"
		}
		return "deregistering " + id + " from its load balancers"
	case launchSuccessor:
		return "launching the successor of " + id + ", which keeps serving meanwhile"
	case launchEarly:
		return "launching the successor of " + id + " before its termination"
	case evictAddons:
		return "evicting the last pods of node " + a.instance.Node.Name + ", which have no other node"
	case drain:
		if a.deregisters {
			return "deregistering " + id + " from the API load balancer, and draining it meanwhile"
		}
		return "draining node " + a.instance.Node.Name
	case taint:
		return fmt.Sprintf("tainting the outdated nodes of %s: %s", a.group, humanize.FirstFew(a.nodes, ", "))
	case withholdTraffic:
		return "keeping " + id + " out of the load balancer until its API server is ready"
	default:
		return "registering " + id + " with the load balancer"
	}
}
