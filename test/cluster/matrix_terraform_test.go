//go:build kops && full && matrix

package cluster

import (
	"os"
	"strings"

	"github.com/muster-dev/muster/internal/testing/tofu"
	"github.com/muster-dev/muster/test/matrix"
)

// These are the parts of a row with Terraform in which the operator does what docs/guides/terraform.md says.

// needsPatch is the release of kOps that leaves the load balancer's addresses out of its files.
const needsPatch = "1.36"

func (r row) terraformFlags() []string {
	return []string{"--via", "terraform", "--target-dir", terraformDir, "--terraform", tofu.Path(os.Getenv("MUSTER_BIN"))}
}

// createWithTerraform creates the load balancer first, because kOps writes its DNS name into the files only once it exists.
func (r row) createWithTerraform() {
	r.environTofu()
	name := strings.ReplaceAll(r.name, ".", "-")
	balancer := "-target=aws_lb.api-" + name
	if r.spec.Balancer == matrix.Classic {
		balancer = "-target=aws_elb.api-" + name
	}
	r.generate(r.kopsBefore)
	r.tofu("init")
	r.tofu(append([]string{"apply", "-auto-approve", balancer}, r.volumeTargets()...)...)
	if r.spec.FirstKops == needsPatch { // muster patch terraform finds the load balancer through the control plane's target group.
		r.tofu("apply", "-auto-approve", "-target=aws_lb_listener.api-"+name+"-443", "-target=aws_autoscaling_group.control-plane-us-east-1a-masters-"+name)
	}
	r.generateAndPatch(r.kopsBefore, r.spec.FirstKops)
	r.tofu("apply", "-auto-approve")
}

// completeTerraformRollback removes what a rollback leaves, in two parts.
func (r row) completeTerraformRollback() {
	r.generateAndPatch(r.kopsBefore, r.spec.FirstKops)
	targets := r.do(0, "terraform", "targets", "--target-dir", terraformDir, "--step", "restore-control-plane")
	applied := r.tofu(append([]string{"apply", "-auto-approve"}, strings.Fields(targets)...)...) + r.tofu("apply", "-auto-approve")
	if strings.Contains(applied, "# aws_launch_template.") { // as in the heading of a change
		r.Errorf("OpenTofu has changed a launch template that the rollback had restored:\n%s", applied)
	}
	r.wantOutput(r.kopsBefore("rolling-update", "cluster", "--cloudonly"), "No rolling-update required")
}

// wantMigratedWithTerraform checks that the operator's pipeline has nothing left to do.
func (r row) wantMigratedWithTerraform() {
	r.do(0, "audit", "cluster", "--ready-for", "1.37")
	r.generateAndPatch(r.kops, r.spec.LastKops)
	r.tofu("plan", "-detailed-exitcode")
	r.wantOutput(r.kops("rolling-update", "cluster", "--cloudonly"), "No rolling-update required")
}

// generateAndPatch also adds the load balancer's addresses, if the release needs that.
func (r row) generateAndPatch(kops func(...string) string, release string) {
	r.generate(kops)
	if release == needsPatch {
		r.do(0, "patch", "terraform", terraformDir, "--yes")
	}
}
