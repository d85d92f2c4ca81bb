package kopsexec_test

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

//tier:full
func TestOutsideAWSAClusterOfManyGroupsLeavesGossip(t *testing.T) {
	t.Parallel()
	onEveryCloud(t, migrateManyGroups)
}

// stopWorker shuts the last worker down, and returns its node's name.
func (s *elsewhere) stopWorker() (node string) {
	for _, g := range s.site.Inside().Groups {
		if g.Role == cluster.RoleNode {
			node = g.Instances[len(g.Instances)-1].ID
		}
	}
	s.site.Stop(node)
	return node
}

func TestOutsideAWSAStoppedWorkerIsReplacedWithTheOthers(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := hybridOn(t, c)
		s.kube.RemoveNode(s.stopWorker())
		s.runPlan(s.plan(cluster.None), reconcile.Config{}, runstate.EndedDone)
		s.checkArrived(3)
	})
}

func TestOutsideAWSAStoppedWorkerThatARollLeftOutIsNotForgotten(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := hybridOn(t, c)
		s.stopWorker()
		s.edit("config", "dns:\n      type: Private", "dns:\n      type: None")
		s.byHand(cluster.RoleNode, 1)
		s.byHand(cluster.RoleControlPlane, 1)
		s.checkRefused("is stopped, and would start with its old configuration")
		if len(s.blockersFor137()) == 0 {
			t.Error("the audit calls it ready for kOps 1.37")
		}
	})
}

// kOps neither renders anything for them nor finds them to delete.
func TestOutsideAWSMachinesOfAGroupThatTheSpecLacksAreAGap(t *testing.T) {
	onEveryCloud(t, func(t *testing.T, c cluster.Cloud) {
		s := setupOn(t, gossipOn(t, c, "1").WithGroup(t, "batch", cluster.RoleNode, 1), "1.35.2")
		if err := s.store.Delete(t.Context(), s.name+"/instancegroup/batch", store.Any); err != nil {
			t.Fatal(err)
		}
		const descriptions = "the spec has no such instance group"
		if _, _, err := s.see().Problem(plan.Options{}); err == nil || !strings.Contains(err.Error(), "of batch: "+descriptions) {
			t.Errorf("plan: %v", err)
		}
		in := s.see().Audit()
		in.Now = time.Now()
		if r := audit.ReadyFor(in, audit.Run(in, nil), kops.Release137); !strings.Contains(strings.Join(r.Unknown, "\n"), descriptions) {
			t.Errorf("audit: %+v", r)
		}
	})
}
