//go:build !full

package kopsexec_test

// roomStride chooses the sample of the cases about room for extra instances.
const roomStride = 4
