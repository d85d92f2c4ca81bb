//go:build full

package kopsexec_test

import "time"

const (
	trafficSeeds = 50
	// trafficKillStride is the time between two moments at which a process is killed.
	trafficKillStride = 20 * time.Second
)
