package kopsexec_test

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// Package roll tests the decisions. These tests cover the way from the cloud's and the API server's answers to them.

// reconcileOnce is one `muster reconcile --yes` with the default timeouts, in which every step is approved.
func (s *setup) reconcileOnce(f plan.File, c reconcile.Config, change func(*kopsexec.Config)) (reconcile.Result, *trace) {
	s.t.Helper()
	s.release(f)
	progress := &trace{t: s.t}
	c.Plan, c.Store, c.Owner, c.Progress = f, s.store, "test", progress
	c.Executor = s.executor(f, func(c *kopsexec.Config) {
		c.JoinWithin, c.DrainWithin, c.Poll = 0, 0, max(c.Poll, 20*time.Second)
		if change != nil {
			change(c)
		}
	})
	r, err := reconcile.Run(s.t.Context(), c)
	if err != nil && !errors.Is(err, lock.ErrLost) {
		s.t.Fatalf("%v\n%s", err, progress)
	}
	return r, progress
}

func (s *setup) wantDone(f plan.File, change func(*kopsexec.Config)) *trace {
	s.t.Helper()
	r, progress := s.reconcileOnce(f, reconcile.Config{}, change)
	if r.Ended != runstate.EndedDone {
		s.t.Fatalf("%+v\n%s", r, progress)
	}
	return progress
}

// wantStopWithoutLoss runs a plan, and expects a stop for a reason, with no pod evicted and no instance terminated.
func (s *setup) wantStopWithoutLoss(f plan.File, change func(*kopsexec.Config), reasons ...string) *trace {
	s.t.Helper()
	before, evicted := running(s.group("nodes-a")), len(s.kube.Evicted())
	r, progress := s.reconcileOnce(f, reconcile.Config{}, change)
	for _, reason := range reasons {
		if r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, reason) {
			s.t.Errorf("%+v; want a stop because %q\n%s", r, reason, progress)
		}
	}
	now := running(s.group("nodes-a"))
	if lost := slices.DeleteFunc(before, func(id string) bool { return slices.Contains(now, id) }); len(lost) > 0 || len(s.kube.Evicted()) > evicted {
		s.t.Errorf("terminated %v, evicted %v\n%s", lost, s.kube.Evicted()[evicted:], progress)
	}
	return progress
}

func (s *setup) resizeWorkers(p kopstest.FakeAWS, n int) {
	s.t.Helper()
	if err := p.Resize(s.t.Context(), "nodes-a", n); err != nil {
		s.t.Fatal(err)
	}
	for _, id := range running(s.group("nodes-a"))[n:] { // the fake does not scale in by itself
		if err := p.Terminate(s.t.Context(), id); err != nil {
			s.t.Fatal(err)
		}
	}
	time.Sleep(5 * time.Second)
}

// slowSetup is a [fakeSetup] with some workers whose instances register only every 20 s, which makes long waits cheap.
func slowSetup(t *testing.T, workers int) (*setup, kopstest.FakeAWS) {
	t.Helper()
	s, p := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, nil, "")
	s.resizeWorkers(p, workers)
	s.poll = 20 * time.Second
	s.boot(s.poll)
	return s, p
}

func (s *setup) cordon(name string) {
	n := s.kube.Node(name)
	n.Spec.Unschedulable = true
	s.kube.PutNode(*n)
}

// spy calls a function before each change of an instance.
type spy struct {
	step.Machines
	before func(call, id string)
}

func spyOn(before func(call, id string)) func(*kopsexec.Config) {
	var mu sync.Mutex
	return func(c *kopsexec.Config) {
		c.Machines = spy{c.Machines, func(call, id string) {
			mu.Lock()
			defer mu.Unlock()
			before(call, id)
		}}
	}
}

func (s spy) Detach(ctx context.Context, id string) error {
	s.before("detach", id)
	return s.Machines.Detach(ctx, id)
}

func (s spy) Deregister(ctx context.Context, id string) error {
	s.before("deregister", id)
	return s.Machines.Deregister(ctx, id)
}

