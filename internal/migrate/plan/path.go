package plan

// A path is how a live worker reaches the API.
type path uint8

const (
	byRecords         path = 1 << iota // the gossip records, as last seen
	byTemporaryRecord                  // the load balancer, through the temporary gossip record
	byBalancer                         // the load balancer, at an address from the boot configuration
	byList                             // the control plane's addresses, kept by muster-agent
)

// effective returns the state in which to evaluate paths. While the only control-plane node is down there is no API to
// reach; whether a path is lost shows once it is replaced.
func (s State) effective() State {
	if s.ControlPlane.Total() == 0 && s.ControlPlaneDown > 0 {
		return s.withControlPlaneNodeReplaced()
	}
	return s
}

// balancerServes reports whether the network load balancer serves nodes the API on
// all of its current addresses.
func (s State) balancerServes() bool { return s.NLBExists && s.NLBServesAPI }

// servesExternalClients reports whether a load balancer serves the API to external clients. Without one they use a
// machine's address, which no step removes.
func (s State) servesExternalClients() bool {
	return s.ClassicLBExists && !s.ClassicLBEmptied || s.balancerServes()
}

// paths returns the ways in which a running worker of a class reaches the API: gossip, load balancer or address list.
func (p *Problem) paths(s State, c Class) (w path) {
	s = s.effective()
	switch c {
	case Gossip:
		// A record has one value: the temporary record replaces the control plane's addresses.
		switch {
		case s.TemporaryRecord && s.balancerServes():
			w |= byTemporaryRecord
		case !s.TemporaryRecord && (s.isPublishing() || s.ControlPlane.countInGossipRecords() > 0):
			w |= byRecords
		}
	case Hybrid, None:
		if s.balancerServes() && !(s.NLBAddressChanged && p.BalancerAddresses == 1) {
			w |= byBalancer
		}
		if p.Via == Lab && s.ControlPlaneServesAgent {
			w |= byList // what runs on the lab's workers is muster-agent anyway
		}
	case List:
		if s.ControlPlaneServesAgent && (s.StableControlPlaneIPs || s.ControlPlane.Total() > 1) {
			w |= byList
		}
	}
	return w
}

// noSeed is why a worker cannot join the gossip mesh.
const noSeed = "no control-plane node runs gossip, so the worker finds no gossip seed"

// whyCannotJoin returns why a new worker of a class would not join in a state, or the
// empty string if it would.
func (p *Problem) whyCannotJoin(s State, c Class) string {
	s = s.effective()
	switch c {
	case Gossip:
		switch {
		case !s.WorkersCanListInstances && !s.WorkersTemporaryPolicy:
			return "its IAM role lacks permissions that gossip needs at boot (to list instances, read the state store and call kms:GenerateRandom)"
		case s.ControlPlane.WithGossip() == 0:
			return noSeed
		case p.paths(s, Gossip) == 0:
			return "the gossip records have no working address of the API"
		case p.paths(s, Gossip) == byTemporaryRecord && !s.NLBServesKopsController:
			return "the load balancer does not serve kops-controller's port 3988, so the worker gets no certificate"
		}
	case Hybrid, None:
		switch {
		case !s.NLBExists:
			return "there is no load balancer"
		case s.NLBAddressChanged && p.BalancerAddresses == 1:
			return "the load balancer's only address has changed since the launch template was written"
		case !s.NLBServesAPI:
			return "the API does not answer through the load balancer"
		case !s.NLBServesKopsController:
			return "the load balancer does not serve kops-controller's port 3988"
		}
	case List:
		switch {
		case !s.ControlPlaneServesAgent:
			return "no control-plane node answers at the addresses in its list"
		case !s.StableControlPlaneIPs:
			return "a control-plane address in its list may no longer exist"
		}
	case Unresolved:
		return "it requests its configuration from a name that does not resolve"
	}
	return ""
}
