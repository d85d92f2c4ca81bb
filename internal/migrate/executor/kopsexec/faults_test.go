package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// wantUntouched checks that a group has the instances and the size that it had, all in service.
func (s *setup) wantUntouched(before cloud.Group) {
	s.t.Helper()
	now := s.group(before.Name)
	if !slices.Equal(running(now), running(before)) || now.Desired != before.Desired {
		s.t.Errorf("%s had %v of %d, and has %v of %d", before.Name, running(before), before.Desired, running(now), now.Desired)
	}
	for _, i := range now.Living() {
		if n := s.kube.Node(i.ID); i.Detached || n == nil || n.Spec.Unschedulable {
			s.t.Errorf("%s was left out of service", i.ID)
		}
	}
}

func TestACanaryThatNeverJoinsIsDiagnosedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		before := s.group("nodes-a")
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		s.wantStopWithoutLoss(s.plan(cluster.None), nil,
			"has not registered", "audit of a new node of nodes-a: joins", "finds the API by addresses, configuration servers [https://10.9.0.250:3988/]", "console of i-")
		s.wantUntouched(before)
	})
}

// faultySite is the cloud as kOps sees it: with a load balancer that has no addresses yet, or with launch templates that cannot be written.
type faultySite struct {
	kopstest.FakeAWS
	noAddresses, readOnly bool
}

func (f faultySite) Observe(ctx context.Context) (*cloud.Observation, error) {
	o, err := f.FakeAWS.Observe(ctx)
	if err == nil && f.noAddresses {
		o.LoadBalancers[0].Addresses = nil
	}
	return o, err
}

func (f faultySite) Render(ctx context.Context, g cloud.Group, userData string) error {
	if f.readOnly {
		return errors.New("error running tasks: deadline exceeded executing task LaunchTemplate")
	}
	return f.FakeAWS.Render(ctx, g, userData)
}

// kopsOn has kOps apply its updates to a site. It prints a secret first, as the real one does when it shows differences.
func kopsOn(site faultySite) func(*kopsexec.Config) {
	return func(c *kopsexec.Config) {
		k := kopstest.Kops{Version: c.Kops.Version, Store: c.Store, Open: func(context.Context, string) (kopstest.Site, error) { return site, nil }}
		c.Kops.Start = func(ctx context.Context, args []string, out io.Writer) error {
			if slices.Contains(args, "--yes") {
				fmt.Fprintln(out, "  UserData:  export S3_SECRET_ACCESS_KEY=kept-from-everybody")
			}
			return k.Run(ctx, args, out)
		}
	}
}

func TestNoCanaryIsLaunchedWithoutTheAddressesOfTheAPI(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		s.wantStopWithoutLoss(s.plan(cluster.None), kopsOn(faultySite{FakeAWS: p, noAddresses: true}), "the launch template of nodes-a has no addresses (boot path: name)")
		if launched := s.remains(p).Launched; launched != 5 {
			t.Errorf("%d instances were launched in all, want only the first 5", launched)
		}
	})
}

// The roll looks for itself, since a launch template may change after the step's preconditions were checked.
func TestNoCanaryIsLaunchedFromATemplateThatGossips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		before, another := s.group("nodes-a"), workers
		another.Cluster, another.Hash = s.name, "another"
		if err := p.Render(t.Context(), before, another.String()); err != nil {
			t.Fatal(err)
		}
		if err := s.newRoller(plan.StepCanary, nil).Run(t.Context()); err == nil || !strings.Contains(err.Error(), "does not have the API's addresses (boot path: gossip)") {
			t.Errorf("the roll ended with: %v", err)
		}
		s.wantUntouched(before)
	})
}

func TestAKopsThatFailsHalfWayIsRunAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		f := s.plan(cluster.None)
		progress := s.wantStopWithoutLoss(f, kopsOn(faultySite{FakeAWS: p, readOnly: true}), "error running tasks").String()
		if strings.Contains(progress, "kept-from-everybody") || !strings.Contains(progress, "S3_SECRET_ACCESS_KEY=(secret)") {
			t.Errorf("kOps's output was shown as:\n%s", progress)
		}
		s.wantDone(f, nil)
	})
}

