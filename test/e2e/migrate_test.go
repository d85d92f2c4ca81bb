//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/test/e2e/mirror"
	"github.com/muster-dev/muster/test/e2e/vpc"
	"github.com/muster-dev/muster/test/suite/migrated"
)

func migrateToNone(c *cluster) {
	c.wantUndisturbed(c.measure("none", func() { c.migrate("none") }), c.controlPlaneNodes, len(c.workerImages))
	c.wantMigrated()
	runAgentImage(c)
}

func migrateThroughHybrid(c *cluster) {
	c.wantUndisturbed(c.measure("hybrid", func() { c.migrate("hybrid") }), 0, len(c.workerImages))
	c.awaitHealthy(kops136)
	c.wantProtokubeOn(controlPlane)
	migrateToNone(c)
}

// plan writes plan.yaml, and returns the IDs of its steps.
func (c *cluster) plan(to string) (steps []string) {
	c.run(muster, append([]string{"plan", "cluster", "--to", to, "-o", "plan.yaml"}, c.planFlags()...)...)
	data, err := os.ReadFile(scratch("plan.yaml"))
	c.must(err)
	for _, step := range c.documents(data)[0]["steps"].([]any) {
		steps = append(steps, step.(object)["id"].(string))
		if d, ok := step.(object)["downtime"].(object); ok && d["cause"] == "no-deregistration" {
			c.announced = time.Duration(d["minutes"].(int)) * time.Minute
		}
	}
	if c.aws != nil && slices.Contains(steps, "preserve-hosts") && !slices.Contains(c.workerImages, managedHosts) {
		c.Error("the plan adds a boothook, though the nodes' logs show that cloud-init leaves /etc/hosts alone")
	}
	return steps
}

// migrate plans a migration and carries it out with one command, which has to succeed.
func (c *cluster) migrate(to string) { c.migrateReacting(to, func(string) {}) }

// migrateReacting is migrate, and passes each line of the run's output to react.
func (c *cluster) migrateReacting(to string, react func(line string)) {
	c.plan(to)
	c.follow(c.reconcile("cluster", "--plan", "plan.yaml", "--wait"), func(line string) {
		c.approveAll(line)
		react(line)
	})
	if logs := os.Getenv("E2E_LOGS"); logs != "" {
		c.run(muster, "report", "cluster", "-o", filepath.Join(logs, c.scenario+"-"+to+".html"))
	}
}

// reconcile returns a subcommand of muster reconcile that changes the cluster.
func (c *cluster) reconcile(args ...string) *exec.Cmd {
	return c.changingCommand(append([]string{"reconcile"}, args...)...)
}

// changingCommand returns a command of Muster's that runs a plan, with the flags that this cluster needs.
func (c *cluster) changingCommand(args ...string) *exec.Cmd {
	if c.usesTerraform {
		args = append(args, "--terraform", openTofu, "--target-dir", terraformDir)
	}
	if c.floatingIPs {
		args = append(args, c.agentFlags()...)
	}
	return c.command(muster, slices.Concat(args, []string{"--yes", "--kops", c.newKops()}, checkFlags())...)
}

// checkFlags make a run measure from the workers, and stop after any action that leaves an instance group unable to launch a node.
func checkFlags() []string {
	return []string{"--probe-image", mirror.Host + "/muster:1.0", "--gate-exec", fmt.Sprintf("audit=/proc/%d/exe %s", os.Getpid(), auditCheck)}
}

func (c *cluster) approveAll(line string) {
	if strings.Contains(line, "muster approve") {
		c.run(muster, "approve")
	}
}

// auditCheck is the argument with which the test binary calls [checkAudit] instead of running tests.
const auditCheck = "check-audit"

// checkAudit returns an error if the audit finds an instance group whose new nodes would not join.
func checkAudit() error {
	out, err := exec.Command(muster, "audit", "cluster", clusterName, "--output=json", "--fail-on=none", "--no-probes").Output()
	if err != nil {
		return err
	}
	var audit struct {
		Groups []struct{ Name, Joinable, BrokenLink string }
	}
	if err := json.Unmarshal(out, &audit); err != nil {
		return err
	}
	if len(audit.Groups) == 0 {
		return fmt.Errorf("the audit has no instance groups: %s", out)
	}
	for _, g := range audit.Groups {
		if g.Joinable == "does-not-join" {
			return fmt.Errorf("a new node of %s would not join: %s", g.Name, g.BrokenLink)
		}
	}
	return nil
}

// wantMigrated checks that the cluster works without gossip, and is as the kOps that migrated it would have made it.
func (c *cluster) wantMigrated() { c.wantMigratedBy(c.newKops()) }

func (c *cluster) wantMigratedBy(kops string) {
	c.reportMigration() // first, so that a failure below is recorded with its cluster
	c.wantWithoutGossip(kops)
}

// wantWithoutGossip checks the same of a cluster that need not have a run of Muster's.
func (c *cluster) wantWithoutGossip(kops string) {
	c.awaitHealthy(kops)
	c.wantProtokubeOn()
	c.wantReadyFor137()
	c.wantConverged(kops)
}

// wantReadyFor137 checks that nothing keeps the cluster from kOps 1.37, except a Kubernetes that this release no longer runs.
func (c *cluster) wantReadyFor137() {
	if !c.kubernetes131 {
		c.run(muster, "audit", "cluster", "--ready-for", "1.37")
		return
	}

	out, _ := c.command(muster, "audit", "cluster", "--ready-for", "1.37", "--output=json").Output() // it exits with 1 for a blocker
	var answer struct {
		Blockers []string `json:"inTheWay"`
		Unknown  []string `json:"unknown"`
	}
	c.must(json.Unmarshal(out, &answer))
	onlyKubernetes := len(answer.Blockers) == 1 && strings.Contains(answer.Blockers[0], "1.32") && len(answer.Unknown) == 0
	if !onlyKubernetes {
		c.Errorf("muster audit cluster --ready-for 1.37: want only the blocker that asks for Kubernetes 1.32:\n%s", out)
	}
}

// reportMigration tells command suite which cluster the latest run has migrated.
func (c *cluster) reportMigration() {
	var stateStore store.Store
	var err error
	if c.account != nil {
		stateStore = c.account.Store
	} else {
		stateStore, err = open.Store(c.Context(), "s3://"+stateBucket, open.Config{Getenv: os.Getenv})
		c.must(err)
	}
	cluster, err := migrated.Read(c.Context(), stateStore, c.name, c.replacesByHand)
	c.must(err)
	if c.fakeCNI && !c.kubenet {
		cluster.Networking = ""
	}

	migrated.Print(cluster)
}

// wantProtokubeOn checks that exactly the nodes of some roles take part in the gossip mesh.
func (c *cluster) wantProtokubeOn(roles ...vpc.Role) {
	for _, i := range c.running("") {
		sockets, err := i.Run(c.Context(), "ss", "--listening", "--tcp", "--numeric")
		c.must(err)
		want := slices.Contains(roles, i.Role)
		if got := strings.Contains(sockets, ":3999 "); got != want {
			c.Errorf("%s of %s: gossips is %t, want %t", i.ID, i.Group, got, want)
		}
	}
}
