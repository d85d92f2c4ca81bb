// Package terraform tests muster terraform targets and muster terraform check against the real OpenTofu and AWS provider.
// The real kOps generates the files, and AWS is emulated. No instance boots: package e2e has the same migration with real nodes.
//
// make test-kops FULL=1 IN=test/terraform runs it, as root.
package terraform
