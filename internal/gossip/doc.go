// Package gossip reads kOps's gossip meshes from outside, and changes single records in them. It implements muster
// gossip.
//
// A [View] is the state of one peer, read over one connection; [Inspect] turns views into a [Report] of the acceptable
// records and the problems. A [Leaf] is a long-lived connection: [Watch] reports changes, [Write] writes a
// [Publication] or withdraws a name and checks that other peers have received it, and [Maintain] republishes a record
// whenever another writer replaces it, and reports that writer.
//
// The package speaks no protocol itself: packages weave and kopsmemberlist are adapted to [Reader] and [Leaf]. The
// caller chooses the peers, prints the results and decides the exit code.
//
// Invariants:
//
//   - nothing here becomes a member of a mesh: no peer routes through us or counts us, and connecting or disconnecting
//     changes nothing for them;
//   - a change that would leave the nodes of a cluster without an address for one of its names is an [UnsafeError],
//     never a write;
//   - secrets appear in no report, event or error.
package gossip
