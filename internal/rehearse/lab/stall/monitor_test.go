package stall

import (
	"context"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestStallBetweenTwoReadings(t *testing.T) {
	type threads = map[string]thread
	last := reading{at: at(0), threads: threads{"fake": {waited: time.Hour}, "agent": {ran: time.Hour, underTest: true}}}
	for _, tt := range []struct {
		name string
		next reading
		want []Stall
	}{
		{"an idle machine, or a process that hangs", reading{at(0.25), last.threads}, nil},
		{"a busy machine", reading{at(0.5), threads{"fake": {waited: time.Hour + seconds(0.25)}}}, nil},
		{"a late timer", reading{at(3.25), last.threads}, []Stall{{at(0), seconds(3.25), seconds(3)}}},
		{"a wait that began before the last reading", reading{at(0.25), threads{"fake": {waited: time.Hour + seconds(3)}}},
			[]Stall{{at(-3), seconds(3.25), seconds(3)}}},
		{"a new thread that waited", reading{at(0.25), threads{"new": {waited: seconds(1)}}}, []Stall{{at(-1), seconds(1.25), seconds(1)}}},
		{"a starved binary under test", reading{at(0.25), threads{"agent": {ran: time.Hour, waited: seconds(1), underTest: true}}},
			[]Stall{{at(-1), seconds(1.25), seconds(1)}}},
		{"a binary under test that takes the CPUs", reading{at(0.25), threads{
			"fake": {waited: time.Hour + seconds(1)}, "agent": {ran: time.Hour + seconds(0.375), underTest: true},
		}}, nil},
		{"a clock that is set back", reading{at(-60), last.threads}, nil},
	} {
		if diff := cmp.Diff(tt.want, tt.next.stallsSince(last, 2)); diff != "" {
			t.Errorf("%s: %s", tt.name, diff)
		}
	}
}

func TestAStallIsKnownBeforeTheMonitorWakesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		ctx, stop := context.WithCancel(t.Context())
		began := time.Now()
		go m.detectStalls(ctx, func() reading {
			if time.Since(began) == time.Second+interval {
				time.Sleep(5 * time.Second)
			}
			return reading{at: time.Now()}
		})
		expect := func(when time.Duration, want History) {
			t.Helper()
			time.Sleep(time.Until(began.Add(when)))
			if diff := cmp.Diff(want, m.History()); diff != "" {
				t.Errorf("after %v: %s", when, diff)
			}
		}
		expect(time.Second, nil)
		expect(4*time.Second, History{{began.Add(time.Second), 3 * time.Second, 3*time.Second - interval}})
		whole := History{{began.Add(time.Second), 5*time.Second + interval, 5 * time.Second}}
		expect(time.Minute, whole)
		stop()
		expect(time.Hour, whole)
	})
}

func TestReadFindsTheSchedulersStatistics(t *testing.T) {
	if _, err := os.Stat("/proc/self/schedstat"); err != nil {
		fixture.Missing(t, "Linux with CONFIG_SCHED_INFO: %v", err)
	}
	const noSuchProcess = 1 << 30
	var ran time.Duration
	for _, thread := range readSchedStats([]Process{{PID: noSuchProcess}, {PID: os.Getpid(), UnderTest: true}}).threads {
		if thread.underTest {
			ran += thread.ran
		}
	}
	if ran <= 0 {
		t.Errorf("the threads of this process ran for %v", ran)
	}
}
