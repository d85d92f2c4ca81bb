// Package kops describes what kOps does: its ports and DNS names, how it creates and replaces machines on each cloud,
// and how its releases differ: their features, the specs that they refuse and the operating systems that they boot.
// A fact cites the place in kOps's source, or in a Terraform provider's, that it was read from.
//
// It is pure and imports nothing of a cluster's model, so every package may import it.
package kops
