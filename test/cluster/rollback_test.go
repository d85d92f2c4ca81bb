//go:build kops && full

package cluster

import (
	"strings"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A migration by the real kOps 1.36 is interrupted and rolled back with the real 1.35, and no worker notices.
func TestMigrationAndRollback(t *testing.T) {
	fixture.UseRealKops(t)
	before := fixture.Env(t, "KOPS_BEFORE")
	for name, place := range map[string]string{
		"from the canary":                 `done: replace i-`,
		"from the last worker":            `step +\d+/\d+ +update the control plane's launch templates`,
		"from the control plane's update": `step +\d+/\d+ +update the control plane's launch templates(?s:.*)Cluster changes have been applied`,
	} {
		t.Run(name, func(t *testing.T) {
			s := newMigration(t, "gossip-1.35")
			s.do(0, "plan", "cluster", "--to", "none", "-o", "plan.yaml")
			c := s.runUntil(place)
			if err := c.cmd.Process.Signal(syscall.SIGINT); err != nil {
				t.Fatal(err)
			}
			if code := c.wait(); code != 130 && code != 3 { // or it was at a hold by then
				t.Fatalf("muster exits %d when it is interrupted", code)
			}
			for range 5 {
				c := s.muster(nil, s.acting("rollback", "--kops-before", before)...)
				switch code := c.wait(); {
				case code == 0:
					s.gossipsAgain()
					if sent, failed, what := s.site.probed(); failed > 0 {
						t.Errorf("%d of %d probes of workers failed: %s", failed, sent, strings.Join(what, "; "))
					}
					if mode := s.observe().Spec.DNSMode(kops.Release135); mode != cluster.Gossip {
						t.Errorf("the spec asks for %s", mode)
					}
					return
				case c.starved():
				default:
					t.Fatalf("muster reconcile rollback exits %d", code)
				}
			}
			t.Fatal("this machine is too slow")
		})
	}
}
