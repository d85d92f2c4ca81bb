package cloud

import (
	"net/netip"
	"slices"
)

// Answer is a yes or no that may be unknown.
type Answer string

// The answers. Unknown must never be treated as yes.
const (
	Yes     Answer = "yes"
	No      Answer = "no"
	Unknown Answer = "unknown"
)

// The parties of a [Rule].
const (
	PartyWorkers      = "workers"
	PartyControlPlane = "control-plane"
	PartyLoadBalancer = "load-balancer"
	PartyAnyone       = "world" // anybody
)

// Network says which traffic is allowed.
type Network struct {
	// Rules are the allowed traffic; what no rule allows is denied, unless Partial.
	Rules []Rule `json:"rules"`
	// Partial means that rules may be missing from the list, so that the absence
	// of a rule proves nothing.
	Partial bool `json:"partial,omitempty"`
	// Ingress has the rules of each security group of a node or of the API's load balancer, by the group's ID. It is read only on AWS.
	Ingress map[string][]Ingress `json:"-"`
}

// Ingress is a rule of a security group. Its protocol and ports are as in a [Rule].
type Ingress struct {
	Protocol  string
	Low, High int
	// Source is a CIDR, or the ID of a security group or a prefix list.
	Source string
}

// Covers reports whether the rule is about a TCP port.
func (i Ingress) Covers(port int) bool {
	return (i.Protocol == "tcp" || i.Protocol == "all") && i.Low <= port && port <= i.High
}

// Rule allows traffic.
type Rule struct {
	From     string         `json:"from"` // a party, or empty if Sources is set
	Sources  []netip.Prefix `json:"sources,omitempty"`
	To       string         `json:"to"`       // a party
	Protocol string         `json:"protocol"` // tcp, udp, icmp, all
	// Low and High are the ports, both inclusive; 0 and 65535 for all.
	Low  int    `json:"low"`
	High int    `json:"high"`
	Name string `json:"name,omitempty"` // its origin, such as a security group
}

// Allows reports whether firewall rules let from, such as the workers, connect to a port of to: Yes, No or Unknown.
func (n Network) Allows(from, to, protocol string, port int) Answer {
	for _, r := range n.Rules {
		if r.To == to && (r.Protocol == "all" || r.Protocol == protocol) && r.Low <= port && port <= r.High &&
			(r.From == from || r.From == PartyAnyone || r.allowsAnySource()) {
			return Yes
		}
	}
	if n.Partial {
		return Unknown
	}
	return No
}

func (r Rule) allowsAnySource() bool {
	return slices.ContainsFunc(r.Sources, func(p netip.Prefix) bool { return p.Bits() == 0 })
}
