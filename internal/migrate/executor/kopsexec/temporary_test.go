package kopsexec_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// runToEndOf carries out a new plan to None up to the end of one step, and gives kOps's channels time to apply what changed.
func (s *setup) runToEndOf(step plan.StepID) plan.File {
	s.t.Helper()
	f := s.plan(cluster.None)
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, step))}, nil); !strings.Contains(r.Why, "the test stops here") {
		s.t.Fatalf("%+v\n%s", r, progress)
	}
	time.Sleep(time.Minute)
	return f
}

func TestAControlPlaneNodeThatDiesAfterTheWorkersUpdateIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepUpdateWorkers)
		if err := p.Terminate(t.Context(), s.group("control-plane-a").Living()[0].ID); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if nodes := s.kube.Nodes(); len(nodes) != 5 {
			t.Fatalf("nodes %v; want the replacement among five", nodes)
		}
		if status := s.dnsController(); !status.IsProtected() || !status.Available || s.kube.Restarts("dns-controller") > 0 {
			t.Errorf("dns-controller is %+v, restarted %d times; want it kept and undisturbed", status, s.kube.Restarts("dns-controller"))
		}
		r, progress := s.runPass(f, reconcile.Config{}, nil)
		if r.Ended != runstate.EndedDone {
			t.Fatalf("%+v\n%s", r, progress)
		}
		s.checkEnd(f, progress)
	})
}

func TestAnUpdateThatLeavesAnotherRoleUnableToJoinStopsTheRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepSetNone)
		if err := p.DeletePolicy(t.Context(), "masters."+s.name, "muster-bridge."+s.name); err != nil {
			t.Fatal(err)
		}
		r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: s.executor(f, nil)})
		if err != nil || !strings.Contains(r.Why, "a new node would join") || !strings.Contains(r.Why, "control-plane-a") || !strings.Contains(r.Why, "kms:GenerateRandom") {
			t.Errorf("%+v, %v; want a stop that names the group and the permission", r, err)
		}
	})
}

func TestHybridLeavesNoPolicyAndNoneThenReplacesTheControlPlaneOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		for _, pass := range []struct {
			to       cluster.DNSMode
			replaced int
		}{{cluster.Hybrid, 2}, {cluster.None, 5}} {
			f := s.plan(pass.to)
			s.release(f)
			r, progress := s.runPass(f, reconcile.Config{}, nil)
			if r.Ended != runstate.EndedDone || len(replacedBy(progress)) != pass.replaced {
				t.Fatalf("to %s: %+v, replaced %v\n%s", pass.to, r, replacedBy(progress), progress)
			}
			if version := s.group("control-plane-a").Template.Boot.KopsVersion; version != kopstest.Version {
				t.Errorf("to %s: the control plane's launch template is of kOps %s", pass.to, version)
			}
			if slices.ContainsFunc(s.see().Cloud.Roles, func(r cloud.Role) bool { return len(r.Policies) > 1 }) {
				t.Errorf("to %s: a temporary policy is left: %v", pass.to, s.see().Cloud.Roles)
			}
		}
	})
}

func TestARunStopsWhenDNSControllerIsNoLongerKept(t *testing.T) {
	relabel := func(s *setup) error {
		patch := []byte(`{"metadata":{"labels":{"app.kubernetes.io/managed-by":"kops"}}}`)
		_, err := s.kube.Client(s.t).AppsV1().Deployments(metav1.NamespaceSystem).Patch(s.t.Context(), "dns-controller", types.MergePatchType, patch, metav1.PatchOptions{})
		return err
	}
	remove := func(s *setup) error {
		return s.kube.Client(s.t).AppsV1().Deployments(metav1.NamespaceSystem).Delete(s.t.Context(), "dns-controller", metav1.DeleteOptions{})
	}
	for name, test := range map[string]struct {
		after  plan.StepID
		advice string
		lose   func(*setup) error
	}{
		"labelled again before the update": {plan.StepSetNone, "kubectl -n kube-system label deployment/dns-controller", relabel},
		"deleted before the update":        {plan.StepSetNone, "muster rollback", remove},
		"deleted before the canary":        {plan.StepUpdateWorkers, "muster rollback", remove},
		"deleted between two workers":      {plan.StepCanary, "muster rollback", remove},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := fakeSetup(t, nil, "")
				before := s.remains(p)
				f := s.runToEndOf(test.after)
				stopped := s.remains(p)
				if err := test.lose(s); err != nil {
					t.Fatal(err)
				}
				r, progress := s.runPass(f, reconcile.Config{}, nil)
				if !strings.Contains(r.Why, "dns-controller is not protected from pruning") || !strings.Contains(r.Why, test.advice) {
					t.Fatalf("%+v; want the advice %q\n%s", r, test.advice, progress)
				}
				if now := s.remains(p); now.Launched != stopped.Launched || fmt.Sprint(now.Groups) != fmt.Sprint(stopped.Groups) {
					t.Errorf("the run went on\n%s", progress)
				}
				if r, progress = s.runPass(f, reconcile.Config{Direction: journal.Back}, nil); r.Ended != runstate.EndedRolledBack {
					t.Fatalf("rollback: %+v\n%s", r, progress)
				}
				time.Sleep(time.Minute)
				s.checkRestored(before, p, "rollback", progress)
				if status := s.dnsController(); len(status.Prunable) != 4 || !status.Available {
					t.Errorf("after the rollback dns-controller is %+v; want it as kOps deploys it", status)
				}
			})
		})
	}
}

