//go:build linux && kops

package clouds

import (
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/test/matrix"
	"github.com/muster-dev/muster/test/suite/migrated"
)

// What a run prints at the moments at which tests kill it.
const (
	atWorkerDeletion      = `terminating \S+: it was drained`
	atUpdate              = `update cluster .*--yes`
	atNewControlPlaneNode = `done: replace \S+ of control-plane`
	atApproval            = `waits for approval`
)

// This is the one row of the matrix that CI has time for.
func TestHetznerIsRolledBackAndMigrated(t *testing.T) { runRow(t, matrix.Find("hetzner-single")) }

// runRow creates the cluster of a row, rolls a migration back, and migrates the cluster to the end.
func runRow(t *testing.T, r matrix.Row) {
	n := r.ControlPlaneNodes
	c := createCluster(t, r.Cloud, n, r.Flags...)
	switch r.Cloud {
	case cluster.Azure:
		c.migrateOnAzure(r)
	case cluster.Hetzner: // kOps 1.35 marks each server that a rollback creates as outdated, and cannot launch a control-plane node.
		c.rollBackAndMigrate(atApproval, 2*workers, workers+n)
	case cluster.OpenStack: // Workers are replaced twice, and the rollback comes between the two.
		c.rollBackAndMigrate(atApproval, 2*workers, 2*workers+n)
	case cluster.Scaleway: // kOps never takes back its mark of an outdated server.
		c.rollBackAndMigrate(atNewControlPlaneNode, 2*workers+1+n, workers+n)
	default:
		c.rollBackAndMigrate(atNewControlPlaneNode, 2*(workers+1), workers+n)
	}
	migrated.Print(r.WantPlan(t, c.account.Store, clusterName))
}

// rollBackAndMigrate migrates up to a moment, rolls back, and migrates to the end. Each of the three runs is killed once on its way. The
// numbers are of the machines replaced by the first two runs together, and by the last.
func (c *testCluster) rollBackAndMigrate(turnAt string, thereAndBack, toTheEnd int) {
	c.interrupt(c.migrate(), atUpdate, turnAt)
	c.interrupt(c.rollback(), atWorkerDeletion)
	c.complete(c.rollback())
	c.wantReplaced(thereAndBack)
	c.wantSettled(c.oldKops)

	newRun := regexp.MustCompile(`--run \w+`).FindString(c.muster(blocked, c.migrate()...))
	c.interrupt(c.migrate(strings.Fields(newRun)...), atWorkerDeletion)
	c.wantText(c.complete(c.migrate()), "uses DNS mode None", "Ready for kOps 1.37")
	c.wantReplaced(thereAndBack + toTheEnd)
	c.wantSettled(kops136)
	// On the others, kOps leaves a role binding, or creates no firewall.
	if c.cloud == cluster.DigitalOcean || c.cloud == cluster.Hetzner || c.cloud == cluster.OpenStack {
		c.muster(done, "audit", "cluster")
	}
}

// migrateOnAzure rolls back only if the workers are in hybrid mode first, because they cannot return to gossip there.
func (c *testCluster) migrateOnAzure(r matrix.Row) {
	n := r.ControlPlaneNodes
	c.upgradeAsPrinted()
	if r.HybridFirst {
		c.muster(done, "plan", "cluster", "--to=hybrid", shortSoak, "-o", "plan.yaml")
		c.complete(append([]string{"reconcile"}, c.act("cluster", []string{"--plan=plan.yaml"})...))
		c.rollBackAndMigrate(atNewControlPlaneNode, n+workers+2*(workers+1), workers+n)
		return
	}
	c.wantText(c.muster(waits, c.migrate()...), "step 1 waits for approval", "no rollback afterwards")
	c.wantText(c.complete(c.migrate()), "Ready for kOps 1.37")
	c.wantReplaced(2 * (workers + n))
	c.wantSettled(kops136)
}

// upgradeAsPrinted runs the commands of the blocker that asks for a control plane of kOps 1.36.
func (c *testCluster) upgradeAsPrinted() {
	commands := regexp.MustCompile(kops136+` ((?:rolling-)?update cluster .*?--yes)`).FindAllStringSubmatch(c.muster(blocked, c.dryRun()...), -1)
	if len(commands) != 2 {
		c.Fatalf("the blocker has the commands %q", commands)
	}
	c.kops(kops136, strings.Fields(commands[0][1])...)
	c.kops(kops136, append(strings.Fields(commands[1][1]), "--control-plane-interval=1s", "--validate-count=1", "--post-drain-delay=0s")...)
	c.oldKops = kops136
}
