package kopsexec_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// A group takes the instances of its warm pool when it needs one, and they boot as they were made: by gossip, at the canary or
// after the migration.
func TestNothingOldWaitsInAWarmPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, func(st *kopstest.FakeState) { st.Groups[1].Warm = 2 }, "")
		before, err := p.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		f := s.plan(cluster.None)
		s.release(f)
		r, progress := s.runPass(f, reconcile.Config{}, nil)
		if r.Ended != runstate.EndedDone || !strings.Contains(fmt.Sprint(progress), "warm pool") {
			t.Fatalf("%s: %+v\n%s", ids(f.Steps), r, progress)
		}
		after, err := p.Read(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		warm := func(st kopstest.FakeState) (all []string) {
			for _, i := range st.Instances {
				if i.Warm {
					all = append(all, i.UserData)
				}
			}
			return all
		}
		if len(warm(before)) != 2 || len(warm(after)) != 2 {
			t.Errorf("%d instances waited before, %d do now; want 2 each time", len(warm(before)), len(warm(after)))
		}
		current := after.Groups[1].Versions[len(after.Groups[1].Versions)-1]
		for _, userData := range warm(after) {
			if userData != current {
				t.Error("an instance in the warm pool boots by an old template")
			}
		}
	})
}

// Pods avoid the nodes that are drained next, by kOps's own taint (v1.36.2:pkg/instancegroups/instancegroups.go:344).
func TestWorkersThatAreStillToGoHaveKopssTaint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepCanary))}, nil); !strings.Contains(r.Why, "the test stops here") {
			t.Fatalf("%+v\n%s", r, progress)
		}
		got := map[cloud.Generation]string{}
		for _, i := range s.group("nodes-a").Living() {
			for _, taint := range s.kube.Node(i.ID).Spec.Taints {
				got[i.Generation] = taint.ToString()
			}
		}
		if diff := cmp.Diff(map[cloud.Generation]string{cloud.GenerationOld: "kops.k8s.io/scheduled-for-update:PreferNoSchedule"}, got); diff != "" {
			t.Errorf("taints (-want +got):\n%s", diff)
		}
	})
}

// Detaching deregisters an instance (Auto Scaling API Reference, DetachInstances).
func TestCanaryReportsThatOldNodeLeavesItsLoadBalancers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		_, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepCanary))}, nil)
		if want := "the group's load balancers stop sending traffic to"; !strings.Contains(progress.String(), want) {
			t.Errorf("it does not say %q:\n%s", want, progress)
		}
	})
}
