//go:build !full

package kopsexec_test

const windowSeeds = 3

var largeWindows map[int][]uint64
