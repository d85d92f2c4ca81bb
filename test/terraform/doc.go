// Package terraform tests muster terraform targets and muster terraform check against the real OpenTofu and AWS provider.
// The real kOps generates the files, and AWS is emulated. No instance boots: package matrix has whole migrations and rollbacks.
//
// make test-kops FULL=1 IN=test/terraform runs it, as root.
package terraform
