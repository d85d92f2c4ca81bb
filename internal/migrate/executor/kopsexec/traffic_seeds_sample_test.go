//go:build !full

package kopsexec_test

import "time"

// These are samples of what FULL=1 runs: 50 seeds each, and a kill every 20 s.
const (
	trafficSeeds      = 1
	trafficWorkers    = 8
	trafficKillStride = 280 * time.Second
)
