package cloud

// Exposure describes, from a kOps spec, what the API's load balancer must serve in addition to the API, and through
// which security groups.
type Exposure struct {
	Balancer string // its ID
	// CiliumEtcd: workers' Cilium uses an etcd on the control plane (networking.cilium.etcdManaged).
	CiliumEtcd bool
	// The security groups that replace kOps's own (securityGroupOverride) for the load balancer, the control plane and
	// the workers.
	BalancerGroup      string
	ControlPlaneGroups []string
	WorkerGroups       []string
}
