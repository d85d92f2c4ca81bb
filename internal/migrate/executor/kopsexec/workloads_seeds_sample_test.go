//go:build !full

package kopsexec_test

// These are samples of what FULL=1 runs: 200 healthy and 200 broken seeds, and every point at which a process can be killed.
const (
	healthySeeds       = 8
	brokenSeeds        = 17
	dependencySeeds    = 3
	workloadKillStride = 37
)
