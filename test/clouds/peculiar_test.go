//go:build linux && kops && full

package clouds

import (
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// Each update by kOps marks all such servers as outdated.
func TestHetznerServersFromASnapshotAreReplacedOnce(t *testing.T) {
	c := createCluster(t, cluster.Hetzner, 1, "--node-image=123456")
	c.complete(c.migrate())
	c.wantReplaced(workers + 1)
}

// By their age, all servers are older than the restored configuration.
func TestARollbackKeepsTheServersThatWereNotMigrated(t *testing.T) {
	c := createCluster(t, cluster.Hetzner, 1)
	c.interrupt(c.migrate(), `1 of 2 nodes are up to date`)
	c.complete(c.rollback())
	c.wantReplaced(2)
}

func TestTheFixForOpenStackWithoutALoadBalancerWorks(t *testing.T) {
	c := createCluster(t, cluster.OpenStack, 3, "--topology=public")
	update := []string{"update", "cluster", "--yes", "--create-kube-config=false"}
	manifest, err := c.command(kops135, "get", "cluster", "-oyaml").Output()
	c.must(err)
	manifest = regexp.MustCompile(`    loadBalancer:\n      type: Public`).ReplaceAll(manifest, []byte("    dns: {}"))
	c.kops(kops135, "replace", "-f", c.writeFile("cluster.yaml", manifest))
	c.kops(kops135, update...)
	fix := regexp.MustCompile(`kops\S* edit cluster --name \S+((?: --(?:un)?set=\S+)+)`).FindStringSubmatch(c.muster(blocked, c.dryRun()...))
	if fix == nil {
		t.Fatal("the blocker has no command")
	}
	c.kops(kops135, append([]string{"edit", "cluster"}, strings.Fields(fix[1])...)...)
	c.kops(kops135, update...)
	c.wantText(c.muster(done, c.dryRun()...), "for kubectl and CI, while the control-plane node that their kubeconfig names is replaced")
}

// There, kOps compares only the generations of the specs.
func TestKopsListsAnOpenStackControlPlaneThatStillGossips(t *testing.T) {
	c := createCluster(t, cluster.OpenStack, 1)
	c.interrupt(c.migrate(), `waits for approval: replace the only control-plane node`)
	c.wantText(oneLine(c.kops(kops136, "rolling-update", "cluster")), "control-plane-nova NeedsUpdate", "nodes-nova Ready")
}

// The runs of releases before 02d3878 have no shown.json.
func TestARunOnOpenStackIsRolledBackWithoutARecordOfItsPreviews(t *testing.T) {
	c := createCluster(t, cluster.OpenStack, 1)
	c.interrupt(c.migrate(), atApproval)
	records := c.objectsWith(`"checksums"`)
	if len(records) != 1 {
		t.Fatalf("the records are %q, want only shown.json", records)
	}
	c.must(c.account.Store.Delete(c.Context(), records[0], store.Any))
	c.complete(c.rollback())
	c.wantSettled(kops135)
}

func TestDigitalOceansDowntimeIncludesItsHealthChecks(t *testing.T) {
	c := createCluster(t, cluster.DigitalOcean, 1)
	c.wantText(c.muster(done, c.dryRun()...), "API downtime: about 11 min")
}

// kOps 1.35.0 leaves a cluster like this.
func TestTheFixForGCEWithoutKopsControllersPortWorks(t *testing.T) {
	c := createCluster(t, cluster.GCE, 1)
	c.account.RemoveForwardingRules("kops-controller")
	c.wantText(c.muster(blocked, "plan", "cluster", "--to=none"), "at least 1.34.3 or 1.35.1: kops update cluster")
	c.kops(kops135, "update", "cluster", "--yes")
	c.muster(done, c.dryRun()...)
}
