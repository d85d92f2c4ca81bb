// Package migratecmd has the commands that carry out a migration: migrate, which asks its way through one; reconcile, which
// runs a plan; probe, which reconcile runs on workers; and terraform and patch, for clusters that Terraform manages.
//
// Plans are found by package plan and carried out by package runner. This package has the flags, the questions, and what a person
// reads. Nothing changes a cluster without --yes or an answer.
package migratecmd
