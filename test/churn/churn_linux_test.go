//go:build binaries && full

// Package churn runs muster-peer among fakes for kOps's own peers, while peers are starved, killed and return, API servers fail, the network
// parts and the password changes node by node.
package churn

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

const observeInterval = 100 * time.Millisecond

type event struct {
	at   time.Duration
	kind string // counted, unless empty
	do   func()
}

// schedule returns the faults of a run and their ends, in order. Afterwards everything runs, with the new password.
func (w *testCluster) schedule(r *rand.Rand, length time.Duration) (events []event) {
	add := func(at time.Duration, kind string, do func()) {
		events = append(events, event{min(at, length), kind, do})
	}
	upTo := func(d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }
	for at := time.Second; at < length; at += upTo(2 * time.Second) {
		n := w.nodes[r.IntN(allNodes)]
		if r.IntN(2) == 0 {
			add(at, "quick-returns", func() { w.kill(n); w.start(n) })
			continue
		}
		add(at, "kills", func() { w.kill(n) })
		add(at+upTo(30*time.Second), "", func() { w.start(n) })
	}
	// In a long run some partitions outlast the minute after which peers give a connection up.
	for at := time.Second; at < length*3/4; at += settling + upTo(length/10) {
		add(at, "partitions", func() { w.part(true) })
		at += 10*time.Second + upTo(length/8)
		add(at, "", func() { w.part(false) })
	}
	for at := length / 3; at < length; at += 5*time.Second + upTo(30*time.Second) {
		n := w.nodes[r.IntN(controlPlane)]
		add(at, "server-failures", func() { w.serve(n, false); w.publish() })
		at += 2*time.Second + upTo(15*time.Second)
		add(at, "", func() { w.serve(n, true); w.publish() })
	}
	for turn, i := range r.Perm(allNodes) {
		n := w.nodes[i]
		add(length*2/5+length/2*time.Duration(turn)/allNodes, "new-passwords", func() { w.kill(n); n.secret = "new"; w.start(n) })
	}
	// A starved node runs just long enough to begin a check, and next when that has timed out.
	for at := time.Second; at < length; at += upTo(20 * time.Second) {
		n := w.nodes[r.IntN(ourNodes)]
		for i := range time.Duration(4) {
			add(at+i*5*time.Second, "freezes", func() { w.freeze(n) })
		}
		add(at+20*time.Second, "", func() { w.thaw(n) })
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	return events
}

func TestNoHostsFileLosesAServerThatAnswers(t *testing.T) {
	w := newTestCluster(t, filepath.Join(fixture.Env(t, "MUSTER_BIN"), "muster-peer"))
	length, err := time.ParseDuration(fixture.Env(t, "CHURNTIME"))
	w.check(err)
	defer func() {
		for _, n := range w.nodes {
			w.kill(n)
			w.serve(n, false)
		}
	}()
	for _, n := range w.nodes {
		w.serve(n, n.index < controlPlane)
		n.backAt = time.Time{} // nobody has seen it down
		w.start(n)
	}
	w.agree("at first")

	began := time.Now()
	for _, e := range w.schedule(fixture.Rand(), length) {
		for w.observe(); time.Since(began) < e.at; w.observe() {
			time.Sleep(observeInterval)
		}
		e.do()
		w.counts[e.kind]++
	}

	// Hosts files that never change would have passed so far.
	time.Sleep(time.Second) // or dns-controller's write ties with its last
	w.serve(w.nodes[0], false)
	w.publish()
	w.agree("in the end")
	delete(w.counts, "")
	for _, kind := range slices.Sorted(maps.Keys(w.counts)) {
		fmt.Println("churn", kind, w.counts[kind])
	}
}
