//go:build kops && full

package cluster

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A migration that is aborted with its temporary IAM policy in place, and another that is rolled back after its first node: both end in the
// initial state.
func TestClusterReconcileAbortsAndRollsBack(t *testing.T) {
	s := newScene(t, "gossip-1.35")
	if os.Getenv("KOPS") != "" {
		fixture.Missing(t, "a real kops cannot be told to fail; unset KOPS")
	}
	s.do(0, "plan", "cluster", "--to", "hybrid", "-o", "plan.yaml")
	// A custom gate, checked during step 3, pauses the run after it, with the temporary IAM policy in place.
	muster := filepath.Join(os.Getenv("MUSTER_BIN"), "muster")
	gate := s.script("gate", muster+` journal -o json | grep -q '"action": "policy"' && `+muster+" reconcile pause --why 'a look around'; exit 0")
	s.wantExit(3, func() *command { return s.reconcile(nil, "--gate-exec", "tickets="+gate) }, "paused by ", ": a look around; end the pause with: muster reconcile resume")
	s.do(0, "reconcile", "resume")
	s.do(0, "reconcile", "abort")
	s.wantTemporaryPolicy(true)
	s.do(0, "reconcile", "abort", "--yes")
	s.wantTemporaryPolicy(false)
	s.do(4, "reconcile", "cluster", "--plan", "plan.yaml", "--yes")

	s.do(0, "plan", "cluster", "--to", "hybrid", "-o", "plan.yaml")
	s.kopsFails()
	s.do(4, "reconcile", "abort", "--yes") // kOps may have narrowed the role that workers need
	s.wantTemporaryPolicy(true)
	c := s.runUntil(`done: replace i-`)
	if err := c.cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := c.wait(); code != 130 {
		t.Fatalf("muster exits %d when it is interrupted; want 130", code)
	}
	s.do(0, "reconcile", "rollback")
	s.wantExit(2, func() *command { // before anything is begun
		return s.muster(nil, s.acting("rollback")...)
	},
		"a rollback needs the kops binary that managed the cluster before the migration; pass it with --kops-before")
	s.rollBack()
	s.gossipsAgain()
	s.do(0, "report", "cluster")
}
