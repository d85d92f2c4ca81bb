// Package workload keeps a rolling replacement from stopping a working pod on trust.
//
// A workload is whatever owns pods. Each of its pods on a node that is being replaced gets a move, whose states are in ledger.go:
//
//   - A Deployment's pod surges. Muster releases it from its ReplicaSet, which starts a successor while the pod keeps serving. The pod
//     is evicted when the successor is ready, and otherwise goes back into its ReplicaSet (surge.go).
//   - Any other pod is tried first: the API server has to admit its successor, and a node has to prepare a harmless copy of it
//     (trial.go). It is then evicted in its turn (turn.go), and its node stays until the successor is ready (follow.go).
//   - A pod that ends by itself, and would not run again, is awaited (job.go).
//
// A [Census] compares all workloads with what they were before the run, whoever has drained the nodes.
//
// # Core and shell
//
// The function decide is pure. It takes the ledger and an observation, and returns the next ledger, the pods to evict, the nodes to keep,
// the changes to make and the objects to read. A [Watch] reads those objects, stores the ledger, and only then makes the changes and lets
// the drains evict. After a stop, [Watch.CleanUp] undoes all that is temporary, and puts stuck pods back on old nodes as a last resort.
//
// The transcripts in testdata show each rule. Between two observations they keep the ledger only as JSON.
//
// # Invariants
//
//   - A change is stored before it is made, so a process that resumes the run finishes or undoes it.
//   - A released pod and a trial pod carry a label. One that the ledger does not know is cleaned up.
//   - Until a pod of an owner has been ready on a new node, its workload misses at most one evicted pod. The exception is a node that
//     gets its replacement only after its termination: if the first pod has no other node to go to, the others on that node follow.
//   - Every wait has a deadline.
package workload
