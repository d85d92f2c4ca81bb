// Package workload keeps a rolling replacement from losing applications.
//
// A workload is whatever owns pods. There are too many reasons why an old pod might not start again to check them in advance. But a
// drained node still has all that its pods need, so it is terminated only when they run elsewhere.
//
// A [Watch] decides when each pod of a drain is evicted, follows the evicted pods from one observation to the next, and tells the roll
// which workloads still miss some. [Watch.PutBack] returns those to their old nodes. A [Census] compares all workloads with what they
// were before the run, whoever has drained the nodes.
//
// # What counts as missing
//
// Pods are counted by their direct owner, such as a ReplicaSet. A rollout or an autoscaler scales that owner down, and so neither is
// mistaken for a loss. An evicted pod is missing while all of this holds:
//
//   - It was ready when it was evicted.
//   - Its owner has fewer ready pods than it had then.
//   - A pod that was created since is not ready, or the owner wants more pods than it has.
//
// A pod whose successor has the same name, as in a StatefulSet, is missing until that successor is ready. One whose successor a
// rollout has removed is missing while the rollout's own pods start, but for at most half of the timeout.
//
// # Invariants
//
//   - An eviction is stored before it is made, so a process that resumes the run waits for the same pods.
//   - Until a pod of an owner has been ready on a new node, its workload misses at most one evicted pod. The exception is a node that
//     gets its replacement only after its termination: if the first pod has no other node to go to, the others on that node follow.
//   - Every wait has a deadline.
package workload
