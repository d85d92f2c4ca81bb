//go:build !full

package runner

// seededRuns is 2,000 with FULL=1.
const seededRuns = 20
