package kopsexec_test

import (
	"maps"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// useDebian11 gives every instance group an image whose cloud-init rewrites /etc/hosts.
func (s *setup) useDebian11() {
	s.t.Helper()
	for _, g := range s.see().Spec.Groups {
		_, err := store.Update(s.t.Context(), s.store, store.Paths(s.name).Group(g.Name), func(old []byte) ([]byte, error) {
			return spec.Edit(old, spec.Set(spec.Path{{Key: "spec"}, {Key: "image"}}, "debian/debian-11-amd64-20250703-2162"))
		})
		if err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestEveryMigratedNodeHasTheBoothookAndIsReplacedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.useDebian11()
		f := s.plan(cluster.None)
		s.release(f)
		r, progress := s.runPass(f, reconcile.Config{}, nil)
		if r.Ended != runstate.EndedDone || len(replacedBy(progress)) != 5 {
			t.Fatalf("%+v, replaced %v\n%s", r, replacedBy(progress), progress)
		}
		for _, g := range s.see().Cloud.Groups {
			if !g.Template.Boot.PreservesHosts || len(running(g)) != g.Desired {
				t.Errorf("%s: %+v", g.Name, g)
			}
		}
	})
}

func TestARollbackRemovesTheBoothookAndReplacesOnlyTheCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.useDebian11()
		f := s.toCanaries()
		want := canaries(s.see().Cloud)
		if !s.group("nodes-a").Template.Boot.PreservesHosts {
			t.Fatal("the canary has no boothook")
		}
		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
		if r.Ended != runstate.EndedRolledBack || !maps.Equal(replacedBy(progress), want) {
			t.Fatalf("%+v, replaced %v; want %v\n%s", r, replacedBy(progress), want, progress)
		}
		for _, g := range s.see().Spec.Groups {
			if g.PreservesHosts {
				t.Errorf("%s still has the boothook", g.Name)
			}
		}
	})
}
