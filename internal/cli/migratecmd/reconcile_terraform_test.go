package migratecmd

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func checkUsageError(t *testing.T, name string, err error, want string) {
	t.Helper()
	if want == "" && err != nil || want != "" && (!errors.As(err, new(console.UsageError)) || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: %v; want %q", name, err, want)
	}
}

func TestTerraformFlagsThatDoNotFitAreRefused(t *testing.T) {
	onAWS := plan.Problem{Via: plan.Terraform, Cloud: cluster.AWS, Endpoints: plan.Balancer}
	viaKops, onGCE, byAddresses := onAWS, onAWS, onAWS
	viaKops.Via, onGCE.Cloud, byAddresses.Endpoints = plan.Kops, cluster.GCE, plan.Addresses
	const driven = "--terraform=tofu --target-dir=out"
	for _, c := range []struct {
		problem    plan.Problem
		args, want string
	}{
		{onAWS, driven + " --allow-change=aws_vpc.a", ""},
		{onAWS, driven + ` --terraform-root=. --terraform-module=module.a.module.kops["prod"]`, ""},
		{onGCE, "--target-dir=out --terraform-module=module.kops", ""},
		{viaKops, "--target-dir=out", ""}, // as released
		{viaKops, driven, "made with --via kops"},
		{onGCE, driven, "only on AWS"},
		{byAddresses, driven, "--endpoints load-balancer"},
		{onAWS, "--terraform=tofu", "needs --target-dir"},
		{onAWS, driven + " --terraform-module=module.kops", "needs --terraform-root"},
		{onAWS, driven + " --terraform-root=. --terraform-module=kops", "such as module.kops"},
		{onAWS, driven + " --terraform-root=. --terraform-module=module.kops.", "such as module.kops"},
		{onAWS, "--allow-change=aws_vpc.a", "needs --terraform"},
	} {
		_, o := startedWith(t, strings.Fields(c.args)...)
		checkUsageError(t, c.args, o.checkTerraformFlags(c.problem), c.want)
	}
}

func TestAResumeRunsTheSameTerraformAndAllowsNoChange(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	h, _ := startedWith(t, "--terraform=tofu", "--target-dir=out", "--terraform-root=.", "--terraform-module=module.kops", "--allow-change=aws_vpc.a")
	t.Chdir(t.TempDir())
	o, _, _, err := start(t, h, journal.Back)
	if got := o.terraform; err != nil || got.binary != "tofu" || got.root != dir || got.module != "module.kops" || o.targetDir != filepath.Join(dir, "out") || len(o.allow) > 0 {
		t.Errorf("it resumes with %+v and --target-dir %s: %v", got, o.targetDir, err)
	}
}

func TestAStepThatMusterBeganIsNotLeftToTheOperator(t *testing.T) {
	for _, c := range []struct {
		name, first, then string
		begun             bool
		want              string
	}{
		{"in a step", "--terraform=tofu", "--terraform=", true, "step 5 (canary) was started with --terraform"},
		{"between steps", "--terraform=tofu", "--terraform=", false, ""},
		{"the flag is remembered", "--terraform=tofu", "--target-dir=out", true, ""},
		{"muster takes over", "--target-dir=out", "--terraform=tofu", true, ""},
	} {
		h, _ := startedWith(t, c.first)
		h.status.Begun, h.status.Pass.Steps = c.begun, []plan.Planned{{Number: 5, ID: plan.StepCanary}}
		o, _, _, err := start(t, h, journal.Forward, c.then)
		if err != nil {
			t.Fatal(err)
		}
		checkUsageError(t, c.name, o.checkHandover(plan.Terraform), c.want)
	}
}
