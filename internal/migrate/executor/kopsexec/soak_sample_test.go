//go:build !full

package kopsexec_test

// These are samples of what FULL=1 runs.
const (
	lateCrashStride = 13
	rollKillStride  = 97
)

var largeSoaks []appCluster
