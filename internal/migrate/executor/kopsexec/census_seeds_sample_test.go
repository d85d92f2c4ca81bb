//go:build !full

package kopsexec_test

const (
	// calicoWorkers makes a rollout last longer than a cluster may fail validation.
	calicoWorkers = 25
	spotSeeds     = 4
)
