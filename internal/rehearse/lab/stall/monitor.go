package stall

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"
)

const (
	// interval is the pause between two readings of the clock and the scheduler.
	interval = 250 * time.Millisecond
	// minDelay is the shortest delay within one reading that counts as a stall. It is the shortest deadline in a lab,
	// that of muster-agent's first health check. A machine that is merely busy mostly stays below it.
	minDelay = 400 * time.Millisecond
	// maxStalls bounds the history of a lab that is left running. The oldest stalls are dropped.
	maxStalls = 1000
)

// Process is a process to monitor.
type Process struct {
	PID int
	// UnderTest marks the binaries that the lab is there to test, as opposed to its fakes.
	UnderTest bool
}

// Monitor records stalls. It has two sources: its own timer, which is late when the whole machine was paused, suspended or
// swapping, and the time that each thread has waited for a CPU, according to Linux.
//
// The zero value is ready to use. Its methods are safe for concurrent use.
type Monitor struct {
	mu      sync.Mutex
	history History
	due     time.Time // of the next reading; zero unless Run is running
}

// Run monitors the given processes until ctx ends.
func (m *Monitor) Run(ctx context.Context, processes func() []Process) {
	m.detectStalls(ctx, func() reading { return readSchedStats(processes()) })
}

// detectStalls reads the scheduler's statistics until ctx ends, and records when this machine delayed the lab.
func (m *Monitor) detectStalls(ctx context.Context, read func() reading) {
	last := read()
	m.record(last.at.Add(interval))
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
		next := read()
		m.record(next.at.Add(interval), next.stallsSince(last, runtime.NumCPU())...)
		last = next
	}
	m.record(time.Time{})
}

// record adds stalls to the history, and sets when the next reading of scheduler statistics is due.
func (m *Monitor) record(due time.Time, stalls ...Stall) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.due = due
	for _, s := range stalls {
		m.history = m.history.Add(s)
	}
	m.history = m.history[max(0, len(m.history)-maxStalls):]
}

// History returns the stalls so far. When a stall ends, the deadlines that it tripped may fire before the monitor's timer,
// so a reading that is overdue counts as a stall already.
func (m *Monitor) History() History {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := slices.Clone(m.history)
	if late := time.Since(m.due); !m.due.IsZero() && late >= minDelay {
		h = h.Add(Stall{Began: m.due.Add(-interval), Lasts: interval + late, Delay: late})
	}
	return h
}

// reading is the scheduler's statistics at one time.
type reading struct {
	at      time.Time         // by the wall clock, which probes use and which includes the time of a suspend
	threads map[string]thread // by the path of their statistics
}

// thread is what the scheduler has counted since a thread started.
type thread struct {
	ran, waited time.Duration
	underTest   bool
}

// stallsSince returns the period since last in which this machine delayed the lab's threads, if there was one.
func (r reading) stallsSince(last reading, cpus int) []Stall {
	elapsed := r.at.Sub(last.at)
	var waited, usedUnderTest time.Duration
	for id, t := range r.threads {
		before := last.threads[id]
		waited = max(waited, t.waited-before.waited)
		if t.underTest {
			usedUnderTest += t.ran - before.ran
		}
	}
	if usedUnderTest > elapsed*time.Duration(cpus)/2 {
		waited = 0 // a binary that spins must not be excused by the load that it causes
	}
	delay := max(elapsed-interval, waited)
	if delay < minDelay {
		return nil
	}
	// The kernel adds a wait when it is over, so it may have begun long before the last reading.
	lasts := max(elapsed, 0) + waited
	return []Stall{{Began: r.at.Add(-lasts), Lasts: lasts, Delay: delay}}
}

// readSchedStats reads /proc/PID/task/TID/schedstat of every thread. What cannot be read is left out: the thread has ended, or the
// kernel keeps no such statistics, and then only the timer detects stalls.
func readSchedStats(processes []Process) reading {
	r := reading{threads: make(map[string]thread)}
	for _, p := range processes {
		dir := fmt.Sprintf("/proc/%d/task", p.PID)
		tasks, _ := os.ReadDir(dir)
		for _, task := range tasks {
			path := filepath.Join(dir, task.Name(), "schedstat")
			text, _ := os.ReadFile(path)
			t := thread{underTest: p.UnderTest}
			if _, err := fmt.Sscan(string(text), &t.ran, &t.waited); err == nil {
				r.threads[path] = t
			}
		}
	}
	r.at = time.Now().Round(0)
	return r
}
