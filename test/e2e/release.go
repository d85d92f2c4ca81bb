package e2e

// Described is a scenario with what it does, in the words of docs/tested.md.
type Described struct{ Name, Description string }

// ReleaseSuite has the scenarios that have to pass before a release.
var ReleaseSuite = []Described{
	{"migrate-3", "`muster migrate` migrates a cluster with an NLB, three control-plane nodes and Cluster Autoscaler."},
	{"applications-1", "A cluster with the real Cilium has applications that cannot start on new nodes. Muster stops with their pods running, and finishes once they are fixed."},
	{"kubenet-1.31-1", "A cluster with Kubernetes 1.31, etcd 3.5, containerd 1.7, kubenet, a Classic Load Balancer and one control-plane node migrates."},
	{"drifted-1", "A cluster that was changed by hand migrates, and keeps those changes."},
	{"calico-3", "A cluster with Calico, private subnets, mixed Spot Instances, an NLB and three control-plane nodes migrates up to the last approval, rolls back, and migrates."},
}

// OutsideTheSuite has the other scenarios on which the manual relies. A release does not repeat them.
var OutsideTheSuite = []Described{
	{"default-1", "A cluster with the real Cilium and one control-plane node migrates up to the last approval, and rolls back."},
	{"direct-1.37-3", "A cluster with the real Cilium and three control-plane nodes migrates with `--to-kops 1.37`."},
	{"karpenter-1", "A cluster with Karpenter's nodes migrates. Karpenter's controller is a fake."},
	{"hetzner-3", "On the emulated Hetzner, a cluster with three control-plane nodes replaces its workers, rolls back, and migrates."},
	{"terraform-printed-1", "A cluster that OpenTofu manages migrates by the commands that Muster prints."},
	{"trial-1", "The commands of `muster trial` create, migrate and delete a copy of a cluster."},
	{"webhook-1", "A cluster with one control-plane node migrates, although a webhook has to admit Cilium's pods."},
	{"soak-4", "A cluster with four workers migrates, although an application crashes 30 seconds after each start on a new worker."},
	{"one-replica-1", "A Deployment's only pod answers every request while its worker is replaced."},
}
