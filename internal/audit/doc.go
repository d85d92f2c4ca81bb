// Package audit evaluates an observed kOps cluster. [Report.Groups] tells whether a new node of each instance group
// would join if it booted now, and whether each live node would reach the API after a reboot. [Report.Findings] lists
// what is wrong with the cluster or blocks its migration off gossip.
//
// The package reads nothing itself: [Input] has the spec, the cloud, the state store and the results of probes, any of
// which may be missing. Migrations are planned by package plan.
//
// The files are named by subject: input (what was observed), join (whether nodes join and survive a reboot), checks (what yields
// findings), findings (their rules, order and acceptance), and upgrade (what a newer kOps needs). They are one package, since all are
// methods of one [Input] or [Report].
//
// Invariants: the package is pure (no I/O, no clock). What could not be observed is listed as unknown and never passes.
// The ID of a rule never changes its meaning. Every rule has a page in docs/findings, a test that triggers it and one
// that does not.
package audit
