package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// What the output says of each way to replace one of several control-plane nodes.
const (
	launchedEarly = "it was drained, and its successor has been launched"
	launchedLate  = "each successor is launched only after its old node's termination"
)

// newZonalSetup is a [quorumSetup] with three control-plane nodes, each of which has a group, a zone and two etcd volumes of its own.
func newZonalSetup(t *testing.T) *quorumSetup {
	s, aws := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, nil, "")
	s.spreadControlPlane(aws)

	var etcds []string
	var volumes []cloud.EtcdVolume
	for _, etcd := range []string{"main", "events"} {
		var members []string
		for _, m := range zoneLetters {
			members = append(members, fmt.Sprintf("{name: %s, instanceGroup: control-plane-%[1]s}", m))
			volumes = append(volumes, cloud.EtcdVolume{ID: "vol-" + etcd + "-" + m, Name: m + ".etcd-" + etcd + "." + s.name, Etcd: etcd, Member: m, Zone: "us-east-1" + m})
		}
		etcds = append(etcds, fmt.Sprintf("{name: %s, etcdMembers: [%s]}", etcd, strings.Join(members, ", ")))
		s.markEtcdCreated(etcd)
	}
	s.editObject("config", "  subnets:", "  etcdClusters: ["+strings.Join(etcds, ", ")+"]\n  subnets:")
	s.changeAWS(aws, func(st *kopstest.FakeState) { st.Volumes = volumes })

	s.poll = 10 * time.Second
	s.boot(s.poll)
	return awaitControlPlaneStep(s, aws, 3)
}

// wantNodes fails the test unless exactly some control-plane instances run, and nothing of a handover is left.
func (s *quorumSetup) wantNodes(when string, want []string) {
	s.t.Helper()
	s.wantSettled(when)

	if now := s.controlPlaneIDs(); !slices.Equal(now, want) {
		s.t.Errorf("%s: the control plane has %v; want %v", when, now, want)
	}
}

func (s *quorumSetup) launched() int {
	state, err := s.aws.Read(s.t.Context())
	s.must(err)

	return state.Launched
}

func TestSeveralControlPlaneNodesGetTheirSuccessorsEarlyInBothDirections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newZonalSetup(t)
		before := s.launched()

		for _, pass := range []struct {
			direction journal.Direction
			ended     string
		}{{journal.Forward, runstate.EndedStopped}, {journal.Back, runstate.EndedRolledBack}} {
			r, progress := s.run(pass.direction, &killtest.Fuse{})

			output := progress.String()
			if r.Ended != pass.ended || strings.Count(output, launchedEarly) != 3 || strings.Contains(output, "out of the load balancer") {
				t.Fatalf("%+v; want three successors that are launched early, and stay registered\n%s", r, output)
			}
			s.wantSettled("after the " + pass.direction.Label())
		}

		// The rollback also replaces the two workers.
		if launched := s.launched() - before; launched != 8 {
			t.Errorf("%d instances were launched; want one for each replacement", launched)
		}
	})
}

func TestTheDryRunNamesTheStrictCheckOfSeveralNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newZonalSetup(t)
		step := s.plan.Steps[numberOf(s.plan, plan.StepRollControlPlane)-1]

		changes, err := s.executor(s.plan, nil).Changes(t.Context(), step)

		isStrictCheck := func(c reconcile.Change) bool { return strings.Contains(fmt.Sprint(c), "check health over HTTPS") }
		if err != nil || !slices.ContainsFunc(changes, isStrictCheck) {
			t.Errorf("%+v, %v; want the change of the health check", changes, err)
		}
	})
}

func TestASuccessorThatCannotBeLaunchedIsFoundWhileItsOldNodeServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newZonalSetup(t)
		evicted := len(s.kube.Evicted())
		s.must(s.aws.FailLaunches(t.Context(), "control-plane-c", "We currently do not have sufficient capacity"))

		for range 2 { // a second run is no less careful
			s.want(journal.Forward, runstate.EndedStopped, "control-plane-c could not launch an instance: We currently")
			s.wantNodes("after the stop", s.original)
		}
		if len(s.kube.Evicted()) > evicted {
			t.Errorf("%v were evicted", s.kube.Evicted()[evicted:])
		}

		s.must(s.aws.FailLaunches(t.Context(), "control-plane-c", ""))
		s.want(journal.Forward, runstate.EndedStopped, launchedEarly, farEnough)
		s.wantSettled("after the repair")
	})
}

// The group replaces the successor, but nobody has checked that replacement.
func TestASuccessorThatDiesDuringTheDrainLeavesTheControlPlaneComplete(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newZonalSetup(t)
		s.operator = &dyingSuccessor{cloudOperator: s.operator, setup: s}

		r := s.want(journal.Forward, runstate.EndedStopped, "no longer runs; the old control-plane node was not terminated")

		s.wantNodes("after the stop", s.original)
		if r.Stop.Urgent {
			t.Errorf("the stop is urgent, because %s", r.Stop.Cluster)
		}
		s.want(journal.Forward, runstate.EndedStopped, launchedEarly, farEnough)
	})
}

// dyingSuccessor terminates the first successor when the drain of its old node begins.
type dyingSuccessor struct {
	cloudOperator
	setup *quorumSetup
	once  sync.Once
}

