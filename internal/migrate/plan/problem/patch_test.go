package problem

import (
	"testing"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestAPlanFollowsThePatchThatMigrates(t *testing.T) {
	c := lyraSpec(t)
	c.Networking = "calico"

	ids := map[string]bool{}
	for version, restartsCalico := range map[string]bool{"1.36.2": false, "1.36.3": true, "1.36.99": true} {
		p := FromSpec(c, kops.Release135, plan.Options{PreviousKops: "1.35.1", KopsVersion: version})
		if p.MigratingKops() != version || (p.CNIRestarts > 0) != restartsCalico {
			t.Errorf("with kOps %s, the plan is for %s, and has %d restarts of Calico", version, p.MigratingKops(), p.CNIRestarts)
		}
		ids[plan.NewFile(plan.Plan{Problem: p}, nil).ID] = true
	}

	if len(ids) != 3 {
		t.Errorf("3 patches have %d IDs, so --run would confirm the plan of another", len(ids))
	}
}
