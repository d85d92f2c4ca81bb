package kopsexec_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// These previews are written by hand, in the format of kOps 1.36.2.
const (
	opensSSH = "Will create resources:\n  SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-22to22-nodes.lyra.k8s.local\n" +
		"  \tSecurityGroup       \tname:nodes.lyra.k8s.local id:sg-1\n  \tCIDR                \t0.0.0.0/0\n  \tProtocol            \ttcp\n" +
		"  \tFromPort            \t22\n  \tToPort              \t22\n\n"
	sshRule        = "SecurityGroupRule/from-0.0.0.0/0-ingress-tcp-22to22-nodes.lyra.k8s.local"
	changesCoreDNS = "Will modify resources:\n  AddonManifest/lyra.k8s.local-addons-coredns.addons.k8s.io-k8s-1.12\n  \tContents            \n" +
		"  \t                    \t+         image: mirror.example/coredns:v1.14.2\n  \t                    \t-         image: mirror.example/coredns:v1.13.2\n\n"
)

// watchedKops adds to the previews of a setup's kops binaries, and records their updates.
type watchedKops struct {
	alsoLists string
	updates   []string
}

func (s *setup) watchKops() *watchedKops {
	w, find := new(watchedKops), s.find
	s.find = func(version string) *kopsbin.Kops {
		k := find(version)
		start := k.Start
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			switch line := strings.Join(args, " "); {
			case slices.Contains(args, "--yes"):
				w.updates = append(w.updates, line)
			case w.alsoLists == opensSSH && strings.Contains(line, "SecurityGroupRule=ExistsAndWarnIfChanges"):
			default:
				_, _ = io.WriteString(out, w.alsoLists) // a failure shows in the fake's own output
			}
			return start(ctx, args, out)
		}
		return k
	}
	return w
}

// showPreviews stores kOps's preview as what the operator was shown of a plan, which needs kOps to change some types of resources.
func (s *setup) showPreviews(f plan.File, needed ...string) {
	s.t.Helper()
	p, err := preview.Run(s.t.Context(), s.find(kopstest.Version), preview.Request{Store: s.store, Cluster: s.name})
	if err != nil {
		s.t.Fatal(err)
	}
	record := &shown.Record{Kops: []string{kopstest.Version, madeBy(f)}, Needed: needed}
	record.Add(drift.Cluster{}.Changes(p), nil)
	e := s.executor(f, nil)
	e.HoldUpdatesTo(record)
	if err := e.PrepareStep(s.t.Context(), f.Steps[0], func(string) {}); err != nil {
		s.t.Fatal(err)
	}
}

func TestARunStopsBeforeAChangeThatWasNotShown(t *testing.T) {
	for _, tt := range []struct {
		before    plan.StepID
		direction journal.Direction
		end       string
		// byEarlierRelease means that the run has begun without a record of what was shown.
		byEarlierRelease bool
	}{
		{plan.StepUpdateWorkers, journal.Forward, runstate.EndedDone, false},
		{plan.StepUpdateControlPlane, journal.Forward, runstate.EndedDone, true},
		{plan.StepScrub, journal.Forward, runstate.EndedDone, false},
		{plan.StepRollWorkers, journal.Back, runstate.EndedRolledBack, false},
	} {
		t.Run(fmt.Sprint(tt.direction, " before ", tt.before), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				kops, f := s.watchKops(), s.plan(cluster.None)
				if !tt.byEarlierRelease {
					s.showPreviews(f)
				}
				s.runUntil(f, tt.before)
				kops.alsoLists, kops.updates = opensSSH, nil
				older := s.group("nodes-a").Template.Older
				r, progress := s.reconcileOnce(f, reconcile.Config{Direction: tt.direction}, nil)
				if r.Ended != runstate.EndedStopped || r.Stop.Urgent || len(kops.updates) > 0 || s.group("nodes-a").Template.Older != older {
					t.Fatalf("%+v after the updates %q; want a stop, and nothing deleted\n%s", r, kops.updates, progress)
				}
				for _, want := range []string{"tcp port 22 from 0.0.0.0/0", "--allow-change " + sshRule, "--lifecycle-overrides SecurityGroupRule="} {
					if !strings.Contains(r.Why+progress.String(), want) {
						t.Errorf("it does not say %q: %s\n%s", want, r.Why, progress)
					}
				}
				allow := func(c *kopsexec.Config) { c.AllowedChanges = []string{sshRule} }
				if r, progress := s.reconcileOnce(f, reconcile.Config{Direction: tt.direction}, allow); r.Ended != tt.end {
					t.Errorf("with the change allowed: %+v\n%s", r, progress)
				}
			})
		})
	}
}

