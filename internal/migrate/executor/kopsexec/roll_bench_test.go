//go:build bench

package kopsexec_test

import (
	"fmt"
	"testing"
	"time"
)

// evictingFirst is the simulated time of 300 workers for a roll that evicts each pod before its successor starts, and then waits for that.
const evictingFirst = 64 * time.Minute

// TestBenchRoll is a part of make bench RUN=Roll. Its times are virtual, so its bounds hold on any machine.
func TestBenchRoll(t *testing.T) {
	all := measureRolls(t,
		benchRoll{workers: 300, shutdown: benchDrain, unwatched: true},
		benchRoll{workers: smallestRoll, shutdown: benchDrain},
		benchRoll{workers: 100, shutdown: benchDrain},
		benchRoll{workers: 300, shutdown: benchDrain},
	)
	unwatched, bySize := all[0], all[1:]

	var f rollFigures
	for i, workers := range []int{smallestRoll, 100, 300} {
		smaller := f
		f = bySize[i]

		fmt.Printf("roll minutes-%d %.1f\n", workers, f.took.Minutes())
		fmt.Printf("roll api-requests-per-node-%d %.1f\n", workers, f.apiRequests)
		fmt.Printf("roll cloud-calls-per-node-%d %.1f\n", workers, f.cloudCalls)

		grows := f.apiRequests > smaller.apiRequests || f.cloudCalls > smaller.cloudCalls
		if workers > smallestRoll && grows {
			t.Errorf("requests for each node grow at %d workers", workers)
		}
		if f.hasty > 0 {
			t.Errorf("%d of %d workers were terminated before their pods were back", f.hasty, workers)
		}
	}

	vsIdeal, estimate := f.took.Seconds()/f.ideal.Seconds(), f.estimate.Seconds()/f.took.Seconds()
	fmt.Printf("roll vs-ideal %.2f\nroll vs-ideal-without-growth %.2f\nroll estimate-vs-run %.2f\n", vsIdeal, f.took.Seconds()/f.flat.Seconds(), estimate)
	if vsIdeal > 1.3 || estimate < 0.8 || estimate > 1.2 {
		t.Errorf("want at most 1.3 times the ideal schedule, and an estimate within 20 %%")
	}

	printWatchCost("", f, unwatched)
	if f.took > evictingFirst*11/10 || f.mostInstances > unwatched.mostInstances {
		t.Errorf("want successors that start first to add at most 10 %% to the time, and no instance")
	}
}

// Pods that stop at once are the worst case for the watch: no part of their successors' start is hidden in the drain.
func TestBenchRollOfPodsThatStopAtOnce(t *testing.T) {
	both := measureRolls(t, benchRoll{workers: 300}, benchRoll{workers: 300, unwatched: true})
	watched, unwatched := both[0], both[1]

	printWatchCost("stop-at-once-", watched, unwatched)
	if watched.hasty > 0 || watched.mostInstances > unwatched.mostInstances {
		t.Errorf("%d workers were terminated before their pods were back; want none, and no more instances", watched.hasty)
	}
}

// measureRolls measures some variants in parallel.
func measureRolls(t *testing.T, variants ...benchRoll) []rollFigures {
	figures := make([]rollFigures, len(variants))

	measured := t.Run("runs", func(t *testing.T) {
		for i, variant := range variants {
			t.Run(fmt.Sprintf("%+v", variant), func(t *testing.T) {
				t.Parallel()
				figures[i] = measureRoll(t, variant)
			})
		}
	})
	if !measured {
		t.FailNow()
	}

	return figures
}

func printWatchCost(prefix string, watched, unwatched rollFigures) {
	fmt.Printf("roll %svs-unwatched %.3f\n", prefix, watched.took.Seconds()/unwatched.took.Seconds())

	for i, f := range []rollFigures{watched, unwatched} {
		name := prefix + []string{"watched", "unwatched"}[i]
		fmt.Printf("roll %s-minutes %.1f\n", name, f.took.Minutes())
		fmt.Printf("roll %s-api-requests-per-node %.1f\n", name, f.apiRequests)
		fmt.Printf("roll %s-most-instances %d\n", name, f.mostInstances)
		fmt.Printf("roll %s-terminated-before-pods-were-back %d\n", name, f.hasty)
	}
}
