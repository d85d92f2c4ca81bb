package kopsexec_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

func (s *setup) etcdMarker(etcd string) string {
	return s.name + "/backups/etcd/" + etcd + "/control/etcd-cluster-created"
}

// markEtcdCreated writes what etcd-manager has written in a cluster that runs.
func (s *setup) markEtcdCreated(etcds ...string) {
	for _, etcd := range etcds {
		s.write(s.etcdMarker(etcd), []byte("{}"))
	}
}

func (s *setup) expireEtcdMarker() {
	if err := s.store.Delete(s.t.Context(), s.etcdMarker("main"), store.Any); err != nil {
		s.t.Error(err)
	}
}

const markerIsMissing = "/control/etcd-cluster-created is missing or empty"

func TestNoUpdateRunsWithoutTheMarkerOfEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		s.backUpEtcd()
		updates := 0
		s.afterEachUpdate(func(string, []string) {
			if updates++; len(s.read(s.etcdMarker("main"))) > 0 {
				s.expireEtcdMarker()
			}
		})
		f := s.plan(cluster.None)
		for stops := 1; ; stops++ {
			r, progress := s.run(f, s.executor(f, nil))
			if r.Ended == runstate.EndedDone && updates > 1 {
				return
			}
			if !strings.Contains(r.Why, markerIsMissing) || updates != stops {
				t.Fatalf("%+v after %d updates; want a stop after each\n%s", r, updates, progress)
			}
			s.markEtcdCreated("main")
		}
	})
}

// newVolumeSetup is a [quorumSetup] whose etcd has a member with a volume for each control-plane node.
func newVolumeSetup(t *testing.T, size int) *quorumSetup {
	return newQuorumSetup(t, size, func(s *setup, aws kopstest.FakeAWS) {
		var members []string
		var volumes []cloud.EtcdVolume
		for _, member := range []string{"a", "b", "c"}[:size] {
			members = append(members, fmt.Sprintf("{name: %s, instanceGroup: %s}", member, controlPlaneGroup))
			volumes = append(volumes, cloud.EtcdVolume{ID: "vol-" + member, Name: member + ".etcd-main." + s.name, Etcd: "main", Member: member})
		}
		s.editObject("config", "  subnets:", "  etcdClusters: [{name: main, etcdMembers: ["+strings.Join(members, ", ")+"]}]\n  subnets:")
		s.markEtcdCreated("main")
		if err := aws.Change(t.Context(), func(st *kopstest.FakeState) error { st.Volumes = volumes; return nil }); err != nil {
			t.Fatal(err)
		}
	})
}

func (s *quorumSetup) changeCloud(change func(*kopstest.FakeState)) {
	s.must(s.aws.Change(s.t.Context(), func(st *kopstest.FakeState) error { change(st); return nil }))
}

var spareVolume = cloud.EtcdVolume{ID: "vol-spare", Name: "restore-test", Etcd: "main", Member: "a"}

func addSpareVolume(st *kopstest.FakeState) { st.Volumes = append(st.Volumes, spareVolume) }

func untagSpareVolume(st *kopstest.FakeState) {
	st.Volumes = slices.DeleteFunc(st.Volumes, func(v cloud.EtcdVolume) bool { return v.ID == spareVolume.ID })
}

const untagCommand = "ec2 delete-tags --resources vol-spare --tags Key=k8s.io/etcd/main"

func (s *quorumSetup) wantOriginalNodes() {
	s.t.Helper()
	s.wantSettled("after the stop")
	if now := running(s.group(controlPlaneGroup)); !slices.Equal(now, s.original) {
		s.t.Errorf("the control plane has %v, want %v", now, s.original)
	}
}

func TestNoControlPlaneNodeIsReplacedIfEtcdCouldGetOtherData(t *testing.T) {
	const restore = "/backups/etcd/main/control/2026-01-01T00:00:00Z-000000/_command.json"
	for why, tt := range map[string]struct{ cause, fix func(*quorumSetup) }{
		untagCommand: {func(s *quorumSetup) { s.changeCloud(addSpareVolume) }, func(s *quorumSetup) { s.changeCloud(untagSpareVolume) }},
		"no control-plane node has vol-a": {
			func(s *quorumSetup) {
				s.changeCloud(func(st *kopstest.FakeState) { st.RefusesVolumes, st.Volumes[0].Instance = true, "" })
			},
			func(s *quorumSetup) { s.changeCloud(func(st *kopstest.FakeState) { st.RefusesVolumes = false }) },
		},
		"is a queued restore": {
			func(s *quorumSetup) { s.write(s.name+restore, []byte("{}")) },
			func(s *quorumSetup) { s.must(s.store.Delete(s.t.Context(), s.name+restore, store.Any)) },
		},
	} {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprint(why, " with ", size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newVolumeSetup(t, size)
					tt.cause(s)
					s.want(journal.Forward, runstate.EndedStopped, why)
					s.wantOriginalNodes()
					tt.fix(s)
					s.want(journal.Forward, runstate.EndedStopped, farEnough)
				})
			})
		}
	}
}

// swappedVolume is a cloud on which the successor gets the only volume that has the tags, so that the old node must be using another.
type swappedVolume struct{ kopstest.FakeAWS }

func (p swappedVolume) EtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	st, err := p.Read(ctx)
	for _, i := range st.Instances {
		if i.Group == controlPlaneGroup {
			st.Volumes[0].Instance = i.ID
		}
	}
	return st.Volumes, err
}

func TestAHandoverIsNotCompletedIfTheSuccessorHasAVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newVolumeSetup(t, 1)
		s.provider = swappedVolume{s.aws}
		s.want(journal.Forward, runstate.EndedStopped, "has attached vol-a while "+s.original[0]+" still runs")
		s.wantOriginalNodes()
	})
}

func TestARollbackWithoutTheAPIStillGuardsEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newVolumeSetup(t, 1)
		s.breakMigratedNodes()
		s.beforeRetiring = func(string) error {
			s.changeCloud(func(st *kopstest.FakeState) { st.RefusesVolumes = true })
			return nil
		}
		s.want(journal.Forward, runstate.EndedStopped)
		s.beforeRetiring = nil

		s.expireEtcdMarker()
		s.want(journal.Back, runstate.EndedStopped, markerIsMissing)
		s.markEtcdCreated("main")
		s.changeCloud(addSpareVolume)
		s.want(journal.Back, runstate.EndedStopped, untagCommand)
		s.changeCloud(untagSpareVolume)
		s.want(journal.Back, runstate.EndedRolledBack) // although the volume is detached
		s.wantSettled("after the rollback")
	})
}

func (p editedProvider) EtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	return p.Provider.(cloud.EtcdVolumeLister).EtcdVolumes(ctx)
}

func (m killableProvider) EtcdVolumes(ctx context.Context) ([]cloud.EtcdVolume, error) {
	return m.Provider.(cloud.EtcdVolumeLister).EtcdVolumes(ctx)
}
