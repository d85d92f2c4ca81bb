//go:build bench

package kopsexec_test

import (
	"fmt"
	"maps"
	"net/http"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The most that a migration may ask of its machine and of the API server.
const (
	mostHeap           = 500 << 20
	mostRequestsPerSec = 50
	// loadWindow is the time over which the rate of requests is averaged.
	loadWindow = 10 * time.Second
)

// TestBenchLoad migrates workers with 30 pods each. The heap includes the fakes, with their own copy of each pod.
//
//	make bench IN=internal/migrate/executor/kopsexec RUN=Load/200-workers
func TestBenchLoad(t *testing.T) {
	for _, workers := range []int{5, 50, 200} {
		t.Run(fmt.Sprint(workers, "-workers"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := wholeVariant{podsPerWorker: 30}
				w := newWholeCluster(t, workers, v, 5*time.Second)
				l := &load{byWindow: map[time.Time]int{}, byKind: map[string]int{}}
				w.api = afterEach(w.api, l.count)

				took := w.migrate(v).took

				rate := float64(slices.Max(slices.Collect(maps.Values(l.byWindow)))) / loadWindow.Seconds()
				fmt.Printf("load %d-workers minutes %.1f most-requests-per-second %.1f live-heap-MiB %d\n", workers, took.Minutes(), rate, l.heap>>20)
				if rate >= mostRequestsPerSec || l.heap >= mostHeap {
					t.Errorf("want less than %d requests a second and %d MiB; the requests were %v", mostRequestsPerSec, mostHeap>>20, l.byKind)
				}
			})
		})
	}
}

// load has what a migration has asked for.
type load struct {
	byWindow map[time.Time]int
	byKind   map[string]int
	// heap is the most that a garbage collection has found in use.
	heap uint64
}

func (l *load) count(r *http.Request) {
	l.byWindow[time.Now().Truncate(loadWindow)]++
	l.byKind[kindOfRequest(r)]++

	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	l.heap = max(l.heap, sample[0].Value.Uint64())
}

// kindOfRequest returns the method and the resource of a request, such as "GET pods".
func kindOfRequest(r *http.Request) string {
	_, path, _ := strings.Cut(r.URL.Path, "/v1/")
	parts := strings.Split(path, "/")
	if len(parts) > 2 && parts[0] == "namespaces" {
		parts = parts[2:]
	}
	if len(parts) > 1 {
		parts[1] = "NAME"
	}

	return r.Method + " " + strings.Join(parts, "/")
}
