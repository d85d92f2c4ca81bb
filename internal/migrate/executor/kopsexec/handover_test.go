package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const controlPlaneGroup = "control-plane-a"

// controlPlaneSetup is a [fakeSetup] with up to three control-plane nodes.
func controlPlaneSetup(t *testing.T, nodes int) (*setup, kopstest.FakeAWS) {
	s, aws := fakeSetup(t, nil, "")
	s.shrinkControlPlane(aws, nodes)
	return s, aws
}

func (s *setup) shrinkControlPlane(aws kopstest.FakeAWS, nodes int) {
	if err := aws.Change(s.t.Context(), func(st *kopstest.FakeState) error {
		st.Groups[0].Size, st.Instances = nodes, st.Instances[3-nodes:]
		return nil
	}); err != nil {
		s.t.Fatal(err)
	}
	s.editObject("instancegroup/"+controlPlaneGroup, "minSize: 2", fmt.Sprint("minSize: ", nodes))
	time.Sleep(5 * time.Second)
}

// quorumSetup is a cluster that waits for the replacement of its control plane. Its API works only while most control-plane instances
// are Nodes, and its load balancer finds only those healthy.
type quorumSetup struct {
	*setup
	aws      kopstest.FakeAWS
	plan     plan.File
	size     int
	original []string
	sources  []probe.ProbeSource
	// beforeRetiring runs when a handover is about to terminate an instance, and can make that fail.
	beforeRetiring func(id string) error
}

type hookedMachines struct {
	step.Machines
	beforeRetiring func(id string) error
}

func (m hookedMachines) Retire(ctx context.Context, group, id string) error {
	if err := m.beforeRetiring(id); err != nil {
		return err
	}
	return m.Machines.Retire(ctx, group, id)
}

func newQuorumSetup(t *testing.T, size int, changes ...func(*setup, kopstest.FakeAWS)) *quorumSetup {
	base, aws := controlPlaneSetup(t, size)
	for _, change := range changes {
		change(base, aws)
	}
	base.stopBooter()
	base.poll = 5 * time.Second
	base.boot(base.poll)
	return awaitControlPlaneStep(base, aws, size)
}

// awaitControlPlaneStep migrates a cluster until its control plane is to be replaced.
func awaitControlPlaneStep(base *setup, aws kopstest.FakeAWS, size int) *quorumSetup {
	f := base.plan(cluster.None)
	if r, progress := base.reconcileOnce(f, reconcile.Config{Gates: base.until(f, numberOf(f, plan.StepRollControlPlane)-1)}, nil); !strings.Contains(r.Why, farEnough) {
		base.t.Fatalf("%+v\n%s", r, progress)
	}

	s := &quorumSetup{setup: base, aws: aws, plan: f, size: size}
	s.original = s.controlPlaneIDs()
	return s
}

func (s *quorumSetup) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// controlPlane returns the fake AWS, and the control plane's instances.
func (s *quorumSetup) controlPlane() (kopstest.FakeState, []kopstest.FakeInstance) {
	state, err := s.aws.Read(context.WithoutCancel(s.t.Context()))
	s.must(err)
	return state, slices.DeleteFunc(slices.Clone(state.Instances), func(i kopstest.FakeInstance) bool { return !strings.HasPrefix(i.Group, "control-plane-") })
}

func (s *quorumSetup) controlPlaneIDs() []string {
	_, instances := s.controlPlane()
	return lists.Map(instances, func(i kopstest.FakeInstance) string { return i.ID })
}

func (s *quorumSetup) apiWorks() bool {
	_, instances := s.controlPlane()
	nodes := slices.DeleteFunc(instances, func(i kopstest.FakeInstance) bool { return s.kube.Node(i.ID) == nil })
	return len(nodes) > s.size/2 && slices.ContainsFunc(nodes, func(i kopstest.FakeInstance) bool { return !i.Out })
}

func (s *quorumSetup) RoundTrip(r *http.Request) (*http.Response, error) {
	if !s.apiWorks() {
		return nil, errors.New("connection refused")
	}
	return s.kube.RoundTrip(r)
}

// markUnhealthyTargets marks the control-plane instances that the load balancer would not find healthy.
func (s *quorumSetup) markUnhealthyTargets(o *cloud.Observation) {
	apiWorks := s.apiWorks()
	for _, id := range s.controlPlaneIDs() {
		if s.kube.Node(id) == nil || !apiWorks {
			targetHealth(id, cloud.TargetUnhealthy)(o)
		}
	}
}

