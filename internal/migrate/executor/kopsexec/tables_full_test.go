//go:build full

package kopsexec_test

// sampleOf returns all cases of a slow table.
func sampleOf[Case any](all []Case) []Case { return all }
