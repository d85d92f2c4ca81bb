package balance

import (
	"testing"
	"time"
)

func TestWhichConnectionsEndWithTheirServer(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	now := time.Now()
	ago := func(d time.Duration) time.Time {
		if d == 0 {
			return time.Time{}
		}
		return now.Add(-d)
	}
	tests := []struct {
		name             string
		left             time.Duration // ago, as all below; 0 for never
		machine, process time.Duration // silent since
		knocking         time.Duration
		other            time.Duration // another server heard
		state            state
		all              bool
		most             int // of 100
	}{
		{name: "it has just left", left: s, other: ms},
		{name: "it drains", left: ms, other: ms, state: stateDraining, most: 3},
		{name: "it has refused for a while", left: 3 * s, other: ms, state: stateRefusing, most: 3},
		{name: "it works, and word of that may be on its way", left: 9 * s, other: ms},
		{name: "it works, and has left for good", left: 10 * s, other: ms, most: 3},
		{name: "its time is up", left: 75 * s, other: ms, all: true},
		{name: "nothing comes from its machine", left: s, machine: 2 * s, process: 2 * s, knocking: 400 * ms, other: ms, all: true},
		{name: "nothing has come for a while", left: s, machine: 1900 * ms, process: 1900 * ms, knocking: s, other: ms},
		{name: "its program hangs", left: s, process: 3300 * ms, knocking: s, other: ms, all: true},
		{name: "its program may have been stopped for a moment", left: s, process: 3 * s, knocking: s, other: ms, most: 100},
		{name: "the TCP probe has had no time for an answer", left: s, machine: 9 * s, process: 9 * s, knocking: 200 * ms, other: ms},
		{name: "nobody has knocked yet", left: s, machine: 9 * s, process: 9 * s, other: ms},
		{name: "no other server has been heard of late", left: s, machine: 9 * s, process: 9 * s, knocking: s, other: 600 * ms},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			server := &server{removedAt: ago(tt.left), probingSince: ago(tt.knocking), state: tt.state, links: make(map[link]*frontend)}
			server.machine.since, server.process.since = ago(tt.machine), ago(tt.process)
			for range 100 {
				server.links[new(relay)] = nil
			}
			if got := server.chooseClosePolicy(now, ago(tt.other), 75*s); got.all != tt.all || got.limit != tt.most {
				t.Errorf("got %+v; want all %t, at most %d quiet ones", got, tt.all, tt.most)
			}
		})
	}
}
