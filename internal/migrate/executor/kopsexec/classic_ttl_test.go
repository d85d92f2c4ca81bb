package kopsexec_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	nameInSpec  = "k8s.example.com"
	nameUnknown = "ci.example.com" // which only the account's zone has
)

// A hostedZone has one CNAME record. It is a resolver, and the account's DNS service. It notes when a load balancer is detached.
type hostedZone struct {
	step.Infrastructure
	name   string
	target func() string
	// ttl is zero if the account does not list the record.
	ttl      time.Duration
	detached time.Time
}

func (z *hostedZone) LookupCNAME(_ context.Context, host string) (string, error) {
	if host != z.name {
		return host, nil
	}
	return z.target(), nil
}

func (*hostedZone) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	return nil, nil
}

func (z *hostedZone) RecordsTo(_ context.Context, dnsName string) (map[string]time.Duration, error) {
	if z.ttl == 0 || z.target() != dnsName {
		return nil, nil
	}
	return map[string]time.Duration{z.name: z.ttl}, nil
}

func (z *hostedZone) DetachClassic(ctx context.Context, name string) error {
	z.detached = time.Now()
	return z.Infrastructure.DetachClassic(ctx, name)
}

func (z *hostedZone) DetachBalancer(ctx context.Context, id string) error {
	z.detached = time.Now()
	return z.Infrastructure.DetachBalancer(ctx, id)
}

func (z *hostedZone) use(c *kopsexec.Config) {
	z.Infrastructure = c.Infrastructure
	c.Infrastructure, c.Resolver = z, z
}

func (z *hostedZone) pointAt(target string) { z.target = func() string { return target } }

// withoutRoute53 is an account in which the operator may not list DNS records.
type withoutRoute53 struct{ cloudOperator }

func (withoutRoute53) RecordsTo(context.Context, string) (map[string]time.Duration, error) {
	return nil, cloud.ErrDenied
}

// zoneSetup returns a cluster whose run waits for the approval of drop-classic, and a record that still leads to the Classic Load
// Balancer. The run has seen that record only if isSeen, and has then gone on where it could not be looked up.
func zoneSetup(t *testing.T, z *hostedZone, isSeen bool) (s *setup, f plan.File, nlb string) {
	s, _ = fakeSetup(t, withClassic, classicSpec+"  additionalSans:\n  - "+nameInSpec+"\n")
	f = s.plan(cluster.None)
	z.pointAt(s.see().Cloud.ClassicBalancers()[0].DNSName)
	if isSeen {
		first := f.Steps[numberOf(f, plan.StepMakeBalancer)-1]
		if err := s.executor(f, z.use).PrepareStep(t.Context(), first, func(string) {}); err != nil {
			t.Fatal(err)
		}
	}

	operator := s.operator
	s.operator = withoutRoute53{operator}
	s.runUntil(f, plan.StepDropClassic)
	s.operator = operator

	lb, _ := s.see().Cloud.APIBalancer()

	return s, f, lb.DNSName
}

func (z *hostedZone) wantDetachedAfter(t *testing.T, since time.Time, want time.Duration) {
	t.Helper()
	if got := z.detached.Sub(since); got < want || got > want+2*time.Minute {
		t.Errorf("the load balancer went out of service after %v, want %v", got, want)
	}
}

//tier:full
func TestTheClassicLoadBalancerStaysForTheTTLOfARecordThatHasMoved(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		zone          hostedZone
		isSeen, stays bool
		newTTL, want  time.Duration
		says          string
	}{
		"the old TTL counts":      {zone: hostedZone{name: nameInSpec, ttl: 7 * time.Minute}, isSeen: true, newTTL: time.Minute, want: 7 * time.Minute, says: "its TTL is 7 min"},
		"a name only in Route 53": {zone: hostedZone{name: nameUnknown, ttl: 3 * time.Minute}, isSeen: true, want: 3 * time.Minute, says: "its TTL is 3 min"},
		"only the new is seen":    {zone: hostedZone{name: nameInSpec}, newTTL: time.Minute, want: 5 * time.Minute, says: "so Muster assumes 5 min"},
		"nothing has moved":       {zone: hostedZone{name: nameUnknown, ttl: time.Hour}, isSeen: true, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := &tt.zone
				s, f, nlb := zoneSetup(t, z, tt.isSeen)
				if !tt.stays {
					z.pointAt(nlb)
					z.ttl = tt.newTTL
				}

				advice := strings.Join(s.executor(f, z.use).AdviseApproval(t.Context(), f.Steps[len(f.Steps)-1]), "\n")
				if announced := strings.Contains(advice, "keeps the old address"); announced == tt.stays {
					t.Errorf("the approval says:\n%s", advice)
				}

				moved := time.Now()
				r, progress := s.reconcileOnce(f, reconcile.Config{}, z.use)
				if r.Ended != runstate.EndedDone || !strings.Contains(progress.String(), tt.says) {
					t.Fatalf("%+v; want it done, and %q in\n%s", r, tt.says, progress)
				}
				z.wantDetachedAfter(t, moved, tt.want)
			})
		})
	}
}