func TestAnOverrideThatWouldLeaveOutAPartOfThePlanIsNeitherAdvisedNorAccepted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.None)
		s.showPreviews(f, "SecurityGroupRule")
		kops.alsoLists = opensSSH
		if r, _ := s.reconcileOnce(f, reconcile.Config{}, nil); !strings.Contains(r.Why, "--allow-change") || strings.Contains(r.Why, "--lifecycle-overrides") {
			t.Errorf("the advice is: %s", r.Why)
		}
		overriding := func(overrides string) reconcile.Result {
			r, _ := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) { c.Shell.LifecycleOverrides = overrides })
			return r
		}
		const advised = "SecurityGroupRule=Sync"
		if r := overriding("SecurityGroupRule=ExistsAndWarnIfChanges"); len(kops.updates) > 0 || !strings.Contains(r.Why, "--lifecycle-overrides "+advised) {
			t.Errorf("%+v after the updates %q", r, kops.updates)
		}
		kops.alsoLists = ""
		if r := overriding(advised); r.Ended != runstate.EndedDone {
			t.Errorf("with the advised flag: %+v", r)
		}
	})
}

func TestTheLastStepRepeatsNoUpdateThatHasFailedToMakeAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.Hybrid) // which has no pin of etcd to remove
		kops.alsoLists = "Will modify resources:\n  NewTask/x\n  \tNeverRead           \t <nil> -> a\n\n"
		s.showPreviews(f)
		if r, progress := s.reconcileOnce(f, reconcile.Config{}, nil); r.Ended != runstate.EndedDone || strings.Contains(progress.String(), "kOps still has to") {
			t.Errorf("%+v after the updates %q\n%s", r, kops.updates, progress)
		}
	})
}

func TestALifetimeThatTheLastUpdateClearsIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, aws := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.None)
		s.runUntil(f, plan.StepScrub)
		kops.alsoLists = changesCoreDNS // so that there is a last update
		s.afterEachUpdate(func(string, []string) {
			kops.alsoLists = "Will modify resources:\n  AutoscalingGroup/" + s.group("nodes-a").ID + "\n  \tMaxInstanceLifetime \t 0 -> 86400\n\n"
		})
		r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
		err := aws.Change(t.Context(), func(st *kopstest.FakeState) error {
			if lifetime := st.Groups[1].Lifetime; r.Ended != runstate.EndedDone || lifetime != 24*time.Hour {
				t.Errorf("%+v, with the lifetime %v\n%s", r, lifetime, progress)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

func TestAChangeThatWasShownDoesNotStopARun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.None)
		kops.alsoLists = opensSSH
		s.showPreviews(f)
		s.runUntil(f, plan.StepCanary)
		s.wantEnd(f, journal.Back, runstate.EndedRolledBack)
	})
}

func TestNoUnseenChangeHoldsUpARollbackThatBringsTheAPIBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newQuorumSetup(t, 1)
		s.breakMigratedNodes()
		s.want(journal.Forward, runstate.EndedStopped)
		kops := s.watchKops()
		kops.alsoLists = opensSSH
		_, progress := s.run(journal.Back, &killtest.Fuse{})
		if !s.apiWorks() || !strings.Contains(progress.String(), "goes on without this change that you were not shown") {
			t.Errorf("the API works: %t\n%s", s.apiWorks(), progress)
		}
		for _, update := range kops.updates {
			if !strings.Contains(update, "SecurityGroupRule=ExistsAndWarnIfChanges") {
				t.Errorf("the port was opened by: kops %s", update)
			}
		}
	})
}

func TestEveryUpdateHasTheLifecycleOverrides(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.None)
		override := func(c *kopsexec.Config) { c.Shell.LifecycleOverrides = "VPC=Ignore" }
		s.reconcileOnce(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepScrub)-1)}, override)
		if r, progress := s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, override); r.Ended != runstate.EndedRolledBack || len(kops.updates) < 5 {
			t.Fatalf("%+v after %d updates\n%s", r, len(kops.updates), progress)
		}
		for _, update := range kops.updates {
			if !strings.Contains(update, "VPC=Ignore") {
				t.Errorf("kops %s", update)
			}
		}
	})
}

func TestNoAddonIsUpdatedToAnImageThatTheMirrorLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.editObject("config", "spec:\n", "spec:\n  assets: {containerRegistry: mirror.example}\n")
		kops, f := s.watchKops(), s.plan(cluster.None)
		s.runUntil(f, plan.StepUpdateWorkers)
		kops.alsoLists = changesCoreDNS
		s.booter.RestrictPulls("registry.k8s.io")
		r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
		if len(kops.updates) > 0 || !strings.Contains(r.Why, "mirror.example/coredns:v1.14.2") || !strings.Contains(r.Why, "get assets") {
			t.Errorf("%+v after the updates %q\n%s", r, kops.updates, progress)
		}
	})
}

func TestWorkersThatAnUpdateMakesOutdatedAgainHaveAWayOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, aws := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.runUntil(f, plan.StepUpdateControlPlane)
		s.afterEachUpdate(func(string, []string) {
			if err := aws.Change(t.Context(), func(st *kopstest.FakeState) error {
				workers := &st.Groups[1]
				workers.Versions = append(workers.Versions, workers.Versions[len(workers.Versions)-1]+"# an allowed change\n")
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
		r, progress := s.reconcileOnce(f, reconcile.Config{}, nil)
		if r.Ended != runstate.EndedWaiting || !strings.Contains(r.Why, "--instance-group nodes-a --yes") {
			t.Fatalf("%+v\n%s", r, progress)
		}
		for _, id := range running(s.group("nodes-a")) {
			if err := aws.Terminate(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
		}
		s.runUntil(f, plan.StepScrub)
	})
}
