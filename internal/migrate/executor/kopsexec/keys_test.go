package kopsexec_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

const (
	caKeyset = "/pki/private/kubernetes-ca/keyset.yaml"
	theCA    = "privateMaterial: of the cluster"
)

// duringNextUpdate calls do once, after kops has done the work of a command that writes. Its result is that of kops.
func (s *setup) duringNextUpdate(do func() error) {
	find := s.find
	s.find = func(version string) *kopsbin.Kops {
		k := find(version)
		start := k.Start
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			err := start(ctx, args, out)
			if writes := slices.Contains(args, "--yes") || slices.Contains(args, "--target=terraform"); writes && do != nil {
				err, do = errors.Join(err, do()), nil
			}
			return err
		}
		return k
	}
}

func (s *setup) replaceCA() error {
	s.write(s.name+caKeyset, []byte("privateMaterial: new"))
	return nil
}

func (s *setup) restoreCA() { s.write(s.name+caKeyset, []byte(theCA)) }

func (s *setup) wantKeysChanged(r reconcile.Result, texts ...string) {
	s.t.Helper()
	if r.Ended != runstate.EndedStopped || r.Stop.Cluster != runstate.KeysChanged || !r.Stop.Urgent {
		s.t.Fatalf("%+v; want an urgent stop for the keys", r)
	}
	for _, text := range texts {
		if !strings.Contains(r.Why, text) {
			s.t.Errorf("the stop does not say %q: %s", text, r.Why)
		}
	}
}

func TestARunStopsUntilTheKeyThatAnUpdateHasReplacedIsRestored(t *testing.T) {
	for name, tt := range map[string]struct {
		direction journal.Direction
		failure   error
		end       string
	}{
		"an update":       {journal.Forward, nil, runstate.EndedDone},
		"a failed update": {journal.Forward, errors.New("exit status 1"), runstate.EndedDone},
		"a rollback":      {journal.Back, nil, runstate.EndedRolledBack},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				s.restoreCA()
				kops, f := s.watchKops(), s.plan(cluster.None)
				if tt.direction == journal.Back {
					s.runUntil(f, plan.StepCanary)
				}
				s.duringNextUpdate(func() error { return errors.Join(s.replaceCA(), tt.failure) })

				r, _ := s.reconcileOnce(f, reconcile.Config{Direction: tt.direction}, nil)
				s.wantKeysChanged(r, caKeyset+" was overwritten during an update", fmt.Sprintf("%x", sha256.Sum256([]byte(theCA))))
				if record := s.read(runstate.Key(s.name, runstate.RunID(f), "keys.json")); strings.Contains(string(record), "privateMaterial") {
					t.Errorf("the record has a key: %s", record)
				}

				updates := len(kops.updates)
				r, _ = s.reconcileOnce(f, reconcile.Config{Direction: tt.direction}, nil)
				if s.wantKeysChanged(r); len(kops.updates) > updates {
					t.Errorf("kOps has run with the wrong key: %q", kops.updates[updates:])
				}

				s.restoreCA()
				s.wantEnd(f, tt.direction, tt.end)
				for _, update := range kops.updates {
					if !strings.Contains(update, "Keypair=ExistsAndValidates,Secret=ExistsAndValidates,EBSVolume=ExistsAndWarnIfChanges") {
						t.Errorf("an update is not protected: %s", update)
					}
				}
			})
		})
	}
}

func TestAReplacedKeyIsNoticedAfterAnInterruptAndAfterAKill(t *testing.T) {
	for _, isKilled := range []bool{false, true} {
		t.Run(fmt.Sprint("killed ", isKilled), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				s.restoreCA()
				f := s.plan(cluster.None)
				s.release(f)

				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				fuse := &killtest.Fuse{Kill: interrupt}
				s.duringNextUpdate(func() error {
					s.write(s.name+"/secrets/admin", []byte("new")) // which only the record of the update can show
					if isKilled {
						fuse.DieAfter(1)
						return fuse.Point()
					}
					interrupt()
					return ctx.Err()
				})

				mortal := killtest.Store{Store: s.store, Fuse: fuse}
				executor := s.executor(f, func(c *kopsexec.Config) { c.Store = mortal })
				r, _ := reconcile.Run(ctx, reconcile.Config{Plan: f, Store: mortal, Executor: executor, Owner: "test", Progress: &trace{t: t}})
				if isKilled {
					if _, err := lock.Break(t.Context(), s.store, runstate.LockKey(s.name)); err != nil || fuse.Dead() == nil {
						t.Fatalf("the process was not killed: %v", err)
					}
					r, _ = s.reconcileOnce(f, reconcile.Config{}, nil)
				}
				if r.Stop.Cluster != runstate.KeysChanged {
					t.Errorf("%+v; want the changed keys", r)
				}

				r, _ = s.reconcileOnce(f, reconcile.Config{Direction: journal.Back}, nil)
				s.wantKeysChanged(r, "/secrets/admin was created: delete it")
			})
		})
	}
}

