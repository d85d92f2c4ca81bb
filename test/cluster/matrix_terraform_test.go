//go:build kops && full && matrix

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/testing/tofu"
	"github.com/muster-dev/muster/test/matrix"
)

// These are the parts of a row with Terraform in which the operator does what docs/guides/terraform.md says.

const terraformDir = "out/terraform"

// needsPatch is the release of kOps that leaves the load balancer's addresses out of its files.
const needsPatch = "1.36"

func (r row) terraformFlags() []string {
	return []string{"--via", "terraform", "--target-dir", terraformDir, "--terraform", tofu.Path(os.Getenv("MUSTER_BIN"))}
}

// createWithTerraform creates the load balancer first, because kOps writes its DNS name into the files only once it exists.
func (r row) createWithTerraform() {
	environ, err := tofu.Environ(os.Getenv("MUSTER_BIN"), r.TempDir())
	if err != nil {
		r.Fatal(err)
	}
	for _, variable := range append(environ, "TF_CLI_ARGS=-no-color") {
		name, value, _ := strings.Cut(variable, "=")
		r.Setenv(name, value)
	}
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

// volumeTargets returns the flags that select etcd's volumes. They are created before the control plane, because an emulated node
// attaches a volume at once, while OpenTofu still waits for it to become available.
func (r row) volumeTargets() (flags []string) {
	text, err := os.ReadFile(terraformDir + "/kubernetes.tf")
	if err != nil {
		r.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`resource "(aws_ebs_volume)" "(.+)"`).FindAllSubmatch(text, -1) {
		flags = append(flags, fmt.Sprintf("-target=%s.%s", match[1], match[2]))
	}
	return flags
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

func (r row) generate(kops func(...string) string) {
	kops("update", "cluster", "--create-kube-config=false", "--target=terraform", "--out="+terraformDir)
}

// generateAndPatch also adds the load balancer's addresses, if the release needs that.
func (r row) generateAndPatch(kops func(...string) string, release string) {
	r.generate(kops)
	if release == needsPatch {
		r.do(0, "patch", "terraform", terraformDir, "--yes")
	}
}

// tofu runs a command of OpenTofu, which has to succeed.
func (r row) tofu(args ...string) string {
	r.Helper()
	out, err := exec.CommandContext(r.Context(), tofu.Path(os.Getenv("MUSTER_BIN")), append([]string{"-chdir=" + terraformDir}, args...)...).CombinedOutput()
	if err != nil {
		r.Fatalf("tofu %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
