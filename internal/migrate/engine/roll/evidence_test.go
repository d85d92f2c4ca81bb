package roll

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestAMissingNodeAloneIsNoEvidenceThatNoPodRuns(t *testing.T) {
	original := map[string]bool{"i-old": true}
	for name, tt := range map[string]struct {
		id         string
		journal    Journal
		registered bool
		knowsNodes bool
		want       bool
	}{
		"launched by the run":             {"i-new", Journal{Original: original}, false, true, true},
		"its termination was journaled":   {"i-old", Journal{Original: original, Terminating: original}, false, true, true},
		"older than the run":              {"i-old", Journal{Original: original}, false, true, false},
		"its Node was deleted":            {"i-new", Journal{Original: original}, true, true, false},
		"the run has listed no instances": {"i-new", Journal{}, false, true, false},
		"the API is another cluster's":    {"i-new", Journal{Original: original}, false, false, false},
	} {
		v := &view{Journal: tt.journal, knowsNodes: tt.knowsNodes}
		i := &instanceView{ID: tt.id, Outdated: true, instanceHistory: &instanceHistory{registered: tt.registered}}
		if reason := v.whySafeToTerminate(i); (reason != "") != tt.want {
			t.Errorf("%s: the evidence is %q", name, reason)
		}
	}
}

type unreachableCluster struct{ Cluster }

func (unreachableCluster) Observe(context.Context) (Snapshot, error) {
	return Snapshot{}, errors.New("the API is down")
}

func TestASurplusInstanceStaysIfTheClusterCannotBeObserved(t *testing.T) {
	ok, err := New(Config{Cluster: unreachableCluster{}}).confirmTermination(t.Context(), "i-new")
	if ok || err == nil || err.Error() != "i-new was not terminated: the API is down" {
		t.Errorf("confirmed: %t, %v", ok, err)
	}
}

func TestADrainedNodeStaysWhileAWorkloadKeepsIt(t *testing.T) {
	for kept, want := range map[string]bool{"old-1": false, "old-2": true} {
		v := &view{Time: time.Now(), Absences: []Absence{{Keeps: []string{kept}}}, knowsNodes: true}
		history := &instanceHistory{done: map[verb]time.Time{drain: v.Time.Add(-time.Second)}}
		i := &instanceView{Outdated: true, Node: &Node{Name: "old-1", Cordoned: true}, instanceHistory: history}

		if _, got := v.mayTerminate(&groupView{}, i); got != want {
			t.Errorf("while %s is kept, old-1 may be terminated: got %t, want %t", kept, got, want)
		}
	}
}

func TestADrainedWorkerThatHasPodsAgainGetsOneMoreDrain(t *testing.T) {
	tests := map[string]struct {
		refilled   string
		drains     int
		observedAt time.Duration // after the end of the drain
		want       bool
	}{
		"pods have started on it":                {"old-1", 1, time.Second, true},
		"pods have started on another":           {"old-2", 1, time.Second, false},
		"they keep coming":                       {"old-1", 2, time.Second, false},
		"the observation is from before its end": {"old-1", 1, -time.Second, false},
	}

	for name, tt := range tests {
		drained := time.Now()
		v := &view{Time: drained.Add(tt.observedAt), Soak: Soak{Refilled: map[string]bool{tt.refilled: true}}}
		history := &instanceHistory{done: map[verb]time.Time{drain: drained}, drains: tt.drains}
		i := &instanceView{Outdated: true, Node: &Node{Name: "old-1", Cordoned: true}, instanceHistory: history}

		if got := v.needsSecondDrain(i); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
