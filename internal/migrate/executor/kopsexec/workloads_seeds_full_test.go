//go:build full

package kopsexec_test

const (
	healthySeeds    = 200
	brokenSeeds     = 200
	dependencySeeds = 20
	// workloadKillStride is the distance between two points at which a process is killed.
	workloadKillStride = 1
)
