// Package roll replaces the outdated instances of a cluster, on any cloud.
//
// The core is a pure function from a [Snapshot] of the cluster and the roll's history to the next actions. A [Roll]
// observes the cluster, calls that function, and performs the actions concurrently, until nothing is left. It reaches
// the cluster through a [Cluster] and a [Cloud], and reports to a [Supervisor].
//
// # Compared with kOps
//
// `kops rolling-update` of v1.36.2 is the baseline. The transcripts testdata/kops-* check what both do: they validate before each
// group, after a surge and after each termination; require validation to pass for 10 s, within 15 min; taint outdated nodes; empty
// the warm pool first; start with one node, and then follow maxSurge and maxUnavailable; and deregister an instance before its
// drain, unless it is the only control-plane node. Outside AWS only kOps can deregister, on OpenStack and Scaleway.
//
// A roll is stricter:
//
//   - It also validates before each drain, and requires the control plane's static pods and each member of etcd to work.
//   - It stops a working pod only when its successor is ready or has been tried, and terminates a drained node only when its pods run
//     elsewhere; see package workload.
//   - It keeps old workers while their workloads soak on the new ones; see soak.go.
//   - It waits for the operator to replace a group with drainAndTerminate: false.
//   - It stops at a detached instance that has no Node and is older than the run. kOps terminates it, although it may be a working
//     machine whose Node was deleted.
//   - It keeps requests from a new control-plane node until its API server is ready. The NLB's health check passes as soon as the
//     port is open.
//   - It removes its cordons and taints when it stops.
//
// A roll waits less:
//
//   - Where the spec sets no limit, it launches all successors together after the canary, and drains the old workers when those have joined.
//     If the cloud refuses launches, it goes on with fewer; see together.go.
//   - It replaces several groups at once, and starts the next replacement as soon as one ends.
//   - It validates at each observation and after each of its changes, where kOps does every 30 s.
//   - It tests a new worker's pod network while the worker's own pods start and settle.
//   - With an [EarlyHandover], it launches a control-plane node's successor before the drain; see early.go.
//   - It drains a working control-plane node during its deregistration delay, if only the API load balancer sends to it.
//   - It remembers that a node is terminated while the Node still looks Ready, so it needs no sleep of 15 s.
//   - It replaces some broken instances that would fail kOps's validation: a stopped one, an outdated one that was launched during
//     the run and never joined, and in a rollback a new node that keeps failing. That one too gets its replacement first, if the group can surge.
//   - On an unreachable node it waits for evicted pods only until their grace period ends.
//   - It checks dns-controller only while workers gossip. On a migrated control-plane node dns-controller cannot work.
//
// Unlike kOps, a roll waits for as long as the [Rollout] of a critical DaemonSet advances. And it gives a group the time to
// replace a worker that ends without the roll, such as a Spot Instance; see interruption.go.
//
// # Invariants
//
//   - An instance is terminated only with evidence that it runs no pods, and that no workload needs it; see evidence.go.
//   - With a [Handover], the only control-plane node is terminated only after its successor has booted. Its add-ons that have no other node
//     are evicted last, when nothing else keeps it.
//   - At most one successor waits for the etcd volumes of a control-plane node that the roll terminates.
//   - Nothing is decided on an incomplete observation.
//   - No working node is taken out of service while the cluster fails validation.
//   - The roll never has more nodes away than its limit, and never more than one control-plane node.
//   - A roll can be killed at any time. The next one continues from what it observes and from [Config.Journal].
package roll
