//go:build full

package kopsexec_test

const laptopSeeds = 200