//tier:full
func TestAnUnknownTTLCountsAsAnHourAlsoWhileTheRunIsInterrupted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		z := &hostedZone{name: nameInSpec}
		s, f, nlb := zoneSetup(t, z, false)
		if r, progress := s.reconcileOnce(f, reconcile.Config{}, z.use); r.Ended != runstate.EndedWaiting {
			t.Fatalf("%+v\n%s", r, progress)
		}

		z.pointAt(nlb)
		moved := time.Now()
		ctx, interrupt := context.WithCancel(t.Context())
		defer time.AfterFunc(2*time.Minute, interrupt).Stop()
		r, err := reconcile.Run(ctx, reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: &trace{t: t}, Executor: s.executor(f, z.use)})
		if r.Ended != runstate.EndedInterrupted || time.Since(moved) > 3*time.Minute || !z.detached.IsZero() {
			t.Fatalf("after %v: %+v, %v", time.Since(moved), r, err)
		}

		time.Sleep(55 * time.Minute)
		if progress := s.wantDone(f, z.use); !strings.Contains(progress.String(), "so Muster assumes 1 h") {
			t.Errorf("the assumption is not shown:\n%s", progress)
		}
		z.wantDetachedAfter(t, moved, time.Hour)
	})
}

//tier:full
func TestTheWaitForATTLBeginsAgainIfTheNameReturns(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]time.Duration{"for a moment": 2 * time.Minute, "for good": 1000 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := &hostedZone{name: nameInSpec, ttl: 3 * time.Minute}
				s, f, nlb := zoneSetup(t, z, true)
				old, returns := z.target(), time.Now().Add(2*time.Minute)
				z.target = func() string {
					if since := time.Since(returns); since >= 0 && since < back {
						return old
					}
					return nlb
				}

				r, progress := s.reconcileOnce(f, reconcile.Config{}, z.use)
				if back < z.ttl {
					z.wantDetachedAfter(t, returns.Add(back), z.ttl)
					return
				}
				if r.Ended != runstate.EndedStopped || !strings.Contains(r.Why, "again resolves "+nameInSpec) || !z.detached.IsZero() || time.Since(returns) > time.Hour {
					t.Errorf("after %v: %+v\n%s", time.Since(returns), r, progress)
				}
			})
		})
	}
}

func TestARollbackWaitsOnlyForARecordThatItHasSeenAtTheNLB(t *testing.T) {
	for name, hasMoved := range map[string]bool{"it has moved": true, "it has stayed": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				z := &hostedZone{name: nameInSpec, ttl: 3 * time.Minute}
				s, _ := fakeSetup(t, withClassic, classicSpec+"  additionalSans:\n  - "+nameInSpec+"\n")
				f, classic := s.plan(cluster.None), s.see().Cloud.ClassicBalancers()[0].DNSName
				s.runUntil(f, plan.StepScrub)
				back := reconcile.Config{Direction: journal.Back}
				if hasMoved {
					nlb, _ := s.see().Cloud.APIBalancer()
					z.pointAt(nlb.DNSName)
					if r, progress := s.reconcileOnce(f, back, z.use); r.Ended != runstate.EndedWaiting {
						t.Fatalf("%+v\n%s", r, progress)
					}
				}

				z.pointAt(classic)
				began := time.Now()
				r, progress := s.reconcileOnce(f, back, z.use)
				waited := strings.Contains(progress.String(), "its TTL is 3 min") && z.detached.Sub(began) >= z.ttl
				if r.Ended != runstate.EndedRolledBack || waited != hasMoved {
					t.Errorf("the NLB was detached after %v: %+v\n%s", z.detached.Sub(began), r, progress)
				}
			})
		})
	}
}
