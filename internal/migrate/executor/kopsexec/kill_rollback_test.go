package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// killAndRollBack kills a migration at each stride-th point, and rolls it back. The rollback must undo what was half done:
// a node that is cordoned, deregistered from the load balancer, or detached from its group.
func killAndRollBack(t *testing.T, stride int) {
	points := undisturbed(t).points
	back := 0
	for at := stride; at <= points; at += stride {
		synctest.Test(t, func(t *testing.T) { back += killAtAndRollBack(t, at) })
	}
	if back < points/stride/2 {
		t.Errorf("it went back from %d points only", back)
	}
	t.Logf("back from %d of %d points; killed at each %dth", back, points, stride)
}

// killAtAndRollBack kills a migration at a point and rolls it back. It returns 0 where no rollback is possible: before
// anything has started, and after something was deleted.
func killAtAndRollBack(t *testing.T, at int) (back int) {
	s, p := fakeSetup(t, nil, "")
	before := s.remains(p)
	f := s.killAt(at)
	if _, err := lock.Break(t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
		t.Fatal(err)
	}
	r, err := runstate.Current(t.Context(), s.store, s.name)
	if errors.Is(err, runstate.ErrNoRun) {
		return 0
	}
	if err != nil {
		t.Fatal(err)
	}
	status, err := r.Status(lock.State{})
	if err != nil {
		t.Fatal(err)
	}
	if status.Reached > 0 && f.Steps[status.Reached-1].Irreversible {
		return 0
	}
	last := r.Entries[len(r.Entries)-1]
	what := fmt.Sprintf("killed at %d, after the %s of %s %s", at, last.Kind, last.Step, last.Action)
	result, output := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
	if result.Ended != runstate.EndedRolledBack && result.Ended != runstate.EndedNothing {
		t.Errorf("%s: ended %+v\n%s", what, result, output)
		return 1
	}
	s.checkRestored(before, p, what, output)
	return 1
}

// dying machines are those of a cluster another control-plane node of which dies while
// one leaves the load balancer.
type dying struct {
	cloudOperator
	die   func(but string)
	ended []string
}

func (d *dying) Deregister(ctx context.Context, id string) error {
	d.die(id)
	return d.cloudOperator.Deregister(ctx, id)
}

func (d *dying) Terminate(ctx context.Context, id string) error {
	d.ended = append(d.ended, id)
	return d.cloudOperator.Terminate(ctx, id)
}

// A drain may take a quarter of an hour, and the node that is drained still counts for
// etcd's quorum: it is not ended if it has become one of the last two.
//
//tier:full
func TestAControlPlaneNodeIsNotEndedOnceAnotherHasDied(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		members := s.group("control-plane-a").Instances
		var leaving string
		d := &dying{cloudOperator: s.operator, die: func(but string) {
			if !slices.ContainsFunc(members, func(i cloud.Instance) bool { return i.ID == but }) {
				return // a worker
			}
			leaving = but
			for _, i := range members {
				if n := s.kube.Node(i.ID); n != nil && i.ID != but {
					for c := range n.Status.Conditions {
						if n.Status.Conditions[c].Type == corev1.NodeReady {
							n.Status.Conditions[c].Status = corev1.ConditionUnknown
						}
					}
					s.kube.PutNode(*n)
					return
				}
			}
		}}
		progress := &trace{t: t}
		result, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: progress, Executor: s.executor(f, func(c *kopsexec.Config) {
			s.killable(&killtest.Fuse{})(c)
			c.Machines, c.Infrastructure = d, d
		})})
		if err != nil || result.Ended != runstate.EndedStopped || !strings.Contains(result.Why, "is not Ready") {
			t.Errorf("ended %+v, %v; want that %s stays\n%s", result, err, leaving, progress)
		}
		for _, id := range d.ended {
			if id == leaving {
				t.Errorf("%s was ended while another was down", id)
			}
		}
		if n := s.kube.Node(leaving); n == nil || n.Spec.Unschedulable {
			t.Errorf("%s was left cordoned, or is gone", leaving)
		}
		for _, lb := range s.see().Cloud.LoadBalancers {
			for _, l := range lb.Listeners {
				if len(l.Targets) != len(members) {
					t.Errorf("port %d has %d targets of %d", l.Port, len(l.Targets), len(members))
				}
			}
		}
	})
}
