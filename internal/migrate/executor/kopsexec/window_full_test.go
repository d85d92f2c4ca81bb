//go:build full

package kopsexec_test

const windowSeeds = 50

// largeWindows are numbers of workers, each with its seeds.
var largeWindows = map[int][]uint64{12: {1, 3, 5}, 40: {3}}
