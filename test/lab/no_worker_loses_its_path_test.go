//go:build binaries

package lab

import (
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

func TestLabNoWorkerLosesItsPath(t *testing.T) {
	r, code := rehearse(t, "-f", "../../examples/atlas.k8s.local.yaml", "--to", "none", "--via", "lab")
	if code != 0 || r.Verdict != journal.Pass {
		t.Fatalf("exit %d, verdict %s\n%s", code, r.Verdict, details(r))
	}
	if r.Workers != 6 || r.Gossip != 0 || r.Lost != 0 {
		t.Errorf("workers %d, gossiping %d, lost %d; want 6, 0, 0", r.Workers, r.Gossip, r.Lost)
	}
	balanced, failed := 0, 0
	for _, w := range r.Rehearsals[0].PerNode {
		if !w.GossipBefore.Any() || w.GossipAfter.Any() {
			t.Errorf("%s gossips before: %v, after: %v; want true, false", w.Name, w.GossipBefore.Any(), w.GossipAfter.Any())
		}
		for _, f := range w.Paths {
			if f.Path == probe.LocalBalancer {
				balanced += f.Sent
				failed += f.Failed
			}
		}
	}
	if failed != 0 {
		t.Errorf("%d probes through local balancers failed; want 0", failed)
	}
	if balanced < 100 {
		t.Errorf("%d probes through local balancers; a rehearsal that measures nothing proves nothing", balanced)
	}
}
