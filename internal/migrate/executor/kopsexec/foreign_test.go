package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// migrateWithout carries a plan to none out, which must not have some steps.
func (s *setup) migrateWithout(steps ...plan.StepID) *trace {
	s.t.Helper()
	f := s.plan(cluster.None)
	s.release(f)
	r, progress := s.runPass(f, reconcile.Config{}, nil)
	if r.Ended != runstate.EndedDone || slices.ContainsFunc(f.Steps, func(p plan.Planned) bool { return slices.Contains(steps, p.ID) }) {
		s.t.Fatalf("%s: %+v\n%s", ids(f.Steps), r, progress)
	}
	if again := s.plan(cluster.None); len(again.Steps) > 0 {
		s.t.Errorf("left to do: %s", ids(again.Steps))
	}
	return progress
}

func TestExternalLoadBalancersOfAnyClassStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, func(st *kopstest.FakeState) {
			for _, class := range []string{"classic", "application"} {
				st.Balancers = append(st.Balancers, kopstest.FakeBalancer{Name: "office-" + class, Class: class, Ports: []int{443}, External: true})
				st.Groups[0].Balancers = append(st.Groups[0].Balancers, "office-"+class)
			}
		}, "")
		before := s.remains(p).Balancers[1:]
		s.migrateWithout(plan.StepDropClassic)
		if diff := cmp.Diff(before, s.remains(p).Balancers[1:]); diff != "" {
			t.Errorf("(-before +after):\n%s", diff)
		}
	})
}

func TestARoleThatWorkersBringAlongIsNotChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, func(st *kopstest.FakeState) {
			st.Groups[1].OwnRole, st.Roles[1].Name, st.Roles[1].Policies = "company", "company", st.Roles[0].Policies
		}, "")
		s.editObject("instancegroup/nodes-a", "  role:", "  iam: {profile: 'arn:aws:iam::123456789012:instance-profile/company'}\n  role:")
		before := s.remains(p).Roles[1]
		progress := s.migrateWithout(plan.StepNarrow, plan.StepUpdateWorkersHeld)
		if diff := cmp.Diff(before, s.remains(p).Roles[1]); diff != "" {
			t.Errorf("(-before +after):\n%s", diff)
		}
		if strings.Contains(progress.String(), "role company") {
			t.Errorf("it got a temporary policy:\n%s", progress)
		}
	})
}

// The spec has lost its sslCertificate, and kOps has not updated the cluster since.
func TestNoPlanSendsWorkersToAListenerThatStillEndsTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		seen := s.see()
		seen.Cloud.LoadBalancers[0].Listeners[0].Protocol = "TLS"
		p, _, err := seen.Problem(plan.Options{})
		if err != nil || len(p.Blocked) != 1 || !strings.Contains(p.Blocked[0], "port 443 of api-lyra terminates TLS") {
			t.Errorf("blocked by %q, %v", p.Blocked, err)
		}
	})
}
