package journal

import (
	"testing"
	"time"
)

func TestAnOutageIsOverdueOnlyWhenWaitingCannotHelp(t *testing.T) {
	at := func(minutes float64) time.Time {
		return time.Unix(1e9, 0).Add(time.Duration(minutes * float64(time.Minute)))
	}
	waiting, idle := Successor{ID: "i-1", Awaits: "the load balancer to register it"}, Successor{ID: "i-1"}
	for name, tt := range map[string]struct {
		observed map[int]Successor // by minute
		overdue  float64
	}{
		"nothing is under way":       {map[int]Successor{1: idle}, 4},
		"a wait that ended early":    {map[int]Successor{1: waiting, 2: idle}, 4},
		"a wait that ended late":     {map[int]Successor{1: waiting, 6: idle}, 6 + afterWait.Minutes()},
		"a wait that never ends":     {map[int]Successor{1: waiting}, maxWait.Minutes()},
		"the kubelet is backing off": {map[int]Successor{3: {ID: "i-1", Due: at(7)}}, 7},
	} {
		o := Outage{Since: at(0), Expected: at(4)}
		for minute := range 10 {
			if s, ok := tt.observed[minute]; ok {
				o.Observe([]Successor{s}, at(float64(minute)))
			}
		}
		if o.IsOverdue(at(tt.overdue-0.1)) || !o.IsOverdue(at(tt.overdue+0.1)) {
			t.Errorf("%s: %+v does not become overdue after %.1f min", name, o, tt.overdue)
		}
	}
}