func (s spy) Terminate(ctx context.Context, id string) error {
	s.before("terminate", id)
	return s.Machines.Terminate(ctx, id)
}

func TestNewWorkersWithoutAPodNetworkStopTheCanary(t *testing.T) {
	for want, fail := range map[string]func(*setup, *corev1.Node){
		"has the condition NetworkUnavailable": func(_ *setup, n *corev1.Node) {
			n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue})
		},
		"pod kube-system/calico-node that is not ready (main: CrashLoopBackOff)": func(s *setup, n *corev1.Node) {
			cni := kubetest.RunningPod("kube-system", "calico-node", n.Name, "calico-node", nil)
			cni.OwnerReferences[0].Kind, cni.Spec.PriorityClassName = "DaemonSet", "system-node-critical"
			cni.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}}}
			s.kube.PutPod(cni)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := slowSetup(t, 6)
			s.booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool {
				n := kubetest.ReadyNode(i.ID, i.Zone)
				fail(s, &n)
				s.kube.PutNode(n)
				return false
			})
			s.wantStopWithoutLoss(s.plan(cluster.None), nil, want)
		})
	}
}

func TestAPendingCriticalPodIsNamedBeforeStep1AndStopsTheRollUnlessIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.kube.PutPod(corev1.Pod{
			Namespace: "kube-system", Name: "coredns-0",
			Spec:   corev1.PodSpec{PriorityClassName: "system-cluster-critical"},
			Status: corev1.PodStatus{Phase: corev1.PodPending},
		})
		const failure = "system-cluster-critical pod kube-system/coredns-0 is pending"
		f := s.plan(cluster.None)
		preview, err := reconcile.DryRun(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: s.executor(f, nil)}, false)
		if err != nil || len(preview.Failing) != 1 || preview.Failing[0].String() != failure {
			t.Errorf("the dry run lists %v, %v", preview.Failing, err)
		}
		progress := s.wantStopWithoutLoss(f, nil, failure+" (it was failing before the migration began)")
		if before, _, _ := strings.Cut(progress.String(), "step 1 "); !strings.Contains(before, "already failing: "+failure) {
			t.Errorf("before step 1 it reported only:\n%s", before)
		}
		s.wantDone(f, func(c *kopsexec.Config) { c.IgnorePods = []string{"kube-system/coredns-*"} })
	})
}

func TestValidationIsNotJournaledAsPassedWhileItFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		f := s.runToEndOf(plan.StepRollWorkers)
		for _, i := range s.group("nodes-a").Instances {
			n := s.kube.Node(i.ID)
			n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionTrue})
			s.kube.PutNode(*n)
		}
		s.kube.PutPod(corev1.Pod{
			Namespace: "kube-system", Name: "coredns-0",
			Spec:   corev1.PodSpec{PriorityClassName: "system-cluster-critical"},
			Status: corev1.PodStatus{Phase: corev1.PodPending},
		})
		// A rollback replaces broken workers although the cluster never passes.
		_, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil)
		if text := progress.String(); !strings.Contains(text, "note 1 of 2 nodes are up to date") || strings.Contains(text, runstate.ValidationGate+": pass") {
			t.Errorf("want a replacement without a pass of %s:\n%s", runstate.ValidationGate, text)
		}
	})
}

