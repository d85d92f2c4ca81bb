package evidence

import (
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestCombine(t *testing.T) {
	good := Rehearsal{Verdict: journal.Pass, Probes: Probes{Sent: 10, Failed: 1}, Lost: 0, Workers: 3}
	bad := Rehearsal{Verdict: journal.Fail, Probes: Probes{Sent: 5, Failed: 2}, Lost: 1, Workers: 2, Gossip: 1}
	stalled := Rehearsal{Verdict: journal.Fail, Inconclusive: "this machine stalled"}
	for _, tt := range []struct {
		name string
		all  []Rehearsal
		want Result
	}{
		{"nothing rehearsed is no pass", nil, Result{Verdict: journal.Fail}},
		{"one pass is a pass", []Rehearsal{good}, Result{Verdict: journal.Pass, Probes: Probes{10, 1}, Workers: 3}},
		{"one failure spoils a pass, and figures add up", []Rehearsal{good, bad},
			Result{Verdict: journal.Fail, Probes: Probes{15, 3}, Lost: 1, Workers: 5, Gossip: 1}},
		{"a failure that comes first is not forgotten", []Rehearsal{bad, good},
			Result{Verdict: journal.Fail, Probes: Probes{15, 3}, Lost: 1, Workers: 5, Gossip: 1}},
		{"a refusal is no pass", []Rehearsal{good, {Verdict: journal.Fail, Refused: "no load balancer"}},
			Result{Verdict: journal.Fail, Probes: Probes{10, 1}, Workers: 3}},
		{"inconclusive is no pass", []Rehearsal{good, stalled}, Result{Verdict: journal.Fail, Inconclusive: true, Probes: Probes{10, 1}, Workers: 3}},
		{"a failure is conclusive", []Rehearsal{stalled, bad}, Result{Verdict: journal.Fail, Probes: Probes{5, 2}, Lost: 1, Workers: 2, Gossip: 1}},
		{"unknown is no pass", []Rehearsal{{Verdict: journal.Unknown}}, Result{Verdict: journal.Fail}},
		{"a missing verdict is no pass", []Rehearsal{{}}, Result{Verdict: journal.Fail}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := Combine(tt.all)
			if len(got.Rehearsals) != len(tt.all) {
				t.Errorf("%d rehearsals, want %d", len(got.Rehearsals), len(tt.all))
			}
			if got.Verdict != tt.want.Verdict || got.Probes != tt.want.Probes || got.Lost != tt.want.Lost ||
				got.Workers != tt.want.Workers || got.Gossip != tt.want.Gossip || got.Inconclusive != tt.want.Inconclusive {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestGossipOfAnyKindCounts(t *testing.T) {
	for _, tt := range []struct {
		name string
		g    Gossip
		want bool
	}{
		{"nothing", Gossip{}, false},
		{"a process", Gossip{Processes: []string{"muster-peer"}}, true},
		{"a port", Gossip{Ports: []string{"udp :7946"}}, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := tt.g.Any(); got != tt.want {
				t.Errorf("Any() = %v, want %v", got, tt.want)
			}
		})
	}
}
