//go:build full

package kopsexec_test

const (
	calicoWorkers = 100
	spotSeeds     = 50
)
