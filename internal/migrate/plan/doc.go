// Package plan finds an order of steps that takes a cluster from one DNS mode to another so that every node can always
// reach the API. It proves that order safe, or gives the shortest counterexample if there is none.
//
// It is a small model checker. A [State] is an abstraction of a cluster; a [Step] changes it in phases; an event, such
// as a node failure, may happen between any two phases, any number of times. [Find] searches for the cheapest sequence
// of steps such that the invariants hold in every state that any interleaving of phases and events can reach, and
// returns it with a [Certificate]. [WhyNot] checks a given sequence.
//
// Three ideas keep it small:
//
//   - What a node needs depends only on what it booted with, and the invariants quantify over nodes. So a state records
//     which classes of node exist, not how many. Ten nodes or ten thousand have the same states.
//   - A step's gates are checked before it begins. If one fails the plan stops, which is safe because that state was
//     checked; see [Step].
//   - What could not be observed is explored both ways: the search starts from every state that the observation allows.
//     See [Start].
//
// state.go, steps.go, event.go and invariant.go are the model, search.go finds the order, and check.go proves it.
// upgrade.go applies the model to a cluster that has left gossip, and file.go writes and reads the result.
// Package problem derives a [Problem] from a cluster, and package explain renders a plan.
//
// The package is pure: it does no I/O and reads no clock.
//
// Workers are migrated first, while the control plane is still kOps 1.35's. Its kops-controllers serve configurations
// and certificates as those of 1.36 do and lack only /healthz, so the load balancer marks all of them unhealthy and
// sends to all. Replacing the control plane first, as kops reconcile does, would stop updates to the gossip records
// while workers still depend on them.
package plan