func TestARunWaitsForDNSControllerToBeRescheduled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepCanary)
		cordon := func(on bool) {
			for _, i := range s.group("control-plane-a").Living() {
				n := s.kube.Node(i.ID)
				n.Spec.Unschedulable = on
				s.kube.PutNode(*n)
			}
		}
		cordon(true)
		time.Sleep(time.Minute)
		time.AfterFunc(4*time.Minute, func() { cordon(false) })
		if r, progress := s.runPass(f, reconcile.Config{}, nil); r.Ended != runstate.EndedDone || !strings.Contains(progress.String(), "waiting: dns-controller is not available") {
			t.Errorf("%+v\n%s", r, progress)
		}
	})
}

// earlierRelease carries out the step publish as far as a later release can see it.
type earlierRelease struct {
	*kopsexec.Executor
	setup *setup
}

func (e *earlierRelease) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if s.ID != plan.StepPublish {
		return e.Executor.Actions(ctx, s)
	}
	record := `{"names":["api.internal.lyra.k8s.local","kops-controller.internal.lyra.k8s.local"],"addresses":["10.9.0.250"]}`
	_, err := e.setup.store.Put(ctx, store.Paths(e.setup.name).Muster("kops", "bridge.json"), []byte(record), store.Any)
	return nil, err
}

func TestARunThatAnEarlierReleaseLeftWithItsRecordPublishedIsRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		before := s.remains(p)
		f := s.plan(cluster.None)
		at := numberOf(f, plan.StepKeepDNSController) - 1
		f.Steps[at].ID, f.Steps[at].Undo = plan.StepPublish, plan.StepWithdraw
		f = plan.NewFile(f.Plan, f.Observed)
		earlier := &earlierRelease{setup: s, Executor: s.executor(f, func(c *kopsexec.Config) { c.Problem.NoTemporaryChanges = true })} // it knows no kept dns-controller
		r, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Executor: earlier, Gates: s.until(f, numberOf(f, plan.StepCanary))})
		if err != nil || !strings.Contains(r.Why, "the test stops here") || len(s.dnsController().Missing) != 4 {
			t.Fatalf("%+v, %v, dns-controller %+v; want it pruned", r, err, s.dnsController())
		}
		r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
		if r.Ended != runstate.EndedRolledBack || s.kube.Restarts("dns-controller") != 1 {
			t.Fatalf("%+v; dns-controller was restarted %d times, want once\n%s", r, s.kube.Restarts("dns-controller"), progress)
		}
		s.checkRestored(before, p, "rollback", progress)
	})
}

// kOps skips an add-on whose manifest is the one that it applied last, so it would not notice that the objects are gone.
func TestKopsCreatesADeletedDNSControllerAgainEvenIfItsManifestNeverChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		client, quiet := s.kube.Client(t), func(string) {}
		time.Sleep(time.Second / 2) // between two runs of kOps's channels
		if err := dnscontroller.Keep(t.Context(), client, quiet); err != nil {
			t.Fatal(err)
		}
		if err := dnscontroller.Delete(t.Context(), client, quiet); err != nil || len(s.dnsController().Missing) != 4 {
			t.Fatalf("%v, %+v; want all objects gone", err, s.dnsController())
		}
		time.Sleep(time.Minute)
		if status := s.dnsController(); len(status.Prunable) != 4 {
			t.Errorf("dns-controller is %+v; want it created again", status)
		}
	})
}

func TestARollbackRunsDNSControllerOnAControlPlaneNodeThatGossips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.runToEndOf(plan.StepRollControlPlane)
		mixed := 0
		placed := reconcile.Gate{Name: "dns-controller can publish", Check: func(ctx context.Context) (journal.Verdict, string) {
			pinned, err := dnscontroller.PinnedTo(ctx, s.kube.Client(t))
			byGeneration := map[cloud.Generation][]string{}
			for _, i := range s.group("control-plane-a").Living() {
				byGeneration[i.Generation] = append(byGeneration[i.Generation], i.ID)
			}
			if len(byGeneration) > 1 {
				mixed++
			}
			if err != nil || slices.Contains(byGeneration[cloud.GenerationNew], pinned) != (len(byGeneration) > 1) {
				return journal.Fail, fmt.Sprintf("it is pinned to %q among %v, %v", pinned, byGeneration, err)
			}
			return journal.Pass, ""
		}}
		if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back, Gates: []reconcile.Gate{placed}}, nil); r.Ended != runstate.EndedRolledBack || mixed != 2 {
			t.Errorf("%+v; checked %d times in a mixed control plane, want 2\n%s", r, mixed, progress)
		}
	})
}
