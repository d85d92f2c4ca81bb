package e2e

// ReleaseSuite has the scenarios that have to pass before a release, each with what it does in the words of docs/tested.md.
var ReleaseSuite = []struct{ Name, Description string }{
	{"migrate-3", "`muster migrate` migrates a cluster with an NLB, three control-plane nodes and Cluster Autoscaler."},
	{"applications-1", "A cluster with the real Cilium has an application that cannot start on new nodes. Muster stops with its pods running, and finishes once it is fixed."},
	{"classic-direct-1.37-1", "A cluster with a Classic Load Balancer and one control-plane node migrates with `--to-kops 1.37`. The operator has installed only kOps 1.37."},
	{"drifted-1", "A cluster that was changed by hand migrates, and keeps those changes."},
	{"light-3", "A cluster with three control-plane nodes migrates up to the last approval, and rolls back."},
}
