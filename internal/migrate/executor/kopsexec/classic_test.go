package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const classicSpec = "    loadBalancer:\n      class: Classic\n      type: Public\n"

func withClassic(s *kopstest.FakeState) {
	s.Balancers = []kopstest.FakeBalancer{{Name: "classic-lyra", Class: "classic", Ports: []int{443}}}
	s.Groups[0].Balancers = []string{"classic-lyra"}
}

func classicSetup(t *testing.T) (*setup, kopstest.FakeAWS) {
	return fakeSetup(t, withClassic, classicSpec)
}

// classicTargets returns the number of the Classic Load Balancer's targets.
func (s *setup) classicTargets() int {
	listener, _ := s.see().Cloud.ClassicBalancers()[0].Listener(443)
	return len(listener.Targets)
}

func TestRollbackToTheClassicLoadBalancerKeepsTheControlPlane(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := classicSetup(t)
		f, before := s.plan(cluster.None), running(s.group("control-plane-a"))
		s.runUntil(f, plan.StepRollControlPlane)
		if n := s.classicTargets(); n != len(before) {
			t.Errorf("during the run the Classic Load Balancer has %d targets", n)
		}
		progress := s.wantEnd(f, journal.Back, runstate.EndedRolledBack)
		if now := running(s.group("control-plane-a")); !slices.Equal(now, before) || s.classicTargets() != len(before) || !s.see().Spec.HasClassicClass() {
			t.Errorf("the control plane is %v, and was %v; the Classic Load Balancer has %d targets\n%s", now, before, s.classicTargets(), progress)
		}
	})
}

func TestRunAsksForThePreviousKopsBeforeItCreatesTheNLB(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := classicSetup(t)
		f := s.plan(cluster.Hybrid)
		r, progress := s.reconcileOnce(f, reconcile.Config{Wait: true}, func(c *kopsexec.Config) { c.OldKops = nil })
		if r.Ended != runstate.EndedWaiting || !strings.Contains(r.Why, "--kops-before") || !s.see().Spec.HasClassicClass() {
			t.Fatalf("%+v\n%s", r, progress)
		}
		s.wantDone(f, nil)
	})
}

func TestRunSaysWhatUsesTheOldAddressBeforeItIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := classicSetup(t)
		f, address := s.plan(cluster.None), s.see().Cloud.ClassicBalancers()[0].DNSName
		s.runUntil(f, plan.StepScrub)
		client := kubetest.RunningPod("ci", "deployer", running(s.group("control-plane-a"))[0], "ReplicaSet", nil)
		client.Annotations = map[string]string{"server": "https://" + strings.ToUpper(address)}
		s.kube.PutPod(client)
		s.steer(f, func(c *runstate.Control) {
			c.Approvals = slices.DeleteFunc(c.Approvals, func(a runstate.StoredApproval) bool { return a.Step == journal.StepKey(f.Steps[len(f.Steps)-1]) })
		})
		if r, progress := s.runPass(f, reconcile.Config{}, nil); r.Ended != runstate.EndedWaiting || r.StepID != plan.StepDropClassic {
			t.Fatalf("%+v\n%s", r, progress)
		}
		record, err := runstate.Current(t.Context(), s.store, s.name)
		if err != nil {
			t.Fatal(err)
		}
		approval, _ := record.ApprovalPrompt()
		prompt := strings.Join(approval.CheckFirst, "\n")
		for _, want := range []string{"old address: " + address, "the old address is in pods: ci/deployer", "kops export kubeconfig", "not checked: Secrets"} {
			if !strings.Contains(prompt, want) {
				t.Errorf("the prompt lacks %q:\n%s", want, prompt)
			}
		}
	})
}
