package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// defaultEtcd is the version that each release gives to the cluster minimal_gossip of its integration tests.
var defaultEtcd = map[string]string{"1.35": "3.5.30", "1.36": "3.5.31"}

// afterEachUpdate has the setup's kops binaries call a function when they have updated the cluster.
func (s *setup) afterEachUpdate(then func(release string, args []string)) {
	find := s.find
	s.find = func(version string) *kopsbin.Kops {
		k := find(version)
		start := k.Start
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			err := start(ctx, args, out)
			if err == nil && slices.Contains(args, "--yes") {
				then(version[:len("1.35")], args)
			}
			return err
		}
		return k
	}
}

func (s *setup) read(key string) []byte {
	object, err := s.store.Get(s.t.Context(), key)
	if err != nil {
		s.t.Error(err)
	}
	return object.Data
}

func (s *setup) write(key string, data []byte) {
	if _, err := s.store.Put(s.t.Context(), key, data, store.Any); err != nil {
		s.t.Error(err)
	}
}

// etcdSetup is a cluster of kOps 1.35.1, whose updates write the real manifests of etcd-manager.
type etcdSetup struct {
	*setup
	ignoresPin bool     // as a run of Muster at b1a2529 looks
	asked      []string // the version that each update has asked etcd-manager for
}

func newEtcdSetup(t *testing.T) *etcdSetup {
	base, _ := fakeSetup(t, nil, "")
	s := &etcdSetup{setup: base}
	s.editObject("config", "spec:\n", "spec:\n  etcdClusters:\n  - name: main\n")
	s.markEtcdCreated("main")
	s.write(store.Paths(s.name).KopsVersion(), []byte("1.35.1"))
	s.render("1.35", nil)
	s.runEtcdManager("1.35")
	s.afterEachUpdate(s.render)
	return s
}

func (s *etcdSetup) manifest(release string) []byte {
	data, err := os.ReadFile(filepath.Join(fixture.KopsSource(s.t, release).Dir,
		"tests/integration/update_cluster/minimal_gossip/data/aws_s3_object_manifests-etcdmanager-main-master-us-test-1a_content"))
	if err != nil {
		s.t.Error(err)
	}
	return data
}

func (s *etcdSetup) render(release string, _ []string) {
	paths := store.Paths(s.name)
	if s.ignoresPin {
		unpinned, _ := etcdpin.Unpin(s.read(paths.Config()))
		s.write(paths.Config(), unpinned)
	}
	versions, _ := etcdpin.Versions(s.read(paths.Config()))
	if versions["main"] == "" {
		versions["main"] = defaultEtcd[release]
	}
	s.asked = append(s.asked, versions["main"])
	s.write(paths.CompletedSpec(), fmt.Appendf(nil, "kind: Cluster\nspec:\n  etcdClusters:\n  - {name: main, version: %s}\n", versions["main"]))
	s.write(paths.EtcdManifest("main", "control-plane-a"), s.manifest(release))
}

// runEtcdManager adds the pod of a node that was launched with a release's manifest.
func (s *etcdSetup) runEtcdManager(release string) {
	var pod corev1.Pod
	if err := yaml.Unmarshal(s.manifest(release), &pod); err != nil {
		s.t.Fatal(err)
	}
	pod.Name, pod.Spec.PriorityClassName = "etcd-manager-of-"+release, "" // it has no node here, and validation is not the subject
	s.kube.PutPod(pod)
}

// runUntil runs a plan up to a step.
func (s *setup) runUntil(f plan.File, id plan.StepID) {
	s.t.Helper()
	s.release(f)
	if r, progress := s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, id)-1)}, nil); r.StepID != id {
		s.t.Fatalf("%+v\n%s", r, progress)
	}
}

func (s *setup) wantEnd(f plan.File, d journal.Direction, want string) *trace {
	s.t.Helper()
	r, progress := s.runPass(f, reconcile.Config{Direction: d}, nil)
	if r.Ended != want {
		s.t.Fatalf("%+v, want %s\n%s", r, want, progress)
	}
	return progress
}

func TestEtcdKeepsItsVersionWhileARollbackIsOffered(t *testing.T) {
	for direction, end := range map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack} {
		synctest.Test(t, func(t *testing.T) {
			s := newEtcdSetup(t)
			f := s.plan(cluster.None)
			s.runUntil(f, plan.StepScrub)
			s.runEtcdManager("1.36")
			if slices.Contains(s.asked, defaultEtcd["1.36"]) {
				t.Errorf("the updates have asked for etcd %v", s.asked)
			}
			s.wantEnd(f, direction, end)
			if config := string(s.read(store.Paths(s.name).Config())); strings.Contains(config, "version: 3.") || strings.Contains(config, etcdpin.Annotation) {
				t.Errorf("%s: the pin is left:\n%s", end, config)
			}
		})
	}
}

func TestARunThatBeganWithoutThePinGetsItBeforeTheControlPlaneIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEtcdSetup(t)
		f := s.plan(cluster.None)
		s.ignoresPin = true
		s.runUntil(f, plan.StepRollControlPlane)
		s.ignoresPin = false
		s.runUntil(f, plan.StepScrub)
		if want := []string{"3.5.30", "3.5.31", "3.5.31", "3.5.30"}; !slices.Equal(s.asked, want) {
			t.Errorf("the updates have asked for etcd %v, want %v", s.asked, want)
		}
	})
}

func TestNoRollbackLaunchesANodeThatCannotStartEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newEtcdSetup(t)
		f := s.plan(cluster.None)
		s.ignoresPin = true
		s.runUntil(f, plan.StepScrub)
		s.runEtcdManager("1.36")
		back := func(e *kopsexec.Executor) (reconcile.Result, error) {
			return reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Executor: e, Owner: "test", Direction: journal.Back, Progress: &trace{t: t}})
		}

		updates := len(s.asked)
		err := s.command(f, nil).check(journal.Back)
		if refused, ok := errors.AsType[*reconcile.RefusedError](err); !ok || !strings.Contains(refused.Why, "3.5.31, which nodes of kOps 1.35.1 cannot start") || len(s.asked) > updates {
			t.Errorf("got %v after the updates %v", err, s.asked)
		}

		// Of this binary only its manifests show that it lacks the version.
		before := s.see().Cloud.Groups[0].Living()
		r, err := back(s.executor(f, func(c *kopsexec.Config) { c.OldKops = s.find("1.35.9") }))
		if err != nil || !strings.Contains(r.Why, "3.5.31, which a new node of control-plane-a could not start") {
			t.Errorf("got %+v, %v", r, err)
		}
		for i, after := range s.see().Cloud.Groups[0].Living() {
			if after.ID != before[i].ID {
				t.Errorf("%s was replaced", before[i].ID)
			}
		}
	})
}