func (s *setup) blockEvictions() {
	s.kube.PutBudget(policyv1.PodDisruptionBudget{
		Namespace: "shop", Name: "web",
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
	}, 0)
}

func TestADisruptionBudgetStopsTheRollUntilItIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		f, first := s.plan(cluster.None), running(s.group("nodes-a"))[0]
		s.blockEvictions()
		s.wantStopWithoutLoss(f, nil, "PodDisruptionBudget shop/web", "shop/web-i-", "has left "+first, "running, because a new node has already registered")
		if s.kube.Node(first).Spec.Unschedulable {
			t.Errorf("%s was left cordoned", first)
		}
		s.kube.DropBudgets()
		s.wantDone(f, nil)
	})
}

func TestAnInstanceThatVanishesDuringItsDrainIsReplacedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		f, first := s.plan(cluster.None), running(s.group("nodes-a"))[0]
		s.blockEvictions()
		s.wantDone(f, spyOn(func(call, id string) {
			if call != "deregister" || id != first {
				return
			}
			time.AfterFunc(2*time.Minute, func() {
				if draining, err := s.kube.Node(first).Spec.Unschedulable, p.Terminate(t.Context(), first); !draining || err != nil {
					t.Errorf("terminate %s: %v; it was being drained: %t", first, err, draining)
				}
				s.kube.DropBudgets()
			})
		}))
		if launched := s.remains(p).Launched; launched != 10 {
			t.Errorf("%d instances were launched in all; want one replacement for each of five", launched)
		}
	})
}

func TestAnOutdatedInstanceThatArrivesDuringTheRollIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, p := slowSetup(t, 2)
		last := running(s.group("nodes-a"))[1]
		s.wantDone(s.plan(cluster.None), spyOn(func(call, id string) {
			if call != "detach" || id != last {
				return
			}
			// The autoscaler asked before the update, and is served now.
			if err := p.Change(t.Context(), func(st *kopstest.FakeState) error {
				late := st.Instances[slices.IndexFunc(st.Instances, func(i kopstest.FakeInstance) bool { return i.ID == last })]
				late.ID = "i-0099"
				st.Instances, st.Groups[1].Size = append(st.Instances, late), 3
				return nil
			}); err != nil {
				t.Error(err)
			}
		}))
		if now := running(s.group("nodes-a")); len(now) != 3 || s.remains(p).Outdated > 0 {
			t.Errorf("the workers are %v; want 3 that are up to date", now)
		}
	})
}

type throttledDeregistration struct{ step.Machines }

func (throttledDeregistration) Deregister(context.Context, string) error {
	return errors.New("elasticloadbalancing:DeregisterTargets: throttled")
}

func (t throttledDeregistration) StopTraffic(ctx context.Context, id string) error {
	return t.Deregister(ctx, id)
}

func TestAControlPlaneNodeStaysIfItCannotBeDeregistered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		before := s.group("control-plane-a")
		s.wantStopWithoutLoss(s.runToEndOf(plan.StepRollWorkers), func(c *kopsexec.Config) { c.Machines = throttledDeregistration{c.Machines} }, "DeregisterTargets: throttled")
		s.wantUntouched(before)
		if l, _ := s.see().Cloud.LoadBalancers[0].Listener(443); l.Healthy() != 3 {
			t.Errorf("%d control-plane nodes are behind the load balancer", l.Healthy())
		}
	})
}

func TestAControlPlaneNodeWithoutAReadyStaticPodStopsTheRoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		scheduler := s.kube.Pods("kube-scheduler")[0]
		scheduler.Status.Conditions = nil
		s.kube.PutPod(scheduler)
		s.wantStopWithoutLoss(s.plan(cluster.None), nil, "has no ready kube-scheduler pod")
	})
}