func (m *dyingSuccessor) StopTraffic(ctx context.Context, id string) (err error) {
	m.once.Do(func() {
		ids := m.setup.controlPlaneIDs()
		err = m.setup.aws.Terminate(ctx, ids[len(ids)-1])
	})

	return errors.Join(err, m.cloudOperator.StopTraffic(ctx, id))
}

// limitedMachines are those of an account that lacks something.
type limitedMachines struct {
	cloudOperator
	tightenErr    error
	isOwnZoneOnly bool
}

func (m limitedMachines) TightenHealthCheck(ctx context.Context, group string) error {
	if m.tightenErr != nil {
		return m.tightenErr
	}
	return m.cloudOperator.TightenHealthCheck(ctx, group)
}

func (m limitedMachines) IsCrossZone(context.Context, string) (bool, error) {
	return !m.isOwnZoneOnly, nil
}

func failStrictCheck(o *cloud.Observation) {
	l := o.LoadBalancers[0].Listeners[0]
	for n := range l.Targets {
		if l.Check != "TCP" {
			l.Targets[n].Health = cloud.TargetUnhealthy
		}
	}
}

//tier:full
func TestAControlPlaneWhoseSuccessorsCannotComeEarlyIsStillReplaced(t *testing.T) {
	showing := func(edit func(*cloud.Observation)) func(*quorumSetup) {
		return func(s *quorumSetup) { s.provider = editedProvider{s.provider, edit} }
	}

	for why, change := range map[string]func(*quorumSetup){
		"healthy by a check over HTTPS": showing(failStrictCheck),
		"volumes in the same zone":      showing(func(o *cloud.Observation) { o.Groups[2].Zones = o.Groups[0].Zones }),
		"Network Load Balancer alone":   showing(func(o *cloud.Observation) { o.Groups[0].OnlyAPITargets = false }),
		"that fail a health check":      showing(func(o *cloud.Observation) { o.Groups[0].HealthCheckType = "ELB" }),
		"health check could not be": func(s *quorumSetup) {
			s.operator = limitedMachines{cloudOperator: s.operator, tightenErr: cloud.ErrDenied}
		},
		"has no cross-zone load balancing": func(s *quorumSetup) { s.operator = limitedMachines{cloudOperator: s.operator, isOwnZoneOnly: true} },
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newZonalSetup(t)
				change(s)
				s.beforeRetiring = func(id string) error { return fmt.Errorf("%s has had a successor beside it", id) }

				s.want(journal.Forward, runstate.EndedStopped, launchedLate, why, farEnough)

				s.wantSettled("after the step")
			})
		})
	}
}

func TestARollbackRepairsASuccessorThatWasLaunchedEarlyAndNeverWorks(t *testing.T) {
	for _, down := range []int{1, 2} {
		t.Run(fmt.Sprint(down, " of 3 down"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newZonalSetup(t)
				s.booter.Refuse(func(g cloud.Group, i cloud.Instance) bool {
					return g.Role == cluster.RoleControlPlane && strings.HasPrefix(i.LaunchedWith(g), "1.36")
				})
				s.want(journal.Forward, runstate.EndedStopped, launchedEarly, "has not registered as a Node")

				survivors := s.original[:2]
				if down == 2 {
					s.must(s.aws.Terminate(t.Context(), survivors[0]))
					survivors = survivors[1:]
					time.Sleep(time.Minute)
				}
				if s.apiWorks() != (down == 1) {
					t.Fatalf("the API works: %t", s.apiWorks())
				}

				s.want(journal.Back, runstate.EndedRolledBack)

				s.wantSettled("after the rollback")
				if now := s.controlPlaneIDs(); !slices.Equal(now[:len(survivors)], survivors) {
					t.Errorf("the rollback has left %v; want the working nodes %v kept", now, survivors)
				}
			})
		})
	}
}

// killEarlyHandovers kills the replacement of three control-plane nodes at each stride-th point, and then resumes it or rolls it back.
func killEarlyHandovers(t *testing.T, stride int) {
	for at, killed := 1, true; killed; at += stride {
		for _, d := range []journal.Direction{journal.Forward, journal.Back} {
			synctest.Test(t, func(t *testing.T) {
				s, fuse := newZonalSetup(t), &killtest.Fuse{At: at}
				s.run(journal.Forward, fuse)
				if killed = fuse.Dead() != nil; !killed {
					t.Logf("%d points; killed at each %dth", fuse.Passed(), stride)
				}
				survivors := slices.DeleteFunc(s.controlPlaneIDs(), func(id string) bool { return !slices.Contains(s.original, id) })

				if d == journal.Forward {
					s.want(d, runstate.EndedStopped, farEnough)
					survivors = nil
				} else {
					s.want(d, runstate.EndedRolledBack)
				}

				when := fmt.Sprintf("killed at %d, then %s", at, d.Label())
				s.wantSettled(when)
				if kept := slices.DeleteFunc(s.controlPlaneIDs(), func(id string) bool { return !slices.Contains(s.original, id) }); !slices.Equal(kept, survivors) {
					t.Errorf("%s: %v of the old nodes are left; want %v", when, kept, survivors)
				}
			})
		}
	}
}
