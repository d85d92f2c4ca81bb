package limit

import "time"

// DefaultSoak returns how long the first pod of a workload runs on a new worker before more than half of its pods follow: a minute for each
// worker, at least 5 and at most 15.
func DefaultSoak(workers int) time.Duration {
	return time.Duration(min(max(workers, 5), 15)) * time.Minute
}