// run is one process, which a fuse may kill.
func (s *quorumSetup) run(d journal.Direction, fuse *killtest.Fuse) (reconcile.Result, *trace) {
	s.t.Helper()
	ctx, die := context.WithCancel(s.t.Context())
	defer die()
	fuse.Kill = die
	progress := &trace{t: s.t}
	executor := s.executor(s.plan, func(c *kopsexec.Config) {
		s.killable(fuse)(c)
		c.Kube, c.APIDown = kubetest.ClientBy(s.t, "", killableAPI{s, fuse}), !s.apiWorks()
		if s.beforeRetiring != nil {
			c.Machines = hookedMachines{c.Machines, s.beforeRetiring}
		}
		observing(s.markUnhealthyTargets)(c)
	})
	r, err := reconcile.Run(ctx, reconcile.Config{
		Plan: s.plan, Store: killtest.Store{Store: s.store, Fuse: fuse}, Executor: executor, Owner: "test", Progress: progress,
		Direction: d, APIDown: !s.apiWorks(), ProbeSources: s.sources, Gates: s.until(s.plan, numberOf(s.plan, plan.StepRollControlPlane)),
	})
	if fuse.Dead() != nil {
		_, err = lock.Break(s.t.Context(), s.store, runstate.LockKey(s.name))
	}
	if err != nil {
		s.t.Fatalf("%v\n%s", err, progress)
	}
	return r, progress
}

// want runs a process that has to end in a way, and to have some texts in its reason or its output.
func (s *quorumSetup) want(d journal.Direction, ended string, texts ...string) reconcile.Result {
	s.t.Helper()
	r, progress := s.run(d, &killtest.Fuse{})
	for _, text := range append(texts, "") {
		if r.Ended != ended || !strings.Contains(r.Why+progress.String(), text) {
			s.t.Fatalf("%+v; want %s, and %q\n%s", r, ended, text, progress)
		}
	}
	return r
}

// farEnough is the reason of a run that has reached the step at which the test stops it.
const farEnough = "the test stops here"

// wantSettled checks that the control plane has its size, and nothing of a handover is left.
func (s *quorumSetup) wantSettled(when string) {
	s.t.Helper()
	time.Sleep(2 * s.poll) // until the Nodes of terminated instances are gone
	state, instances := s.controlPlane()

	size := 0
	for _, g := range state.Groups {
		if g.Role == cluster.RoleControlPlane {
			size += g.Size
		}
		if g.EnlargedFrom != 0 {
			s.t.Errorf("%s: %s is left enlarged", when, g.Name)
		}
	}
	if size != s.size || state.StrictCheck || len(instances) != s.size || !s.apiWorks() {
		s.t.Errorf("%s: the control plane has size %d and %d instances; the health check is strict: %t; the API works: %t", when, size, len(instances), state.StrictCheck, s.apiWorks())
	}
	if slices.ContainsFunc(instances, func(i kopstest.FakeInstance) bool { return i.Out || i.Detached }) {
		s.t.Errorf("%s: a control-plane node is left out of its group or the load balancer: %+v", when, instances)
	}
	if r := s.remains(s.aws); len(r.Cordoned) > 0 {
		s.t.Errorf("%s: %v are left cordoned", when, r.Cordoned)
	}
}

// breakMigratedNodes keeps the control plane's new instances from joining, once the first old one is gone.
func (s *quorumSetup) breakMigratedNodes() {
	s.booter.Refuse(func(g cloud.Group, i cloud.Instance) bool {
		return g.Name == controlPlaneGroup && strings.HasPrefix(i.LaunchedWith(g), "1.36") && !g.Enlarged
	})
}

func TestASuccessorThatCannotBootCausesNoOutage(t *testing.T) {
	for cause, fault := range map[string]func(*quorumSetup){
		"nodeup has not finished on i-": func(s *quorumSetup) {
			s.booter.Refuse(func(g cloud.Group, _ cloud.Instance) bool { return g.Name == controlPlaneGroup })
		},
		"could not launch an instance: no capacity": func(s *quorumSetup) { s.must(s.aws.FailLaunches(s.t.Context(), controlPlaneGroup, "no capacity")) },
		"cannot pull registry.k8s.io/etcd:v3.6.12: not found": func(s *quorumSetup) {
			_, err := s.store.Put(s.t.Context(), store.Paths(s.name).EtcdManifest("events", controlPlaneGroup), []byte("    image: registry.k8s.io/etcd:v3.6.12\n"), store.Any)
			s.must(err)
			s.booter.RestrictPulls("registry.test")
		},
	} {
		t.Run(cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newQuorumSetup(t, 1)
				evicted := len(s.kube.Evicted())
				fault(s)
				r := s.want(journal.Forward, runstate.EndedStopped, cause)
				if now := running(s.group(controlPlaneGroup)); r.Outage != nil || !slices.Equal(now, s.original) || len(s.kube.Evicted()) > evicted || len(s.kube.Pods("muster-")) > 0 {
					t.Errorf("%+v with instances %v; want %v undisturbed, and no pod left", r, now, s.original)
				}
				s.wantSettled("after the stop")

				s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
				s.booter.RestrictPulls("registry.k8s.io")
				s.must(s.aws.FailLaunches(t.Context(), controlPlaneGroup, ""))
				s.want(journal.Forward, runstate.EndedStopped, "it was drained, and its successor has booted", farEnough)
				s.wantSettled("after the repair")
			})
		})
	}
}

