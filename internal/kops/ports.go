package kops

// The default ports of kOps's components.
const (
	APIPort        = 443
	ControllerPort = 3988 // kops-controller, which gives nodes their configuration
	CiliumEtcdPort = 4003 // Cilium's own etcd, if it has one

	DNSControllerMemberlistPort = 3993
	DNSControllerWeavePort      = 3998
	ProtokubeWeavePort          = 3999
	ProtokubeMemberlistPort     = 4000 // TCP and UDP
)

// GossipPorts returns the ports that only gossip uses, in ascending order.
func GossipPorts() []int {
	return []int{DNSControllerMemberlistPort, DNSControllerWeavePort, ProtokubeWeavePort, ProtokubeMemberlistPort}
}
