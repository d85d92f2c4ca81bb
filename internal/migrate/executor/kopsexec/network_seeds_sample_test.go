//go:build !full

package kopsexec_test

// laptopSeeds is a sample of the 200 that FULL=1 runs.
const laptopSeeds = 8
