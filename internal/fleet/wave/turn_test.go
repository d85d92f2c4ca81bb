package wave

import "testing"

func TestAFailedClusterKeepsItsPlaceWhileSomebodyWorksOnIt(t *testing.T) {
	w := Wave{Tolerate: 1, Clusters: make([]Cluster, 2)}
	for _, b := range []Budget{{Clusters: 1}, {Clusters: 2, NodesAway: 1}} {
		for inUse, due := range map[bool]int{true: 0, false: 1} {
			turn := w.Turn(b, []Position{{Phase: Failed, Begun: true, InUse: inUse}, {Phase: Waiting}})
			if len(turn.Due) != due || turn.Passed() {
				t.Errorf("budget %+v, in use %v: %+v; want %d due, and the wave not passed", b, inUse, turn, due)
			}
		}
	}
}
