// Package workload moves the pods of the nodes that a roll replaces. It has one rule: no workload loses more than its own rollout would take
// from it, and nothing is destroyed unasked. [MayStop] is that rule, and states.go has the way of each pod.
//
// Package podmove says what kind of pod it is:
//
//   - A Deployment's pod surges. Muster releases it from its ReplicaSet, which starts a successor while the pod keeps serving. The pod
//     is evicted when the successor is up, and otherwise goes back into its ReplicaSet (surge.go, repair.go).
//   - Any other pod is tried first: the API server has to admit its successor, and a node has to prepare a harmless copy of it
//     (trial.go). It is then evicted in its turn (turn.go, namespace.go), and its node stays until the successor is up (follow.go).
//   - A pod whose work would be lost is awaited (job.go), and one that gets no successor goes last (unmoved.go).
//
// One pod of each workload moves first, even before its node is drained (pilot.go). Until it has soaked on a new worker, half of the workload
// stays, and so do old workers (soak.go).
//
// A successor that keeps crashing is put back on an old node (crash.go). A [Census] compares all workloads with what they were before the
// run, whoever has drained the nodes.
//
// # Words
//
//   - A workload is whatever owns pods, under the name by which people know it: a Deployment rather than its ReplicaSet.
//   - A move takes one working pod off its node. The successor is the pod that takes its place.
//   - A pod is up when it has been ready for long enough to be counted on.
//   - A pilot is a pod that moves before the drain of its node, so that its workload begins to soak.
//   - A turn is the right to take pods down. Each workload has one, and so has each namespace.
//   - A trouble is the cluster's own reason why a pod is not up, such as an image that cannot be pulled.
//   - A wait is why a move does not go on. It is lasting once the run has to stop for it. The roll gets the waits of a workload as one
//     [roll.Absence].
//
// # Core and shell
//
// The function decide is pure. It takes the ledger and an observation, and returns the next ledger, the pods to evict, the nodes to keep,
// the changes to make and the objects to read. A [Watch] reads those objects, stores the ledger, and only then makes the changes and lets
// the drains evict. After a stop, [Watch.CleanUp] undoes all that is temporary, and puts stuck pods back on old nodes.
//
// The transcripts in testdata show each rule. Between two observations they keep the ledger only as JSON.
//
// # Invariants
//
//   - A change is stored before it is made, so a process that resumes the run finishes or undoes it.
//   - A released pod and a trial pod carry a label. One that the ledger does not know is cleaned up.
//   - The journal has the reason for each working pod before that is evicted.
//   - Every wait has a deadline.
package workload
