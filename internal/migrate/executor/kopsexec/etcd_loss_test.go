package kopsexec_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// onceTerminated calls do as soon as an original control-plane instance is gone, before its successor is a Node.
func (s *quorumSetup) onceTerminated(do func()) {
	go func() { // ends with the test's bubble
		for s.t.Context().Err() == nil {
			if _, now := s.controlPlane(); slices.ContainsFunc(s.original, func(id string) bool {
				return !slices.ContainsFunc(now, func(i kopstest.FakeInstance) bool { return i.ID == id })
			}) {
				do()
				return
			}
			select {
			case <-time.After(100 * time.Millisecond):
			case <-s.t.Context().Done():
			}
		}
	}()
}

// swapVolume gives the successor of the first node a copy, and hides that node's own volume.
func swapVolume(st *kopstest.FakeState) {
	for n, v := range st.Volumes {
		if v.Instance == st.Instances[len(st.Instances)-1].ID {
			st.Volumes[n].ID = "vol-copy"
		}
	}
}

//tier:full
func TestNothingMoreIsReplacedOnceEtcdHasLostData(t *testing.T) {
	t.Parallel()
	for what, tt := range map[string]struct {
		lose  func(*quorumSetup)
		where string
	}{
		"has started on volume vol-copy instead of vol-": {func(s *quorumSetup) { s.changeCloud(swapVolume) }, "; do not delete that volume"},
		"etcd has gone back in time":                     {func(s *quorumSetup) { s.kube.RestoreBackup() }, "is on vol-a"},
		"etcd has the data of another cluster":           {func(s *quorumSetup) { s.kube.RecreateNamespace() }, "data-trashcan"},
	} {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprint(what, " with ", size), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newVolumeSetup(t, size)
					s.onceTerminated(func() { tt.lose(s) })
					if r := s.want(journal.Forward, runstate.EndedStopped, what, tt.where, "etcd.json"); r.Outage != nil || r.Stop.Cluster != runstate.EtcdDataLost {
						t.Errorf("%+v; want the loss, and no outage, for which a rollback would be advised", r)
					}
					after := running(s.group(controlPlaneGroup))
					time.Sleep(30 * time.Minute) // in which the revision catches up
					s.want(journal.Forward, runstate.EndedStopped, what)
					if now := running(s.group(controlPlaneGroup)); !slices.Equal(now, after) || len(slices.DeleteFunc(now, func(id string) bool { return slices.Contains(s.original, id) })) != 1 {
						t.Errorf("the control plane has %v, and had %v; want one node replaced", after, s.original)
					}

					s.must(s.store.Delete(t.Context(), runstate.Key(s.name, runstate.RunID(s.plan), "etcd.json"), store.Any))
					if r := s.want(journal.Forward, runstate.EndedStopped, farEnough); r.Stop.Urgent {
						t.Errorf("the next stop is still urgent: %+v", r.Stop)
					}
				})
			})
		}
	}
}

func TestARunGoesOnOnceAMemberHasItsOwnVolumeAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newVolumeSetup(t, 1)
		s.onceTerminated(func() { s.changeCloud(swapVolume) })
		s.want(journal.Forward, runstate.EndedStopped, "instead of vol-a")
		s.want(journal.Back, runstate.EndedStopped, "instead of vol-a")
		s.changeCloud(func(st *kopstest.FakeState) { st.Volumes[0].ID = "vol-a" })
		s.want(journal.Back, runstate.EndedRolledBack)
	})
}
