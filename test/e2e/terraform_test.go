//go:build linux

package e2e

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/testing/tofu"
)

var (
	withTerraform = clusterSpec{controlPlaneNodes: 1, workerImages: twoWorkers, usesTerraform: true}
	openTofu      = tofu.Path(bin())
)

// terraformDir is where kOps writes its Terraform, relative to the operator's working directory.
const terraformDir = "out/terraform"

// afterRollback is what OpenTofu still wants to do, as ACTION ADDRESS and sorted: a rollback leaves what step expose has applied.
var afterRollback = []string{
	"delete aws_lb_listener.api-atlas-k8s-local-3988",
	"delete aws_lb_target_group.kops-controller-atlas-k8s-4cd3ad",
	"delete aws_security_group_rule.kops-controller-elb-to-cp",
	"delete aws_security_group_rule.node-to-elb",
	"update aws_autoscaling_group.control-plane-us-east-1a-masters-atlas-k8s-local", // detaches that target group
	"update aws_lb.api-atlas-k8s-local",                                             // turns cross-zone load balancing off
}

func migrateDrivingTerraform(c *cluster) {
	marked := 0
	m := c.measure("none", func() {
		c.migrateReacting("none", func(line string) {
			if strings.HasPrefix(line, "waiting for you") && strings.Contains(line, " rolling-update cluster ") {
				marked += c.replaceMarkedNodes()
			}
		})
	})
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages)+marked)
	c.wantMigratedWithTerraform()
}

// replaceMarkedNodes has kOps replace the nodes that Cilium's add-on has marked, and returns their number. Terraform applies the add-ons
// after the workers were replaced (docs/guides/terraform.md).
func (c *cluster) replaceMarkedNodes() int {
	before := len(c.network.Instances())
	c.run(c.newKops(), "rolling-update", "cluster", "--yes")
	marked := len(c.network.Instances()) - before
	c.figure("replaced-by-kops", "%d", marked)
	return marked
}

func migrateDrivingTerraformThroughHybrid(c *cluster) {
	c.wantUndisturbed(c.measure("hybrid", func() { c.migrate("hybrid") }), 0, len(c.workerImages))
	c.wantTerraformPlan("after the migration to hybrid", nil)
	c.wantProtokubeOn(controlPlane)
	migrateDrivingTerraform(c)
}

func migrateByPrintedCommands(c *cluster) {
	c.installOperatorTools()
	c.replacesByHand = true
	m := c.measure("none", func() {
		c.plan("none")
		c.followPrintedCommands(append([]string{"reconcile", "cluster", "--plan", "plan.yaml", "--target-dir", terraformDir, "--yes", "--interval", "5s"}, checkFlags()...))
	})
	c.wantUndisturbed(m, c.controlPlaneNodes, 2*len(c.workerImages)) // again after Cilium's add-on has marked them
	c.wantAddonsOf(kops136)
	c.wantMigratedWithTerraform()
}

// rollBackDrivingTerraform rolls back after the canary, and then applies what is left as docs/guides/terraform.md says.
func rollBackDrivingTerraform(c *cluster) {
	c.launchCanaryAndRollBack()
	c.wantTerraformPlan("after the rollback", afterRollback)
	c.wantRolledBack()
	c.awaitSteady()

	c.generateTerraform(kops135)
	c.wantTerraformPlan("after kOps 1.35 has generated its files again", afterRollback)
	c.wantUndisturbed(c.measure("apply", func() {
		apply := []string{"-chdir=" + terraformDir, "apply", "-auto-approve"}
		targets := c.output(muster, "terraform", "targets", "--target-dir", terraformDir, "--step", "restore-control-plane")
		c.output(openTofu, slices.Concat(apply, strings.Fields(targets))...)
		c.output(openTofu, apply...)
		c.awaitHealthy(kops135)
	}), 0, 0)
	c.wantTerraformPlan("after a plain apply", nil)
	c.wantNeedUpdate(kops135, 0)
}

// createWithTerraform creates a cluster in which generating again changes nothing, as docs/guides/terraform.md requires. For that the load
// balancer comes first: kOps puts its DNS name into the control plane's configuration only once it exists
// (v1.35.1:upup/pkg/fi/cloudup/awstasks/network_load_balancer.go:368).
func (c *cluster) createWithTerraform() {
	variables, err := tofu.Environ(bin(), scratch("opentofu"))
	c.must(err)
	for _, variable := range append(variables, "TF_CLI_ARGS=-no-color") {
		name, value, _ := strings.Cut(variable, "=")
		c.Setenv(name, value)
	}
	c.generateTerraform(kops135)
	c.output(openTofu, "-chdir="+terraformDir, "init")
	c.output(openTofu, "-chdir="+terraformDir, "apply", "-auto-approve", "-target=aws_lb.api-atlas-k8s-local")
	c.generateTerraform(kops135)
	c.logf("OpenTofu creates %d more resources", len(c.planTerraform()))
	c.output(openTofu, "-chdir="+terraformDir, "apply", savedPlan)
	c.run(kops135, "export", "kubeconfig", "--admin=24h")
	c.generateTerraform(kops135)
	c.wantTerraformPlan("after the cluster was created", nil)
}

func (c *cluster) generateTerraform(kops string) {
	c.output(kops, "update", "cluster", "--target=terraform", "--out="+terraformDir, "--create-kube-config=false")
}

// wantMigratedWithTerraform checks that the migration has left nothing for the next apply to do, and then as [cluster.wantMigrated].
func (c *cluster) wantMigratedWithTerraform() {
	c.wantTerraformPlan("after the migration", nil)
	c.generateTerraform(c.newKops())
	c.output(muster, "patch", "terraform", terraformDir, "--yes")
	c.wantTerraformPlan("after kOps has generated its files again", nil)
	c.wantMigrated()
}

// savedPlan is the file, in terraformDir, of the latest [cluster.planTerraform].
const savedPlan = "e2e.tfplan"

// planTerraform returns the changes of a plan without -target, as ACTION ADDRESS and sorted. It does not use Muster's reader.
func (c *cluster) planTerraform() (changes []string) {
	c.output(openTofu, "-chdir="+terraformDir, "plan", "-out="+savedPlan)
	var plan struct {
		ResourceChanges []struct {
			Address string
			Change  struct{ Actions []string }
		} `json:"resource_changes"`
	}
	c.must(json.Unmarshal([]byte(c.output(openTofu, "-chdir="+terraformDir, "show", "-json", savedPlan)), &plan))
	if len(plan.ResourceChanges) == 0 {
		c.Fatal("OpenTofu's plan has no resources, not even unchanged ones")
	}
	for _, r := range plan.ResourceChanges {
		if action := strings.Join(r.Change.Actions, "+"); action != "no-op" {
			changes = append(changes, action+" "+r.Address)
		}
	}
	slices.Sort(changes)
	return changes
}

func (c *cluster) wantTerraformPlan(when string, want []string) {
	c.Helper()
	got := c.planTerraform()
	c.logf("tofu plan %s: %q", when, got)
	if diff := cmp.Diff(want, got); diff != "" {
		c.Errorf("tofu plan %s (-want +got):\n%s", when, diff)
		c.run(openTofu, "-chdir="+terraformDir, "show", savedPlan)
	}
}
