//go:build full

package runner

const seededRuns = 2000