func TestAFullNodeIsNamedAtOnceUnlessAnotherCanPull(t *testing.T) {
	for size, want := range map[int]string{1: "OutOfpods Pod was rejected", 3: farEnough} {
		synctest.Test(t, func(t *testing.T) {
			s := newQuorumSetup(t, size)
			s.write(store.Paths(s.name).EtcdManifest("events", controlPlaneGroup), []byte("    image: registry.k8s.io/pause:3.10\n"))
			full := s.kube.Node(s.original[0])
			full.Status.Allocatable = corev1.ResourceList{corev1.ResourcePods: {}}
			s.kube.PutNode(*full)
			began := time.Now()
			r := s.want(journal.Forward, runstate.EndedStopped, "node "+full.Name+" has rejected the pod muster-pull-probe")
			if !strings.Contains(r.Why, want) || size == 1 && time.Since(began) > time.Minute {
				t.Errorf("with %d nodes, the run has stopped after %v with %q; want %q", size, time.Since(began), r.Why, want)
			}
		})
	}
}

//tier:full
func TestARollbackBringsTheAPIBack(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ size, down int }{{1, 1}, {3, 1}, {3, 2}} {
		t.Run(fmt.Sprintf("%d of %d down", c.down, c.size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newQuorumSetup(t, c.size)
				s.breakMigratedNodes()
				s.want(journal.Forward, runstate.EndedStopped)
				survivors := slices.DeleteFunc(running(s.group(controlPlaneGroup)), func(id string) bool { return !slices.Contains(s.original, id) })
				if c.down == 2 {
					s.must(s.aws.Terminate(t.Context(), survivors[0]))
					survivors = survivors[1:]
					time.Sleep(time.Minute)
				}
				if s.apiWorks() != (c.down <= c.size/2) {
					t.Fatalf("the API works: %t", s.apiWorks())
				}
				began := time.Now()
				s.want(journal.Back, runstate.EndedRolledBack)
				s.wantSettled("after the rollback")
				if took, now := time.Since(began), running(s.group(controlPlaneGroup)); took > 10*time.Minute || len(slices.DeleteFunc(survivors, func(id string) bool { return slices.Contains(now, id) })) > 0 {
					t.Errorf("the rollback took %v, and left %v; want no wait for a broken node, and the working ones kept", took, now)
				}
			})
		})
	}
}

// An API server without etcd accepts connections at times, so the load balancer sends it requests until it is replaced.
//
//tier:full
func TestARollbackExcusesOnlyTheGapsOfABrokenSuccessor(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fails       func(inGap, brokenRuns bool) bool
		ended, text string
	}{
		"the gaps end with it": {func(inGap, brokenRuns bool) bool { return inGap && brokenRuns }, runstate.EndedRolledBack, ""},
		"the gaps stay":        {func(inGap, _ bool) bool { return inGap }, runstate.EndedStopped, `"the API stayed available from the operator's machine" failed`},
		"no probe succeeds":    {func(_, _ bool) bool { return true }, runstate.EndedStopped, `"the API answers from the operator's machine" failed`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newQuorumSetup(t, 3)
				s.breakMigratedNodes()
				s.want(journal.Forward, runstate.EndedStopped)
				_, instances := s.controlPlane()
				broken := instances[slices.IndexFunc(instances, func(i kopstest.FakeInstance) bool { return !slices.Contains(s.original, i.ID) })].ID
				afterBaseline := time.Now().Add(15 * time.Second)
				s.sources = []probe.ProbeSource{fakeProber{name: probe.OperatorProbeSource, fails: func() bool {
					_, instances := s.controlPlane()
					brokenRuns := slices.ContainsFunc(instances, func(i kopstest.FakeInstance) bool { return i.ID == broken })
					since := time.Since(afterBaseline)
					return since > 0 && c.fails(since%(35*time.Second) < 30*time.Second, brokenRuns)
				}}}
				s.want(journal.Back, c.ended, c.text)
			})
		})
	}
}

func TestEveryViewTellsOfTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.breakMigratedNodes()
		terminated := "Muster terminated the control-plane node " + s.original[0]
		r := s.want(journal.Forward, runstate.EndedStopped, terminated, "the outage lasts longer than expected")
		successor := running(s.group(controlPlaneGroup))[0] + " of control-plane-a is running; target health: unhealthy"
		record, err := runstate.Current(t.Context(), s.store, s.name)
		s.must(err)
		m, err := report.FromRecord(record, lock.State{}, time.Now())
		s.must(err)
		for view, text := range map[string]string{"result": fmt.Sprint(r.Outage.Headline(), r.Outage.Details()), "text": m.Text(), "page": m.HTML()} {
			if !strings.Contains(text, terminated) || !strings.Contains(text, successor) || strings.Contains(r.Why, "cleanup failed") {
				t.Errorf("the %s does not name the termination and the successor:\n%s\n%s", view, text, r.Why)
			}
		}
	})
}

// An outage without its termination has no expected end, so the operator would be told to roll back a handover that is on time.
func TestTheLastAnswersOfTheOldNodeDoNotEndItsOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.beforeRetiring = func(string) error {
			time.Sleep(3 * s.poll)
			return nil
		}
		s.breakMigratedNodes()
		o := s.want(journal.Forward, runstate.EndedStopped).Outage
		if o == nil || o.Terminated != s.original[0] || o.IsOverdue(o.Since.Add(2*time.Minute)) {
			t.Errorf("%+v; want the announced outage after the termination of %s", o, s.original[0])
		}
	})
}

func TestAFailedTerminationIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.beforeRetiring = func(id string) error {
			if id == s.original[0] {
				return cloud.ErrDenied
			}
			return nil
		}
		if r := s.want(journal.Forward, runstate.EndedStopped, "terminating "+s.original[0]); r.Outage != nil {
			t.Errorf("%+v; want no outage, since the old node serves", r.Outage)
		}
		s.wantSettled("after the stop")
	})
}

func TestARollbackThatCannotHelpSaysWhatDoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.booter.Refuse(func(g cloud.Group, _ cloud.Instance) bool { return g.Name == controlPlaneGroup && !g.Enlarged })
		s.want(journal.Forward, runstate.EndedStopped)
		if r := s.want(journal.Back, runstate.EndedStopped, "no rollback can help", "aws ec2 describe-volumes", "terminate the instance: aws ec2 terminate-instances --instance-ids i-"); r.Outage == nil {
			t.Errorf("%+v; want the outage", r)
		}
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
		s.want(journal.Back, runstate.EndedRolledBack, "the API is back")
		s.wantSettled("after the repair")
	})
}

// killHandover kills the replacement of the only control-plane node at each stride-th point, and then resumes it or rolls it back.
func killHandover(t *testing.T, stride int) {
	for at, killed := 1, true; killed; at += stride {
		for _, d := range []journal.Direction{journal.Forward, journal.Back} {
			synctest.Test(t, func(t *testing.T) {
				s, fuse := newQuorumSetup(t, 1), &killtest.Fuse{At: at}
				s.run(journal.Forward, fuse)
				if killed = fuse.Dead() != nil; !killed {
					t.Logf("%d points; killed at each %dth", fuse.Passed(), stride)
				}
				if d == journal.Forward {
					s.want(d, runstate.EndedStopped, farEnough)
				} else {
					s.want(d, runstate.EndedRolledBack)
				}
				s.wantSettled(fmt.Sprintf("killed at %d, then %s", at, d.Label()))
			})
		}
	}
}

// killRecovery kills the rollback that brings the API back at each stride-th point, and resumes it.
func killRecovery(t *testing.T, stride int) {
	for at, down := 1, true; down; at += stride {
		synctest.Test(t, func(t *testing.T) {
			s := newQuorumSetup(t, 1)
			s.breakMigratedNodes()
			s.want(journal.Forward, runstate.EndedStopped)
			s.run(journal.Back, &killtest.Fuse{At: at})
			down = !s.apiWorks()
			s.want(journal.Back, runstate.EndedRolledBack)
			s.wantSettled(fmt.Sprint("killed at ", at))
		})
	}
}
