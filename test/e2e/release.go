package e2e

// ReleaseSuite has the scenarios that have to pass before a release, each with what it does in the words of docs/tested.md.
var ReleaseSuite = []struct{ Name, Description string }{
	{"migrate-3", "`muster migrate` migrates a cluster with an NLB, three control-plane nodes and Cluster Autoscaler."},
	{"applications-1", "A cluster with the real Cilium has an application that cannot start on new nodes. Muster stops with its pods running, and finishes once it is fixed."},
	{"kubenet-1.31-1", "A cluster with Kubernetes 1.31, etcd 3.5, containerd 1.7, kubenet, a Classic Load Balancer and one control-plane node migrates."},
	{"drifted-1", "A cluster that was changed by hand migrates, and keeps those changes."},
	{"calico-3", "A cluster with Calico, private subnets, mixed Spot Instances, an NLB and three control-plane nodes migrates up to the last approval, rolls back, and migrates."},
}
