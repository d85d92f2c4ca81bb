//go:build linux

package e2e

import (
	"regexp"
	"slices"
	"strings"

	kopscluster "github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/test/clouds/mock"
	"github.com/muster-dev/muster/test/e2e/servers"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

var (
	// debian is [debian12] by the name that it has outside AWS.
	debian = image{id: mock.DebianImage, name: mock.DebianImage}

	onHetzner = clusterSpec{otherCloud: kopscluster.Hetzner, controlPlaneNodes: 3, workerImages: []image{debian, debian}}
	// onOpenStack has Octavia, for which kOps needs private subnets.
	onOpenStack = clusterSpec{
		otherCloud: kopscluster.OpenStack, controlPlaneNodes: 3, workerImages: []image{debian, debian},
		flags: []string{"--api-loadbalancer-type=public", "--os-octavia", "--topology=private"},
	}
)

// startOtherCloud returns an empty account, and the variables with which an operator uses it.
func (c *cluster) startOtherCloud(images map[string][]string) (vpc.Cloud, []string) {
	c.account = mock.New(c.otherCloud, 0)
	// Today, no control-plane node of kOps 1.35 starts on Hetzner. So a cluster is one from before.
	c.account.Break(mock.Faults{HasDatacenters: true})
	return servers.Cloud{Account: c.account, Network: c.network, Image: images[debian12.id]}, c.account.Environ()
}

// addSSHKey gives kOps a key, without which it creates no cluster outside AWS.
func (c *cluster) addSSHKey() {
	c.run(c.oldKops(), "create", "sshpublickey", "--ssh-public-key="+c.writeFile("id.pub", mock.NewSSHKey()))
}

// rollBackAndMigrate has muster migrate run up to its first approval, which on these clouds is where rollbacks end. It rolls back, and then
// migrates to the end.
func rollBackAndMigrate(c *cluster) {
	workers, pending := len(c.workerImages), c.pendingTasks(kops135)
	c.plan("none") // for the downtime that it announces
	c.wantUndisturbed(c.measure("forward", func() { c.runToApproval("migrate", c.soakFlags()...) }), 0, workers)
	c.wantUndisturbed(c.measure("rollback", func() { c.runToApproval("rollback") }), 0, workers)
	c.wantAsBefore(pending)

	if c.otherCloud == kopscluster.OpenStack { // first in hybrid mode
		workers *= 2
	}

	// --yes alone does not undo a rollback. The run's ID is that of its plan, which includes the soak.
	dryRun := c.output(muster, append([]string{"migrate", "--dry-run", "--kops", kops136, "--kops-before", kops135}, c.soakFlags()...)...)
	newRun := regexp.MustCompile(`--run \w+`).FindString(dryRun)
	c.wantUndisturbed(c.measure("migrate", func() {
		for c.runToApproval("migrate", append(strings.Fields(newRun), c.soakFlags()...)...) {
			c.run(muster, "approve")
		}
	}), c.controlPlaneNodes, workers)
	c.wantMigrated()
}

// runToApproval runs a command of muster, and reports whether the run waits for approval. Otherwise it is done.
func (c *cluster) runToApproval(command string, flags ...string) (waits bool) {
	code := c.exitCode(c.command(muster, slices.Concat([]string{command, "--yes", "--kops", kops136, "--kops-before", kops135}, checkFlags(), flags)...), c.wantNoNodeLeft)
	if code != 0 && code != exitYourTurn {
		c.Fatalf("muster %s: exit code %d", command, code)
	}
	return code == exitYourTurn
}

// wantAsBefore checks that the cluster is kOps 1.35's again. On Hetzner, that kOps takes every server for outdated, also in a new cluster, and
// its protokube no longer starts.
func (c *cluster) wantAsBefore(pending []string) {
	c.awaitHealthy(kops135)
	c.wantAddonsOf(kops135)
	for _, task := range c.pendingTasks(kops135) {
		if !slices.Contains(pending, task) {
			c.Errorf("kOps would update%s, which it did not list before the migration", task)
		}
	}
	if c.otherCloud != kopscluster.Hetzner {
		c.wantProtokubeOn(controlPlane, worker)
		c.wantNeedUpdate(kops135, 0)
	}
}

// pendingTasks returns what kops update cluster would create, modify or delete.
func (c *cluster) pendingTasks(kops string) []string {
	return regexp.MustCompile(`(?m)^  \w+[/ ]\S+`).FindAllString(c.output(kops, "update", "cluster", "--create-kube-config=false"), -1)
}

// replaceWorker has a kOps drain and delete the oldest worker, and waits until all nodes work with its successor. On Hetzner, kOps 1.36 may run
// the only cloud controller manager there, without which no Node is initialized or deleted.
func (c *cluster) replaceWorker(kops string) error {
	running, _ := c.account.Machines()
	old := running[slices.IndexFunc(running, func(m mock.Machine) bool { return m.Node == c.running(worker)[0].ID })]
	_, err := c.launchedBy(func() error {
		c.run(kops, "delete", "instance", old.ID, "--surge=false", "--validate-count=1", "--yes")
		return nil
	})
	if err != nil {
		return err
	}
	return c.awaitWorking(workerRecovery, c.running("")...)
}
