package cluster

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// newMigration is newSetup with the real kOps. A sample has only the resources that Muster reads, so kOps 1.35 creates the others first.
func newMigration(t *testing.T, sample string) *setup {
	t.Helper()
	s := loadSetup(t, sample)
	s.realKops()
	s.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
	s.startWithClusterCA()
	return s
}

// startWithClusterCA starts the nodes, and an API server with the certificate authority that kOps has stored.
func (s *setup) startWithClusterCA() {
	s.Helper()
	s.kube = apitest.Start(s.T, s.name, kopstest.ClusterCA(s, s.store, s.name))
	s.Setenv("KUBECONFIG", s.kube.Admin)
	s.startNodes()
}

// migrate makes a plan and carries it out, through mishaps if there are any. Each node has to be replaced once.
func (s *setup) migrate(to cluster.DNSMode, mishaps ...func()) {
	s.Helper()
	before, joined := instances(s.observe().Cloud), s.booter.Joined()
	s.do(0, "plan", "cluster", "--to", string(to), shortSoak, "-o", "plan.yaml")
	for _, happen := range mishaps {
		happen()
	}
	s.runPlan("plan.yaml")

	m := s.report()
	if m.Status != "done" {
		s.Errorf("the report says %s: %s", m.Status, m.Why)
	}
	for _, step := range m.Steps {
		if step.Status != report.StepDone {
			s.Errorf("the report says of step %d, %s: %s", step.Number, step.ID, step.Status)
		}
	}
	s.wantReplaced(before, cluster.RoleNode)
	want := len(s.living(cluster.RoleNode))
	if to == cluster.None {
		s.wantReplaced(before, cluster.RoleControlPlane)
		want += len(s.living(cluster.RoleControlPlane))
	}
	if got := s.booter.Joined() - joined; got != want {
		s.Errorf("%d nodes joined, want %d", got, want)
	}
}
