//go:build aws_migrations

package kopsexec_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

func TestAWSFromGossipToNone(t *testing.T) {
	s := fromSample(t, "gossip-1.35")
	f := s.plan(cluster.None)
	ids := plan.IDs(f.Steps)
	t.Logf("plan: %s", plan.JoinIDs(ids))
	result, progress := s.run(f, s.executor(f, nil))
	t.Logf("%s", progress)
	if result.Ended != runstate.EndedDone {
		t.Fatalf("got %+v, want done", result)
	}
	s.checkEnd(f, progress)
	workers := 0
	for _, n := range progress.replaced {
		workers += n
	}
	if workers != 6 || progress.canaries != 1 {
		t.Errorf("%d nodes replaced and %d canaries, want 6 and 1", workers, progress.canaries)
	}
	if !slices.Contains(ids, plan.StepKeepDNSController) {
		t.Error("dns-controller was not kept")
	}
}

func TestAWSFromGossipToHybridToNone(t *testing.T) {
	s := fromSample(t, "gossip-1.35")
	for _, to := range []cluster.DNSMode{cluster.Hybrid, cluster.None} {
		f := s.plan(to)
		result, progress := s.run(f, s.executor(f, nil))
		if result.Ended != runstate.EndedDone {
			t.Fatalf("to %s: got %+v, want done\n%s", to, result, progress)
		}
		seen := s.see()
		for _, g := range seen.Cloud.Groups {
			if g.Role == cluster.RoleNode && bootconfig.Path(g.Template.Boot) != cloud.BootAddresses {
				t.Errorf("to %s: %s boots by %s", to, g.Name, bootconfig.Path(g.Template.Boot))
			}
		}
		if to == cluster.None {
			s.checkEnd(f, progress)
		}
	}
}

// The old kOps restores the launch templates, the IAM role and the add-on, and every replaced node is replaced again.
func TestAWSFromNoneBackToGossip(t *testing.T) {
	s := fromSample(t, "gossip-1.35")
	f := s.plan(cluster.None)
	s.release(f)
	replaced := slices.IndexFunc(f.Steps, func(p plan.Planned) bool { return p.ID == "roll-control-plane" }) + 1
	forth := &trace{t: t}
	result, err := reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: forth, Executor: s.executor(f, nil), Gates: s.until(f, replaced)})
	if err != nil || !strings.Contains(result.Why, "the test stops here") {
		t.Fatalf("forward: %+v, %v\n%s", result, err, forth)
	}
	back := &trace{t: t}
	result, err = reconcile.Run(t.Context(), reconcile.Config{Plan: f, Store: s.store, Owner: "test", Progress: back, Executor: s.executor(f, nil), Direction: journal.Back})
	if err != nil || result.Ended != runstate.EndedRolledBack {
		t.Fatalf("back: %+v, %v\n%s", result, err, back)
	}
	seen := s.see()
	for _, g := range seen.Cloud.Groups {
		if path := bootconfig.Path(g.Template.Boot); path != cloud.BootGossip {
			t.Errorf("%s boots by %s", g.Name, path)
		}
		for _, i := range g.Instances {
			if n := s.kube.Node(i.ID); i.Generation != cloud.GenerationNew || n == nil || n.Spec.Unschedulable {
				t.Errorf("%s of %s is of generation %s, a node: %v", i.ID, g.Name, i.Generation, n != nil)
			}
		}
	}
	problem, _, err := seen.Problem(plan.Options{To: cluster.Gossip})
	if err != nil {
		t.Fatal(err)
	}
	if left, err := plan.Find(t.Context(), problem); err != nil || left.Refused != nil || len(left.Steps) > 0 {
		t.Errorf("a plan to gossip still has steps: %+v, %v", left.Steps, err)
	}
}

func TestAWSAMigrationThatIsKilledAgainAndAgainEndsLikeOneThatIsNot(t *testing.T) {
	s := fromSample(t, "gossip-1.35")
	f := s.plan(cluster.None)
	s.release(f)
	began := time.Now()
	deaths := s.again(f, 5)
	t.Logf("killed %d times in %v", deaths, time.Since(began).Round(time.Second))
	s.checkEnd(f, &trace{t: t})
	if got := len(s.kube.Nodes()); got != 6 {
		t.Errorf("%d nodes at the end", got)
	}
}
