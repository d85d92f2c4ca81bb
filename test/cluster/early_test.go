//go:build kops && full

package cluster

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A kill leaves a group enlarged and the health check strict. Neither is a change of somebody else's, for which Muster would refuse to go on.
func TestARunThatIsKilledBesideAnEarlySuccessorContinuesAndRollsBack(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.bootInterval = slowPoll
	s.createByKops(nil, "--zones=us-east-1c", "--control-plane-zones=us-east-1b,us-east-1c", "--node-count=1")
	s.migrateUntil("roll-control-plane")
	s.do(0, "approve")

	s.killBesideSuccessor(`launched i-\w+; it gets no traffic`)
	s.migrateCommand(0, "--dry-run")
	s.killBesideSuccessor(`(?s)done: replace i-\w+ of control-plane.*launched i-\w+; it gets no traffic`)
	s.do(0, "rollback")
	s.rollBack()

	// Each kill costs a successor. One control-plane node and the worker were replaced in both directions.
	s.wantInstances("after the rollback", 4, 2+2*2)
	if s.isHandingOver() || s.observe().Cloud.HasStrictCheck() {
		t.Error("the rollback has left a group enlarged, or the health check strict")
	}
	s.wantNothingToDo(s.kopsBefore)
}

// killBesideSuccessor continues the run, kills it when its output matches a pattern, and breaks its lock.
func (s *setup) killBesideSuccessor(pattern string) {
	s.Helper()
	run := s.startMigrate()
	run.waitOutput(pattern)
	s.must(run.cmd.Process.Kill())
	run.wait()

	if !s.isHandingOver() || !s.observe().Cloud.HasStrictCheck() {
		s.Fatal("the kill has left no enlarged group, or no strict health check")
	}
	s.do(0, "reconcile", "unlock", "--force")
}

func (s *setup) isHandingOver() bool {
	return slices.ContainsFunc(s.observe().Cloud.Groups, func(g cloud.Group) bool { return g.Role == cluster.RoleControlPlane && g.Enlarged })
}
