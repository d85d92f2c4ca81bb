// Package roll replaces the outdated instances of a cluster, on any cloud.
//
// The core is a pure function from a [Snapshot] of the cluster and the roll's history to the next actions. A [Roll]
// observes the cluster, calls that function, and performs the actions concurrently, until nothing is left. It reaches
// the cluster through a [Cluster] and a [Cloud], and reports to a [Supervisor].
//
// `kops rolling-update` is the baseline. docs/reference/rolling-replacement.md lists what kOps does, and where this package
// differs.
//
// # Invariants
//
//   - An instance is terminated only with evidence that it runs no pods; see evidence.go.
//   - With a [Handover], the only control-plane node is terminated only after its successor has booted.
//   - Nothing is decided on an incomplete observation.
//   - No working node is taken out of service while the cluster fails validation.
//   - The roll never has more nodes away than its limit, and never more than one control-plane node.
//   - A roll can be killed at any time. The next one continues from what it observes and from [Config.Journal].
package roll
