package plancmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestTheNextCommandKeepsWhatWasGiven(t *testing.T) {
	t.Setenv("KOPS_STATE_STORE", "s3://other")
	cmd := newPlanCluster(console.Streams{})
	if err := cmd.ParseFlags(strings.Fields("--context prod --kubeconfig a&b --via terraform --create-balancer --no-bridge=false --max-away 3")); err != nil {
		t.Fatal(err)
	}
	next := newNextCommands(cmd, statestore.Flags{Name: "a.k8s.local", State: "s3://state"})
	const args = "a.k8s.local --state s3://state --kubeconfig 'a&b' --context prod"
	for _, tt := range []struct{ got, want string }{
		{next.afterText(plan.Problem{To: cluster.None}), "muster migrate " + args + " --via terraform --max-away 3 --create-balancer"},
		{next.afterText(plan.Problem{To: cluster.Hybrid}), "add -o plan.yaml to save the plan, or --explain STEP for details"},
		{next.afterFile(plan.Problem{To: cluster.None}, "my plan.yaml"), "muster reconcile cluster " + args + " --plan 'my plan.yaml'"},
		{next.afterFile(plan.Problem{To: cluster.Gossip}, "plan.yaml"), "muster reconcile cluster " + args + " --plan plan.yaml"},
	} {
		if tt.got != tt.want {
			t.Errorf("got %q, want %q", tt.got, tt.want)
		}
	}
}