func TestARunStopsIfAnUpdateHasCreatedAVolumeForEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, aws := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.duringNextUpdate(func() error {
			return aws.Change(t.Context(), func(st *kopstest.FakeState) error { addSpareVolume(st); return nil })
		})

		r, _ := s.reconcileOnce(f, reconcile.Config{}, nil)
		s.wantKeysChanged(r, "the volume vol-spare has appeared for member a of etcd main: remove its tags")

		if err := aws.Change(t.Context(), func(st *kopstest.FakeState) error { untagSpareVolume(st); return nil }); err != nil {
			t.Fatal(err)
		}
		s.wantEnd(f, journal.Forward, runstate.EndedDone)
	})
}

func TestBetweenUpdatesTheOperatorMayChangeASecretAndHasToConfirmAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.runUntil(f, plan.StepCanary)

		s.write(s.name+"/secrets/dockerconfig", []byte("rotated"))
		s.runUntil(f, plan.StepUpdateControlPlane)

		_ = s.replaceCA()
		record := runstate.Key(s.name, runstate.RunID(f), "keys.json")
		r, _ := s.reconcileOnce(f, reconcile.Config{}, nil)
		s.wantKeysChanged(r, "was overwritten since the run began", "on purpose, run: ", record)

		if err := s.store.Delete(t.Context(), record, store.Any); err != nil {
			t.Fatal(err)
		}
		s.wantEnd(f, journal.Forward, runstate.EndedDone)
	})
}

func TestNoFlagAllowsAnUpdateWhosePreviewCreatesAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		kops, f := s.watchKops(), s.plan(cluster.None)
		kops.alsoLists = "Will create resources:\n  Keypair/kubernetes-ca\n  \tSubject             \tcn=kubernetes-ca\n\n"

		r, _ := s.reconcileOnce(f, reconcile.Config{}, func(c *kopsexec.Config) { c.AllowedChanges = []string{"Keypair/kubernetes-ca"} })
		if len(kops.updates) > 0 || !strings.Contains(r.Why, "Keypair/kubernetes-ca: kOps does not find it") || strings.Contains(r.Why, "--allow-change") {
			t.Fatalf("%+v after the updates %q", r, kops.updates)
		}

		kops.alsoLists = "" // it was a failed read
		s.wantEnd(f, journal.Forward, runstate.EndedDone)
	})
}

// kOps 1.35 labels a disk on GCE with all members, and 1.36 with one.
func TestAnUpdateMayOnlyRespellTheLabelOfADisk(t *testing.T) {
	const disk = "Will modify resources:\n  Disk/a-etcd-main-lyra-k8s-local\n  \tLabels              \t {k8s-io-etcd-main: a-2fa-2cb-2cc} -> "

	for labels, isProtected := range map[string]bool{
		"{k8s-io-etcd-main: a-2fa}":             false,
		"{k8s-io-etcd-main: b-2fb}":             true,
		"{k8s-io-etcd-main: a-2fa, team: shop}": true,
	} {
		t.Run(labels, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := fakeSetup(t, nil, "")
				kops, f := s.watchKops(), s.plan(cluster.None)
				kops.alsoLists = disk + labels + "\n\n"
				s.showPreviews(f)
				s.release(f)

				s.wantEnd(f, journal.Forward, runstate.EndedDone)
				if update := kops.updates[0]; strings.Contains(update, "Disk=") != isProtected || !strings.Contains(update, "Keypair=") {
					t.Errorf("got %s", update)
				}
			})
		})
	}
}

// kops delete instance runs an update of its own, and takes no lifecycle overrides.
func TestNoFurtherMachineIsDeletedOnceKopsHasReplacedASecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := setupOn(t, gossipOn(t, cluster.Hetzner, "1"), "1.35.2")
		f, secret := s.plan(cluster.None), s.name+"/secrets/admin"
		s.write(secret, []byte("old"))
		s.deleting = func() bool { s.write(secret, []byte("new")); return true }

		s.wantKeysChanged(s.runPlan(f, reconcile.Config{}, runstate.EndedStopped), "was overwritten during an update")
		s.wantKeysChanged(s.runPlan(f, reconcile.Config{}, runstate.EndedStopped))
		if s.deleted != 1 {
			t.Errorf("%d machines were deleted, want 1", s.deleted)
		}

		s.deleting = nil
		s.write(secret, []byte("old"))
		s.runPlan(f, reconcile.Config{}, runstate.EndedDone)
	})
}