func TestPodPatterns(t *testing.T) {
	for pattern, valid := range map[string]bool{"kube-system/coredns-*": true, "*/*": true, "coredns": false, "a/": false, "shop/statefulset/db": true, "a/b/c/d": false, "a/[": false} {
		if err := replace.CheckPodPattern(pattern); (err == nil) != valid {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}

// fakeControllers are kops-controllers that all answer, unless err is set.
type fakeControllers struct{ err error }

func (c fakeControllers) Probe(context.Context, []netip.Addr) (map[netip.Addr]error, error) {
	return nil, c.err
}

func TestARollResumedWithAnotherClustersAPIServerTerminatesNothing(t *testing.T) {
	for name, test := range map[string]struct{ trueHealth, fromHybrid bool }{
		"from gossip":                         {},
		"from gossip, port 3988 is unhealthy": {trueHealth: true},
		"from hybrid":                         {trueHealth: true, fromHybrid: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := slowSetup(t, 4)
				if test.fromHybrid {
					s.wantDone(s.plan(cluster.Hybrid), nil)
				}
				f := s.runToEndOf(plan.StepCanary)
				if err := p.Change(t.Context(), func(st *kopstest.FakeState) error { st.TrueHealth = test.trueHealth; return nil }); err != nil {
					t.Fatal(err)
				}
				other := kubetest.New()
				other.PutNode(kubetest.ReadyNode("i-9999", "eu-west-1a"))
				s.wantStopWithoutLoss(f, func(c *kopsexec.Config) {
					c.Kube, c.Controllers = other.Client(t), fakeControllers{errors.New("no such node")}
					spyOn(func(call, id string) { t.Errorf("%s %s", call, id) })(c)
				}, "the API server lists 1 Node, and none is an instance of lyra.k8s.local")
			})
		})
	}
}

//tier:full
func TestCordonedNodesAreDrainedOrLeftAlone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		s.resizeWorkers(p, 3)
		old := running(s.group("nodes-a"))
		s.cordon(old[2])
		f := s.runToEndOf(plan.StepCanary)
		workers := s.group("nodes-a").Living()
		if !workers[2].Detached {
			t.Errorf("the cordoned node did not go first: %+v", workers)
		}
		canary := workers[3].ID
		s.cordon(canary)
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		progress := s.wantStopWithoutLoss(f, nil, "has not registered as a Node")
		if !strings.Contains(progress.String(), "it was launched during this run and never registered as a Node") {
			t.Errorf("the cleanup does not report its termination:\n%s", progress)
		}
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
		if s.wantDone(f, nil); !s.kube.Node(canary).Spec.Unschedulable {
			t.Error("the operator's cordon is gone")
		}
	})
}

func TestEveryTerminationIsPrecededByDeregistrationAndJournaled(t *testing.T) {
	for surge, want := range map[string]string{"0": "deregister terminate", "1": "detach deregister terminate"} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := fakeSetup(t, nil, "")
			s.editObject("instancegroup/nodes-a", "  role:", "  rollingUpdate: {maxSurge: "+surge+"}\n  externalLoadBalancers: [{targetGroupArn: 'arn:shop'}]\n  role:")
			old, calls := running(s.group("nodes-a")), map[string][]string{}
			progress := s.wantDone(s.plan(cluster.None), spyOn(func(call, id string) { calls[id] = append(calls[id], call) }))
			record, err := runstate.Current(t.Context(), s.store, s.name)
			if err != nil {
				t.Fatal(err)
			}
			for _, id := range old {
				line := "terminating " + id + ": it was drained"
				journaled := slices.ContainsFunc(record.Entries, func(e journal.Entry) bool { return strings.Contains(string(e.Detail), line) })
				if got := strings.Join(calls[id], " "); got != want || !journaled || !strings.Contains(progress.String(), line) {
					t.Errorf("maxSurge %s, %s: calls %q, journaled %t\n%s", surge, id, got, journaled, progress)
				}
			}
		})
	}
}

func TestAGroupWithoutDrainAndTerminateIsLeftToTheOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.editObject("instancegroup/nodes-a", "  role:", "  rollingUpdate: {drainAndTerminate: false}\n  role:")
		r, progress := s.reconcileOnce(s.plan(cluster.None), reconcile.Config{}, spyOn(func(call, id string) { t.Errorf("%s %s", call, id) }))
		if r.Ended != runstate.EndedWaiting || !strings.Contains(r.Why, "replace the nodes of nodes-a yourself, because rollingUpdate.drainAndTerminate is false") {
			t.Errorf("%+v\n%s", r, progress)
		}
	})
}

