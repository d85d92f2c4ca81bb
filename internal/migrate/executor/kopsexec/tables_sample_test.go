//go:build !full

package kopsexec_test

// sampleOf returns every third case of a slow table. FULL=1 runs all.
func sampleOf[Case any](all []Case) (some []Case) {
	for n := 0; n < len(all); n += 3 {
		some = append(some, all[n])
	}

	return some
}
