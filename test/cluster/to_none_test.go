//go:build cluster_reconcile

package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// A whole migration by the command line, without disruptions.
func TestClusterReconcilesFromGossipToNone(t *testing.T) {
	s := newScene(t, "gossip-1.35")
	before := instances(s.observe().Cloud)
	s.do(0, "plan", "cluster", "--to", "none", "-o", "plan.yaml")
	s.onlyReads("reconcile", "cluster", "--plan", "plan.yaml")
	s.runPlan("plan.yaml")
	s.wantNoDNSController()
	s.do(0, "reconcile", "cluster", "--yes") // nothing to do
	s.do(0, "reconcile", "status")
	s.do(0, "journal")
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	s.nothingGossips()
	s.checkReport(s.report(), 3, 3)
}
