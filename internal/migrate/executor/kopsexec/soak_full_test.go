//go:build full

package kopsexec_test

const (
	// lateCrashStride is the distance between two late crashes that are tried, and rollKillStride that between two points of a kill.
	lateCrashStride = 1
	rollKillStride  = 3
)

var largeSoaks = []appCluster{{workers: 40}}
