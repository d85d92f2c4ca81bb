//go:build full

package kopsexec_test

const roomStride = 1
