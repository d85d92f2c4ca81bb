package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestARollbackFromFloatingIPsLeavesOnlyTheReservations(t *testing.T) {
	var f plan.File
	f.Problem = plan.Problem{Cloud: cluster.AWS, From: cluster.Gossip, Via: plan.Kops, Endpoints: plan.Addresses}
	f.Steps = []plan.Planned{{Number: 1, ID: plan.StepHoldAddresses}, {Number: 2, ID: plan.StepServe}}
	var out strings.Builder
	err := new(reconcileOptions).reportEnd(console.Streams{Out: &out}, reconcile.Result{Ended: runstate.EndedRolledBack}, reconcile.Config{Plan: f})
	if err != nil || strings.Count(out.String(), "Not removed") != 1 || !strings.Contains(out.String(), "the reservations") {
		t.Errorf("%v\n%s", err, &out)
	}
}

func TestTheEndOfARunListsWhatRemains(t *testing.T) {
	var f plan.File
	f.Problem, f.Steps = plan.Problem{To: cluster.Hybrid, Via: plan.Terraform}, make([]plan.Planned, 1)
	f.Steps[0].Number, f.Steps[0].ID = 1, plan.StepExpose
	for _, c := range []struct {
		result reconcile.Result
		to     int
		text   string
		want   bool
	}{
		{reconcile.Result{Ended: runstate.EndedDone}, 0, "The control plane was not replaced", true},
		{reconcile.Result{Ended: runstate.EndedRolledBack}, 0, "listener and target group for port 3988, and the NLB's rule for workers (step 1)", true},
		{reconcile.Result{Ended: runstate.EndedRolledBack}, 1, "3988", false},
	} {
		var out strings.Builder
		err := new(reconcileOptions).reportEnd(console.Streams{Out: &out}, c.result, reconcile.Config{Plan: f, To: c.to})
		if err != nil || strings.Contains(out.String(), c.text) != c.want {
			t.Errorf("%s, to step %d: %v; want it to say %q: %v\n%s", c.result.Ended, c.to, err, c.text, c.want, &out)
		}
	}
}
