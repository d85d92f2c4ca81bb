//go:build !full

package kopsexec_test

// These are samples of what FULL=1 runs: 200 seeds each, and every point at which a process can be killed.
const (
	healthySeeds       = 8
	brokenSeeds        = 11
	workloadKillStride = 23
)
