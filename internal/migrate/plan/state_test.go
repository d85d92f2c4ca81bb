package plan

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// anyState draws states, plausible or not.
func anyState(t *rapid.T) State {
	s := State{
		ControlPlane: ControlPlaneNodes{
			GossipKnown:   uint8(rapid.IntRange(0, MaxControlPlaneNodes).Draw(t, "gossip known")),
			GossipStale:   uint8(rapid.IntRange(0, MaxControlPlaneNodes).Draw(t, "gossip stale")),
			NoGossipKnown: uint8(rapid.IntRange(0, MaxControlPlaneNodes).Draw(t, "quiet known")),
			NoGossipStale: uint8(rapid.IntRange(0, MaxControlPlaneNodes).Draw(t, "quiet stale")),
		},
		ControlPlaneDown: uint8(rapid.IntRange(0, 3).Draw(t, "away")),
		WorkerTemplates:  Classes(rapid.IntRange(0, 1<<classCount-1).Draw(t, "templates")),
		RunningWorkers:   Classes(rapid.IntRange(0, 1<<classCount-1).Draw(t, "live")),
	}
	for _, f := range allFlags(&s) {
		*f = rapid.Bool().Draw(t, "flag")
	}
	return s
}

func allFlags(s *State) []*bool {
	low, high := s.flags(), s.highFlags()
	return append(low[:], high[:]...)
}

func TestAStatePacksWithoutLoss(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := anyState(t)
		if got := stateOf(s.key()); got != s {
			t.Fatalf("packed and unpacked %+v is %+v", s, got)
		}
	})
}

func TestFlagsCoverEveryBooleanField(t *testing.T) {
	var s State
	seen := map[*bool]bool{}
	for _, f := range allFlags(&s) {
		if seen[f] {
			t.Fatal("a flag is listed twice")
		}
		seen[f] = true
		*f = true
	}
	want := State{
		SpecDNSNone: true, SpecHasClassic: true, ClassUnapplied: true, SpecHasAgent: true, SpecEditedByOthers: true, ControlPlaneTemplateNoGossip: true, StableControlPlaneIPs: true, ControlPlaneServesAgent: true, ClassicLBExists: true, ClassicLBEmptied: true, NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true,
		NLBAddressChanged: true, EndpointsVerified: true, WorkersCanListInstances: true, WorkersTemporaryPolicy: true, DNSControllerDeployed: true, DNSControllerPruning: true, TemporaryRecord: true, GossipPortsOpen: true, OldTemplateVersionsExist: true,
		ControlPlaneOldNodeup: true, ControlPlaneRoleLacksRandom: true, ControlPlaneTemporaryPolicy: true, DNSControllerProtected: true,
		BoothookMissing: true, BoothookUnapplied: true,
	}
	if s != want {
		t.Errorf("flags reach %+v, want every one", s)
	}
}

// No event and no step may lose or invent control-plane nodes, or lead to a state
// that does not pack.
func TestChangesConserveControlPlaneNodes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members := rapid.IntRange(1, 5).Draw(t, "members")
		p := Gossiping(members, 3)
		p.Via = rapid.SampledFrom(Executors()).Draw(t, "via")
		p.Endpoints = rapid.SampledFrom([]Endpoints{Balancer, Addresses}).Draw(t, "endpoints")
		all := events()
		for _, s := range append(p.steps(), p.kopsUpdate(true), p.kopsRoll(true), p.terraformFirstPass()) {
			all = append(all, s.phases...)
		}
		s := p.firstStartState()
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			next := all[rapid.IntRange(0, len(all)-1).Draw(t, "change")].next(p, s, nil)
			if len(next) == 0 {
				continue
			}
			s = next[rapid.IntRange(0, len(next)-1).Draw(t, "branch")]
			if got := int(s.ControlPlane.Total()) + int(s.ControlPlaneDown); got != members {
				t.Fatalf("%d control-plane nodes of %d in %+v", got, members, s)
			}
			if stateOf(s.key()) != s || s.WithRecordsUpdated() != s {
				t.Fatalf("%+v does not pack or is not settled", s)
			}
		}
	})
}

func TestEveryStepHasARankInReadingOrder(t *testing.T) {
	for _, via := range Executors() {
		for _, e := range []Endpoints{Balancer, Addresses} {
			p := Gossiping(3, 3)
			p.Via, p.Endpoints = via, e
			for _, s := range p.steps() {
				if !slices.Contains(StepIDs(), s.ID) {
					t.Errorf("step %s has no row in stepTable", s.ID)
				}
				if s.Title == "" || s.Why == "" || len(s.phases) == 0 && s.ID != StepClosePorts || len(p.commands(s.ID)) == 0 {
					t.Errorf("step %s lacks a title, a reason, a phase or a way", s.ID)
				}
				if s.Temporary && s.Undo == "" {
					t.Errorf("bridge %s is never taken down", s.ID)
				}
			}
		}
	}
}