// slowBoots makes every new instance take some time to register.
func (s *setup) slowBoots(d time.Duration) {
	launched := map[string]time.Time{}
	s.booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool {
		if launched[i.ID].IsZero() {
			launched[i.ID] = time.Now()
		}
		return time.Since(launched[i.ID]) < d
	})
}

func TestANodeHasFifteenMinutesToJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		s.slowBoots(14 * time.Minute)
		s.wantDone(s.plan(cluster.None), nil)
		if launched := s.remains(p).Launched; launched != 10 {
			t.Errorf("%d instances were launched in all; want one replacement for each of five", launched)
		}
	})
}

func TestAControlPlaneNodeThatDoesNotJoinIsDiagnosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.booter.Refuse(func(g cloud.Group, _ cloud.Instance) bool { return g.Role == cluster.RoleControlPlane })
		r, _ := s.reconcileOnce(s.plan(cluster.None), reconcile.Config{}, nil)
		if !strings.Contains(r.Why, "has not registered as a Node") || !strings.Contains(r.Why, "boot configuration: state store s3://") {
			t.Error(r.Why)
		}
	})
}

//tier:full
func TestARunReplacesAsManyWorkersAtOnceAsItsLimitAllows(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		maxAway        int
		spec, changeTo string
		want           int
	}{
		"--max-away above the spec": {maxAway: 4, want: 4},
		"--max-away below the spec": {maxAway: 1, spec: "  rollingUpdate: {maxSurge: 100%}\n", want: 1},
		"the spec's":                {spec: "  rollingUpdate: {maxSurge: 25%}\n", want: 3},
		"changed during the run":    {maxAway: 1, changeTo: "25%", want: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := fakeSetup(t, nil, "")
				s.editObject("instancegroup/nodes-a", "  role:", test.spec+"  role:")
				s.resizeWorkers(p, 9)
				f := s.planFor(plan.Options{To: cluster.None, MaxAway: limit.Amount{N: test.maxAway}})
				detached, most, terminated := map[string]bool{}, 0, 0
				s.wantDone(f, spyOn(func(call, id string) {
					switch call {
					case "detach":
						detached[id] = true
						most = max(most, len(detached))
					case "terminate":
						delete(detached, id)
						if terminated++; terminated == 3 && test.changeTo != "" {
							s.steer(f, func(c *runstate.Control) { c.MaxAway = &runstate.MaxAwayRequest{Value: test.changeTo} })
						}
					}
				}))
				if most != test.want {
					t.Errorf("at most %d of 9 were detached at once, want %d", most, test.want)
				}
			})
		})
	}
}

func (s *setup) steer(f plan.File, change func(*runstate.Control)) {
	if err := runstate.UpdateControl(s.t.Context(), s.store, s.name, runstate.RunID(f), change); err != nil {
		s.t.Error(err)
	}
}

func TestWithALimitAPauseLetsTheReplacementInProgressFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		s.resizeWorkers(p, 3)
		s.editObject("instancegroup/nodes-a", "  role:", "  rollingUpdate: {maxSurge: 1}\n  role:")
		f := s.runToEndOf(plan.StepCanary)
		r, progress := s.reconcileOnce(f, reconcile.Config{}, spyOn(func(string, string) {
			s.steer(f, func(c *runstate.Control) { c.Paused = &runstate.Request{By: "test"} })
		}))
		if workers := s.group("nodes-a").Living(); r.Ended != runstate.EndedPaused || len(s.kube.Evicted()) != 2 || len(workers) != 3 {
			t.Fatalf("%+v, %d workers, evicted %v\n%s", r, len(workers), s.kube.Evicted(), progress)
		}
		s.steer(f, func(c *runstate.Control) { c.Paused = nil })
		s.wantDone(f, nil)
	})
}

