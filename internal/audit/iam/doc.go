// Package iam knows which cloud permissions the nodes of a kOps cluster need ([Needs]), and what a role has beyond that
// ([Compare]). A permission that its tables lack is unknown, never unneeded. Package policy evaluates what a policy
// allows.
//
// The package is pure: no I/O, no clock.
package iam
