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
	// Labels are the spec's cloudLabels.
	Labels map[string]string
}

// APIAccess is what an [Exposure] and a new load balancer change of existing resources.
type APIAccess struct {
	// CrossZone is the NLB's cross-zone load balancing; nil if it is unknown.
	CrossZone *bool `json:"crossZone,omitempty"`
	// Rules are the ingress rules of the load balancer and the control plane, in the provider's words; nil if they are unknown.
	Rules []string `json:"rules"`
}

// Connections says how a load balancer was used during some time.
type Connections struct {
	// Made counts new connections. Open is the cloud's estimate of the most that were open at once, on both of its sides.
	Made, Open int
}
