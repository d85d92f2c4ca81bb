package workload

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// A Drain is the eviction of one node's pods, for as long as the roll tries it.
type Drain struct {
	watch *Watch
	drainRequest
	// heldUp is the last time at which it waited for something that has a deadline of its own.
	heldUp time.Time
	// isResting is true while it waits only for the soak.
	isResting bool
}

// BeginDrain begins the drain of a node. The caller calls [Drain.End].
func (w *Watch) BeginDrain(node string) *Drain {
	return &Drain{watch: w, node: node}
}

// SkipSurges says that no other node can run the pods of the drain, so that no time is spent on successors that cannot start. Call it before
// [Drain.Announce].
func (d *Drain) SkipSurges() { d.hasNoOtherNode = true }

// End tells the watch that the drain evicts no more pods.
func (d *Drain) End() {
	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	d.watch.drains = slices.DeleteFunc(d.watch.drains, func(other *Drain) bool { return other == d })
}

// HeldUp returns the last time at which the drain had to wait for a move; zero if it never had to. The watch has a deadline for those, so
// that time need not count against the drain's own.
func (d *Drain) HeldUp() time.Time {
	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	return d.heldUp
}

// IsResting reports whether the drain waits only for the soak.
func (d *Drain) IsResting() bool {
	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	return d.isResting
}

// Announce says which pods the node had after it was cordoned.
func (d *Drain) Announce(pods []corev1.Pod) {
	ids := make([]podID, len(pods))
	for n := range pods {
		ids[n] = idOf(&pods[n])
	}

	d.watch.mu.Lock()
	defer d.watch.mu.Unlock()

	if d.listed.IsZero() {
		d.watch.drains = append(d.watch.drains, d)
	}
	d.pods, d.listed = ids, time.Now()
}

// AwaitTurn returns when one of those pods may be evicted, or ctx has ended. A later observation may take that back.
func (d *Drain) AwaitTurn(ctx context.Context, pod *corev1.Pod) error {
	if p := Summarize(pod); p.unwatched || !p.live {
		return nil
	}

	for {
		d.watch.mu.Lock()
		mayGo, decided := d.watch.evictable[idOf(pod)] != "", d.watch.decided
		d.watch.mu.Unlock()

		if mayGo {
			return nil
		}

		select {
		case <-decided:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// drainRequests returns the drains that have announced their pods.
func (w *Watch) drainRequests() (all []drainRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.drains {
		all = append(all, d.drainRequest)
	}

	return all
}

// signal tells the drains of a decision.
func (w *Watch) signal(decided decision) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.drains {
		d.isResting = decided.resting[d.node]
		if decided.heldUp[d.node] || d.isResting {
			d.heldUp = time.Now()
		}
	}

	w.evictable = decided.evictable
	close(w.decided)
	w.decided = make(chan struct{})
}
