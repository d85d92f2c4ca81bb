package kopsexec_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// deregistering gives a cloud load balancers that machines can be taken out of.
type deregistering struct {
	cloud.Provider
	out map[string]bool
	err error // of Deregister, which has its effect nevertheless
}

func (d *deregistering) Deregister(_ context.Context, _ string, i cloud.Instance) error {
	d.out[i.ID] = true
	return d.err
}

func (d *deregistering) Register(_ context.Context, _ string, i cloud.Instance) error {
	delete(d.out, i.ID)
	return nil
}

func TestOutsideAWSAMachineLeavesItsLoadBalancersFirstIfTheCloudCanDoThat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.Hetzner, "3"), "1.35.2")
		balancers := &deregistering{Provider: s.provider, out: map[string]bool{}, err: cloud.ErrDenied}
		s.provider = balancers
		f := s.plan(cluster.None)
		if s.runPlan(f, reconcile.Config{}, runstate.EndedStopped); s.deleted > 0 || len(balancers.out) > 0 {
			t.Errorf("after a failure, %d machines are deleted, and %v deregistered", s.deleted, balancers.out)
		}

		balancers.err = nil
		s.deleting = func() bool {
			if len(balancers.out) != s.deleted {
				t.Errorf("machine %d is deleted after %d were deregistered", s.deleted, len(balancers.out))
			}
			return true
		}
		s.runPlan(f, reconcile.Config{}, runstate.EndedDone)
		s.checkArrived(5)
	})
}
