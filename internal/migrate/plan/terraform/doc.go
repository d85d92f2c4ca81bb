// Package terraform reads the directory that kops update cluster --target=terraform writes, and decides what may be applied
// from it at each step of a migration.
//
//   - [Dir.Complete] adds what kOps leaves out: the addresses of the API load balancer.
//   - [Dir.Assign] and [Dir.Targets] derive from the files which resources each step applies.
//   - [Dir.Check] judges a saved Terraform plan against a step.
//
// It runs neither kOps nor Terraform, and calls no cloud.
//
// # Invariants
//
//   - Every resource of the files belongs to one step, also one of a type that this package has never seen.
//   - The objects that a node reads at boot are applied no later than its launch template, and the bootstrap channel only
//     with all of its add-ons.
//   - What [Dir.Complete] returns is, byte for byte, what kOps writes where it knows the addresses. So a later kOps that
//     finds them changes nothing.
//   - Complete refuses files that are not as kOps 1.36 writes them, and then none changes.
//   - [Dir.Write] may be killed anywhere; Complete and Write again end the same.
package terraform
