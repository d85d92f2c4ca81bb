package kopsexec_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// slowControlPlane is a cluster whose new API servers accept connections after a minute, and answer after two.
type slowControlPlane struct {
	*setup
	step.Machines
	booting       apiOutage
	registered    atomic.Bool // the new instance is a target
	registerFails atomic.Bool
}

func (s *slowControlPlane) Terminate(ctx context.Context, id string) error {
	if slices.Contains(running(s.group("control-plane-a")), id) {
		s.booting.begin()
		s.registered.Store(true)
	}
	return s.Machines.Terminate(ctx, id)
}

func (s *slowControlPlane) Deregister(ctx context.Context, id string) error {
	s.registered.Store(false)
	return s.Machines.Deregister(ctx, id)
}

func (s *slowControlPlane) Register(ctx context.Context, id string) error {
	if s.registerFails.Load() {
		return errors.New("AWS does not answer")
	}
	s.registered.Store(true)
	return s.Machines.Register(ctx, id)
}

func (s *slowControlPlane) connectionsHang() bool {
	return s.registered.Load() && s.booting.active() && !s.booting.activeOrEndedWithin(-time.Minute)
}

//tier:full
func TestANewAPIServerGetsNoConnectionsBeforeItIsReady(t *testing.T) {
	t.Parallel()
	for name, interrupted := range map[string]bool{"undisturbed": false, "a run ends before it registers the instance": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				base, _ := fakeSetup(t, nil, "")
				s := &slowControlPlane{setup: base, Machines: base.operator, booting: apiOutage{length: 2 * time.Minute}}
				s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return s.booting.active() })
				f := s.plan(cluster.None)
				s.release(f)
				wantEnd := func(want string) {
					t.Helper()
					progress := &trace{t: t}
					r, err := reconcile.Run(t.Context(), reconcile.Config{
						Plan: f, Store: s.store, Owner: "test", Progress: progress,
						Executor:     s.executor(f, func(c *kopsexec.Config) { c.Machines, c.JoinWithin, c.Poll = s, 5*time.Minute, 20*time.Second }),
						ProbeSources: []probe.ProbeSource{fakeProber{name: probe.OperatorProbeSource, fails: s.connectionsHang}},
					})
					if err != nil || r.Ended != want {
						t.Fatalf("%+v, %v; want %s\n%s", r, err, want, progress)
					}
				}
				if interrupted {
					s.registerFails.Store(true)
					wantEnd(runstate.EndedStopped)
					s.registerFails.Store(false)
				}
				wantEnd(runstate.EndedDone)
			})
		})
	}
}
