package kopsexec_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// givenUp carries a plan out as far as one of its steps and aborts it.
func (s *setup) givenUp(a plan.Options, after plan.StepID) {
	s.t.Helper()
	f := s.planFor(a)
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, after))}, nil); r.Ended != runstate.EndedDone && !strings.Contains(r.Why, "the test stops here") {
		s.t.Fatalf("to %s: %+v\n%s", a.To, r, progress)
	}
	if r, progress := s.runPass(f, reconcile.Config{Direction: journal.Abort}, nil); r.Ended != runstate.EndedAborted {
		s.t.Fatalf("abort: %+v\n%s", r, progress)
	}
}

// A plan to gossip runs forward and is not a rollback, yet its nodes join by gossip.
func TestAPlanToGossipIsCarriedOut(t *testing.T) {
	for name, from := range map[string]struct {
		ask   plan.Options
		after plan.StepID
		want  string
	}{
		"from half-way to hybrid":                     {plan.Options{To: cluster.Hybrid, NoTemporaryChanges: true}, "canary", "restore-workers roll-workers"},
		"from hybrid, as long as workers may look up": {plan.Options{NoTemporaryChanges: true}, "roll-workers", "restore-workers canary roll-workers"},
		"from a spec that alone asks for None":        {plan.Options{}, "set-none", "unset-none"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, p := fakeSetup(t, nil, "")
				s.editObject("config", "  subnets:", "  networking:\n    cni: {}\n  subnets:") // with kubenet, MU775 refuses the return
				before := s.remains(p)
				s.givenUp(from.ask, from.after)
				if from.after == plan.StepSetNone { // a new plan cannot tell that the sysctl is not the operator's, so it stays
					key := store.Paths(s.name).Config()
					before.Store[key] = strings.Replace(before.Store[key], "  topology:", "  sysctlParameters:\n    - "+kops.KeptSysctl+"\n  topology:", 1)
				}

				f := s.plan(cluster.Gossip)
				if got := ids(f.Steps); got != from.want {
					t.Errorf("plan %s, want %s", got, from.want)
				}
				s.release(f)
				r, progress := s.runPass(f, reconcile.Config{}, nil)
				if r.Ended != runstate.EndedDone {
					t.Fatalf("%s: %+v\n%s", ids(f.Steps), r, progress)
				}
				s.checkRestored(before, p, "to gossip", progress)
			})
		})
	}
}

// kOps 1.36 renders a spec with an NLB as hybrid, and starts by removing IAM permissions from workers that still
// gossip.
func TestARollbackNeedsAKopsThatRendersTheOriginal(t *testing.T) {
	dir := t.TempDir()
	version := func(v string) string {
		path := filepath.Join(dir, v)
		if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+v+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
		return path
	}
	spec := func(balancer string) *cluster.Cluster {
		c, err := cluster.Parse("lyra", []byte(strings.Replace(lyra, networkSpec, balancer, 1)+"\n---\n"+instanceGroup("control-plane-a", "Master")+"\n---\n"+instanceGroup("nodes-a", "Node")))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	network, none := spec(networkSpec), spec("    dns: {}\n")
	for name, tt := range map[string]struct {
		to    cluster.DNSMode
		spec  *cluster.Cluster
		saw   string // what had updated the cluster when the plan was made
		given string
		want  string
	}{
		"back with the one that was there":           {cluster.None, network, "1.35.2", "1.35.1", ""},
		"back with a later one":                      {cluster.None, network, "1.35.2", kopstest.Version, "restoring the original configuration needs kOps 1.35; pass that binary instead"},
		"back to hybrid":                             {cluster.None, network, "1.36.1", kopstest.Version, ""},
		"to gossip with one that makes gossip":       {cluster.Gossip, network, kopstest.Version, "1.35.2", ""},
		"to gossip with one that would make hybrid":  {cluster.Gossip, network, kopstest.Version, kopstest.Version, "restoring the original configuration needs kOps 1.34 or 1.35; pass that binary instead"},
		"to gossip without a load balancer":          {cluster.Gossip, none, kopstest.Version, kopstest.Version, ""},
		"to gossip with one that knows none of that": {cluster.Gossip, none, kopstest.Version, "1.37.0", "restoring the original configuration needs kOps 1.34 or 1.35 or 1.36; pass that binary instead"},
	} {
		t.Run(name, func(t *testing.T) {
			k, err := kopsbin.Opener(kopsbin.Open).FindForRollback(t.Context(), version(tt.given), "s3://x", tt.to, tt.spec, tt.saw)
			switch {
			case tt.want == "" && (err != nil || k.Version != tt.given):
				t.Errorf("got %+v, %v", k, err)
			case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)):
				t.Errorf("got %v, want %s", err, tt.want)
			}
		})
	}
}

// A pass does not start if a kOps binary that it needs is missing.
func TestAPassWithoutItsKopsBinaryDoesNotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.toCanaries()
		entries := len(s.journal())
		without := s.executor(f, func(c *kopsexec.Config) { c.Kops, c.OldKops = nil, nil })
		for direction, want := range map[journal.Direction]string{journal.Forward: "no kops binary is set", journal.Back: "pass it with --kops-before"} {
			c := reconcile.Config{Plan: f, Store: s.store, Owner: "test", Direction: direction, Executor: without}
			_, err := reconcile.Run(t.Context(), c)
			if lacks := new(reconcile.MissingError); !errors.As(err, &lacks) || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v; want ...%s...", direction, err, want)
			}
			p, err := reconcile.DryRun(t.Context(), c, false)
			if err != nil || len(p.Missing) != 1 || !strings.Contains(p.Missing[0], want) {
				t.Errorf("%s, without --yes: %q, %v; want ...%s...", direction, p.Missing, err, want)
			}
		}
		if now := len(s.journal()); now != entries {
			t.Errorf("the journal has %d entries, and had %d", now, entries)
		}
	})
}
