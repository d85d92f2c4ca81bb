//go:build full

package kopsexec_test

import "time"

const (
	trafficSeeds = 50
	// trafficWorkers is the size of the larger clusters.
	trafficWorkers = 15
	// trafficKillStride is the time between two moments at which a process is killed.
	trafficKillStride = 20 * time.Second
)
