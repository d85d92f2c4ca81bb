package balance

import (
	"testing"
	"time"
)

func TestBackendStateTransitions(t *testing.T) {
	reports := [...]state{stateHealthy, stateUnverified, stateRemoved, stateDraining, stateRefusing}
	now := time.Now()
	for from, wants := range map[state][len(reports)]state{
		stateHealthy:          {stateHealthy, stateUnverified, stateRemoved, stateDraining, stateHealthy},
		stateUnverified:       {stateHealthy, stateUnverified, stateRemoved, stateDraining, stateUnverified},
		stateRemoved:          {stateHealthy, stateUnverified, stateRemoved, stateDraining, stateRefusing},
		stateDraining:         {stateHealthy, stateUnverified, stateRemoved, stateDraining, stateDrainingRefusing},
		stateRefusing:         {stateHealthy, stateUnverified, stateRefusing, stateDrainingRefusing, stateRefusing},
		stateDrainingRefusing: {stateHealthy, stateUnverified, stateRefusing, stateDrainingRefusing, stateDrainingRefusing},
	} {
		for i, want := range wants {
			s := &server{state: from}
			s.transition(reports[i], now)
			if removed := from.inRotation() && !want.inRotation(); s.state != want || s.removedAt.Equal(now) != removed {
				t.Errorf("state %d, report %d: got state %d, removed at %v; want state %d, removed now: %t", from, reports[i], s.state, s.removedAt, want, removed)
			}
		}
	}
}
