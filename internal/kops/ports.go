package kops

// The default ports of kOps's components.
const (
	APIPort        = 443
	ControllerPort = 3988 // kops-controller, which gives nodes their configuration
	EventsEtcdPort = 4002 // the etcd cluster for Events
	CiliumEtcdPort = 4003 // Cilium's own etcd, if it has one
	LeasesEtcdPort = 4004 // the etcd cluster for Leases, if there is one

	DNSControllerMemberlistPort = 3993
	DNSControllerWeavePort      = 3998
	ProtokubeWeavePort          = 3999
	ProtokubeMemberlistPort     = 4000 // TCP and UDP
)

// GossipPorts returns the ports that only gossip uses, in ascending order.
func GossipPorts() []int {
	return []int{DNSControllerMemberlistPort, DNSControllerWeavePort, ProtokubeWeavePort, ProtokubeMemberlistPort}
}
