package kopsexec_test

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// cnames is a DNS zone.
type cnames map[string]string

func (z cnames) LookupCNAME(_ context.Context, host string) (string, error) { return z[host], nil }

func (cnames) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) { return nil, nil }

//tier:full
func TestTheClassicLoadBalancerStaysWhileANameLeadsToIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ofSpec, ofKubeconfig = "k8s.example.com", "admin.example.com"
		s, _ := fakeSetup(t, withClassic, classicSpec+"  additionalSans:\n  - "+ofSpec+"\n")
		f, old := s.plan(cluster.None), s.see().Cloud.ClassicBalancers()[0].DNSName
		zone := cnames{ofSpec: old, ofKubeconfig: old}
		resolving := func(c *kopsexec.Config) {
			c.Resolver, c.Kube = zone, kubetest.ClientBy(t, "http://"+ofKubeconfig, s.kube)
		}
		for _, name := range []string{ofKubeconfig, ofSpec} {
			r, progress := s.reconcileOnce(f, reconcile.Config{}, resolving)
			if r.Ended != runstate.EndedWaiting || r.StepID != plan.StepDropClassic || !strings.Contains(r.Why, name) || s.classicTargets() == 0 {
				t.Fatalf("while %s leads there: %+v\n%s", name, r, progress)
			}
			delete(zone, name)
		}
		s.wantDone(f, resolving)
	})
}

func TestNoCommandIsPrintedThatDeletesALoadBalancerWhileANameLeadsToIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, withClassic, classicSpec+"  additionalSans:\n  - k8s.example.com\n")
		c := s.command(s.planFor(plan.Options{To: cluster.None, Via: plan.Terraform}), nil)
		s.runUntil(s.plan(cluster.None), plan.StepDropClassic)
		zone := cnames{"k8s.example.com": s.see().Cloud.ClassicBalancers()[0].DNSName}
		c.backends.Resolver, c.dryRun = zone, true
		r, err := c.open(journal.Forward)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"names", "by-hand"} {
			if actions, err := r.Config().Executor.Actions(t.Context(), plan.Planned{ID: plan.StepDropClassic}); err != nil || actions[0].ID != want {
				t.Errorf("got %+v, %v; want %s first", actions, err, want)
			}
			clear(zone)
		}
	})
}

// A tunnel leads to the Classic Load Balancer, which no name shows.
type tunnel struct{ *setup }

func (s tunnel) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/readyz/etcd" && s.classicTargets() == 0 {
		return nil, errors.New("connection reset by peer")
	}
	return s.kube.RoundTrip(r)
}

func TestTheClassicLoadBalancerIsAttachedAgainIfTheAPIDoesNotAnswerWithoutIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := classicSetup(t)
		f := s.plan(cluster.None)
		r, progress := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(t, "", tunnel{s}) })
		if r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, "was not deleted") || s.classicTargets() == 0 {
			t.Fatalf("%+v\n%s", r, progress)
		}
		s.wantDone(f, nil)
	})
}

// watches are clients that connected long ago. since is set to the start of the period that Muster asks for.
type watches struct {
	step.Infrastructure
	since *time.Time
}

func (w watches) ClassicConnections(_ context.Context, _ string, since time.Time) (cloud.Connections, error) {
	*w.since = since
	return cloud.Connections{Open: 4}, nil
}

func TestConnectionsThatStayOpenAreCountedWithoutMustersOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := classicSetup(t)
		f, since := s.plan(cluster.None), time.Time{}
		s.runUntil(f, plan.StepScrub)
		e := s.executor(f, func(c *kopsexec.Config) {
			c.Infrastructure, c.Route = watches{c.Infrastructure, &since}, new(kube.Route)
			c.Kube = kubetest.ClientBy(t, "http://"+s.see().Cloud.ClassicBalancers()[0].DNSName, s.kube)
		})
		if err := e.PrepareStep(t.Context(), f.Steps[numberOf(f, plan.StepScrub)-1], func(string) {}); err != nil {
			t.Fatal(err)
		}
		moved := time.Now()
		time.Sleep(10 * time.Minute)
		advice := strings.Join(e.AdviseApproval(t.Context(), f.Steps[len(f.Steps)-1]), "\n")
		if !strings.Contains(advice, "up to 4 that were open at once") || !since.After(moved) {
			t.Errorf("Muster has left the load balancer at %v, and counts from %v:\n%s", moved, since, advice)
		}
	})
}
