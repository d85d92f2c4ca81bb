// Package dual runs kOps's two legacy gossip meshes side by side, as kOps configures them: a primary, which is read and
// written, and a secondary, which is only written, so that a cluster can switch from one to the other.
//
// kOps neither synchronizes the two nor compares them. A [Pair] compares them, and reports where a node that reads the
// secondary would see something else.
//
// It does not decide which records are accepted: legacy.Policy does.
//
// # Invariants
//
//   - A mesh that fails, because its port is taken for instance, is reported and retried; the other goes on. The pair
//     ends only if both ports are taken from the start, or if there is no other mesh.
//   - The state received before a mesh failed stays, until newer records arrive.
//   - This pair's records are republished in a restarted mesh, unless another writer has replaced them.
//   - Unknown is not equal: until both meshes have received a peer's state, there is no comparison.
package dual
