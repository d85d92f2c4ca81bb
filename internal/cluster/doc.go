// Package cluster models a kOps cluster's spec, names and roles, and the rules by which kOps decides how nodes find the
// API.
//
// [Parse] reads the YAML that "kops get --name NAME -o yaml" prints and reports errors with file and line.
// [Cluster.DNSMode] and the related predicates answer for a given kOps release line, because the same spec means gossip
// to kOps 1.35 and hybrid to kOps 1.36. [Cluster.Refusals] lists what blocks a change to another DNS mode, and
// [OwnsName] decides which names may be written to a node's hosts file.
//
// The package is not a kOps API: it reads only the few fields that decide discovery. It does not plan changes, call a
// cloud or know the state of a running cluster.
//
// Invariants: the package is pure (no I/O, no clock, no state), it never panics on untrusted input, a parsed cluster
// has a name and at least one control-plane node and one worker, a cluster has at most one DNS mode under a release,
// and a gossip secret never appears in an error or in any output.
package cluster