// Renewal would notice a broken lock only up to 40 s later.
func TestNothingIsDrainedOnceTheLockIsBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		var calls []string
		s.reconcileOnce(s.plan(cluster.None), reconcile.Config{}, func(c *kopsexec.Config) {
			c.Poll = time.Second
			spyOn(func(call, _ string) {
				calls = append(calls, call)
				if _, err := lock.Break(t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
					t.Error(err)
				}
			})(c)
		})
		if !slices.Equal(calls, []string{"detach"}) || len(s.kube.Evicted()) > 0 {
			t.Errorf("calls %v, evicted %v", calls, s.kube.Evicted())
		}
	})
}

// editedProvider changes what the cloud reports.
type editedProvider struct {
	cloud.Provider
	edit func(*cloud.Observation)
}

func (p editedProvider) Observe(ctx context.Context) (*cloud.Observation, error) {
	o, err := p.Provider.Observe(ctx)
	if err == nil {
		p.edit(o)
	}
	return o, err
}

func TestARollStopsAtOnceIfAutoScalingWouldLaunchNoReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepCanary)
		var detached atomic.Bool
		s.wantStopWithoutLoss(f, func(c *kopsexec.Config) {
			spyOn(func(string, string) { detached.Store(true) })(c)
			c.Provider = editedProvider{c.Provider, func(o *cloud.Observation) {
				if detached.Load() {
					o.Groups[1].Suspended = []string{"Launch"}
				}
			}}
		}, "resume-processes")
	})
}

// interruptedUndo ends UndoSurge after AttachInstances.
type interruptedUndo struct{ kopstest.FakeAWS }

func (m interruptedUndo) UndoSurge(ctx context.Context, _ string, old, _ []string, _ func(context.Context, string) (bool, error)) error {
	return errors.Join(errors.New("interrupted"), m.Change(ctx, func(st *kopstest.FakeState) error {
		g := &st.Groups[1]
		g.SavedSize, g.Size = g.Size, g.Size+len(old)
		for n, i := range st.Instances {
			st.Instances[n].Detached = i.Detached && !slices.Contains(old, i.ID)
		}
		return nil
	}))
}

func TestAResumedRollRestoresTheSizeOfAGroupWhoseCleanupWasInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		f := s.plan(cluster.None)
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		s.wantStopWithoutLoss(f, func(c *kopsexec.Config) { c.Machines = interruptedUndo{p} }, "has not registered as a Node")
		if size := s.group("nodes-a").Desired; size != 3 {
			t.Fatalf("the interrupted cleanup left a size of %d, want 3", size)
		}
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
		progress := s.wantDone(f, nil)
		if g := s.group("nodes-a"); g.Desired != 2 || len(g.Living()) != 2 || s.remains(p).Groups[1].SavedSize != 0 {
			t.Errorf("nodes-a has %d of %d instances, want 2 of 2 and no saved size\n%s", len(g.Living()), g.Desired, progress)
		}
	})
}

// The client has the product's rate limit, which that of the other tests lacks.
func TestALargeGroupIsNeitherSlowToBeginNorToCleanUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, nil, "")
		s.resizeWorkers(p, 520) // more than a page
		s.boot(time.Hour)       // so no new instance joins
		if err := s.find(kopstest.Version).Run(t.Context(), []string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--yes"}, func(string) {}); err != nil {
			t.Fatal(err)
		}
		limited, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: s.kube, ContentType: "application/json"})
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		roller := s.newRoller(plan.StepRollWorkers, func(c *kopsexec.Config) {
			c.Kube, c.Poll = limited, 20*time.Second
			spyOn(func(call, _ string) {
				if call == "detach" && time.Since(began) > time.Second {
					t.Errorf("the first instance is launched after %v", time.Since(began))
				}
			})(c)
		})
		if err := roller.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "has not registered") {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if _, err := roller.CleanUp(ctx); err != nil {
			t.Error(err)
		}
		for _, name := range s.kube.Nodes() {
			if len(s.kube.Node(name).Spec.Taints) > 0 {
				t.Fatalf("%s is still tainted", name)
			}
		}
	})
}
