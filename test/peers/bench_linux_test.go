//go:build bench

package peers

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// optimizedProtokube is compiled as in a kOps release. The tests' protokube is not, because that takes longer.
var optimizedProtokube = kind{"optimized/protokube", "1.35"}

const (
	benchChanges = 5
	// drainTime is the wait for changes that are incomplete at the end. protokube can take minutes on memberlist.
	drainTime = 20 * time.Second
	// changeInterval spreads the changes over two minutes, which covers the periodic work of both protocols.
	changeInterval = 24 * time.Second
	// A cluster has settled when its peers use less than idleCPU each in a settleTime. That keeps the cost of joining out of the figures.
	settleTime  = 10 * time.Second
	idleCPU     = 80 * time.Millisecond
	settleLimit = 10 * time.Minute
	// maxMeasurements limits how often a measurement is repeated because a protokube crashed.
	maxMeasurements = 3
)

// TestBenchPeers runs a cluster of protokube beside one of muster-peer, each with a real dns-controller. It prints
// "peers NODES PROTOCOL FIGURE PROTOKUBE MUSTER-PEER UNIT ratio RATIO".
func TestBenchPeers(t *testing.T) {
	for _, size := range []int{10, 50} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			for _, p := range []protocol{weave, memberlist, bothProtocols} {
				t.Run(p.name, func(t *testing.T) {
					if size <= 10 { // two CPUs are enough for 100 peers, not for 300
						t.Parallel()
					}
					theirs, ours := &sample{cluster: newCluster(t, p), kind: optimizedProtokube}, &sample{cluster: newCluster(t, p), kind: musterPeer}
					startSamples(size, theirs, ours)
					measureWithoutCrash(theirs, ours)
					compare(t, fmt.Sprint(size, " ", p.name), theirs, ours)
				})
			}
		})
	}
}

// A sample is a cluster of one kind of peer, and what was measured in it.
type sample struct {
	*cluster
	kind    kind
	added   int       // API addresses, over all measurements
	changes []*change // of the last measurement
	cpu     float64   // milliseconds per second and node
	usage   usage     // at the end
}

// delays returns the delays of the changes in seconds, sorted, and how many of them are only lower bounds.
func (s *sample) delays() (seconds []float64, incomplete int) {
	for _, c := range s.changes {
		seconds = append(seconds, c.delay().Seconds())
		if !c.complete() {
			incomplete++
		}
	}
	slices.Sort(seconds)
	return seconds, incomplete
}

// startSamples starts three control-plane nodes and then workers, at all phases of protokube's timer.
//
// Dozens of protokubes use all CPUs for minutes while they form a weave mesh, and one that starts meanwhile would time out
// on the metadata service. So peers that have started run at the lowest priority until all have.
func startSamples(size int, samples ...*sample) {
	for _, s := range samples {
		s.startControlPlane(s.kind)
	}
	for i := 1; i < size; i++ {
		next, r := time.Now().Add(kopsInterval/10), worker
		if i < 3 {
			r = controlPlane
		}
		for _, s := range samples {
			n := s.launch(r).start(s.kind)
			n.awaitListening()
			check(s.T, n.peer.renice(19))
		}
		time.Sleep(time.Until(next))
	}
	for _, s := range samples {
		s.restartCrashedProtokubes()
		for _, n := range s.nodes {
			check(s.T, n.peer.renice(0))
		}
	}
	for _, s := range samples {
		s.awaitSettled()
		s.awaitAllHosts(s.api, s.nodes[0].addr)
	}
}

func (s *sample) awaitSettled() {
	settled := poll(settleLimit, func() bool {
		before := s.readUsage().cpu
		time.Sleep(settleTime)
		return !s.restartCrashedProtokubes() && s.readUsage().cpu-before < idleCPU
	})
	if !settled {
		s.Fatalf("the cluster of %s is still busy after %v", s.kind.path, settleLimit)
	}
}

// restartCrashedProtokubes does what protokube.service does (Restart=always), and reports whether any had crashed. In a
// mesh of 50, protokube sometimes panics. A muster-peer that exits is not restarted, and fails the test.
func (s *sample) restartCrashedProtokubes() (crashed bool) {
	if s.kind != optimizedProtokube {
		return false
	}
	for _, n := range s.nodes {
		if !n.peer.running() {
			s.Logf("restarting protokube on %s after %v: %s", n.id, n.peer.cmd.ProcessState, n.peer.tail())
			n.start(s.kind)
			crashed = true
		}
	}
	return crashed
}

// measureWithoutCrash discards a measurement in which a protokube crashed. That node's hosts file would count as late,
// which favors muster-peer.
func measureWithoutCrash(theirs, ours *sample) {
	for range maxMeasurements {
		measure(theirs, ours)
		if !theirs.restartCrashedProtokubes() {
			return
		}
		theirs.awaitSettled()
	}
	theirs.Fatalf("a protokube crashed in each of %d measurements", maxMeasurements)
}

// measure makes the same changes in all samples at the same time. CPU time covers the changes and the idle time between them.
// A change does not wait for the one before, and carries its address too, which favors the slower cluster.
func measure(samples ...*sample) {
	began := time.Now()
	var cpuBefore []time.Duration
	for _, s := range samples {
		s.changes = nil
		cpuBefore = append(cpuBefore, s.readUsage().cpu)
	}
	var changes []*change
	for range benchChanges {
		next := time.Now().Add(changeInterval)
		for _, s := range samples {
			s.added++
			c := s.expectChange(s.address(s.added), s.nodes)
			s.changes, changes = append(s.changes, c), append(changes, c)
			s.addPod(s.api, c.addr)
		}
		awaitChanges(changeInterval, changes...)
		time.Sleep(time.Until(next))
	}
	for i, s := range samples {
		s.usage = s.readUsage()
		s.cpu = (s.usage.cpu - cpuBefore[i]).Seconds() * 1000 / time.Since(began).Seconds()
	}
	awaitChanges(drainTime, changes...)
}

func compare(t *testing.T, label string, theirs, ours *sample) {
	const unlimited = 0
	theirDelays, theirIncomplete := theirs.delays()
	ourDelays, ourIncomplete := ours.delays()
	for _, f := range []struct {
		name, unit          string
		theirs, ours, limit float64
	}{
		{"delay_median", "s", theirDelays[benchChanges/2], ourDelays[benchChanges/2], 0.2},
		{"delay_worst", "s", theirDelays[benchChanges-1], ourDelays[benchChanges-1], unlimited},
		{"cpu", "ms/s", theirs.cpu, ours.cpu, 1},
		{"resident", "MiB", theirs.usage.resident, ours.usage.resident, 1},
		{"resident_anonymous", "MiB", theirs.usage.anonymous, ours.usage.anonymous, unlimited},
	} {
		ratio := f.ours / f.theirs
		fmt.Printf("peers %s %s %.3f %.3f %s ratio %.3f\n", label, f.name, f.theirs, f.ours, f.unit, ratio)
		if f.limit != unlimited && ratio > f.limit {
			t.Errorf("%s: muster-peer has %.2f times protokube's; want at most %v", f.name, ratio, f.limit)
		}
	}
	if theirIncomplete > 0 {
		fmt.Printf("peers %s: %d of protokube's %d delays are lower bounds\n", label, theirIncomplete, benchChanges)
	}
	if ourIncomplete > 0 {
		t.Errorf("%d changes did not reach every muster-peer", ourIncomplete)
	}
}
