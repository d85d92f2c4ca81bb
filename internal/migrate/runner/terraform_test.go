package runner

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func checkInputError(t *testing.T, name string, err error, want string) {
	t.Helper()
	_, isInput := errors.AsType[*InputError](err)
	if isInput != (want != "") || !strings.Contains(fmt.Sprint(err), cmp.Or(want, "<nil>")) {
		t.Errorf("%s: %v; want %q", name, err, want)
	}
}

func TestTerraformOptionsThatDoNotFitAreRefused(t *testing.T) {
	onAWS := plan.Problem{Via: plan.Terraform, Cloud: cluster.AWS, Endpoints: plan.Balancer}
	viaKops, onGCE, byAddresses := onAWS, onAWS, onAWS
	viaKops.Via, onGCE.Cloud, byAddresses.Endpoints = plan.Kops, cluster.GCE, plan.Addresses
	driven := func(root, module string, allow ...string) Options {
		return Options{TargetDir: "out", Terraform: Terraform{"tofu", root, module}, Allow: allow}
	}
	for _, c := range []struct {
		problem plan.Problem
		options Options
		want    string
	}{
		{onAWS, driven("", "", "aws_vpc.a"), ""},
		{onAWS, driven(".", `module.a.module.kops["prod"]`), ""},
		{onGCE, Options{TargetDir: "out", Terraform: Terraform{Module: "module.kops"}}, ""},
		{viaKops, Options{TargetDir: "out"}, ""}, // as released
		{viaKops, driven("", ""), "made with --via kops"},
		{onGCE, driven("", ""), "only on AWS"},
		{byAddresses, driven("", ""), "--endpoints load-balancer"},
		{onAWS, Options{Terraform: Terraform{Binary: "tofu"}}, "needs --target-dir"},
		{onAWS, driven("", "module.kops"), "needs --terraform-root"},
		{onAWS, driven(".", "kops"), "such as module.kops"},
		{onAWS, driven(".", "module.kops."), "such as module.kops"},
		{onAWS, Options{Allow: []string{"aws_vpc.a"}}, "needs --terraform"},
	} {
		checkInputError(t, fmt.Sprint(c.options.Terraform), c.options.checkTerraform(c.problem), c.want)
	}
}

func TestAStepThatMusterBeganIsNotLeftToTheOperator(t *testing.T) {
	withTerraform := []journal.Flag{{Name: TerraformFlag, Values: []string{"tofu"}}}
	for _, c := range []struct {
		name   string
		first  []journal.Flag
		binary string
		begun  bool
		want   string
	}{
		{"in a step", withTerraform, "", true, "step 5 (canary) was started with --terraform"},
		{"between steps", withTerraform, "", false, ""},
		{"Muster goes on", withTerraform, "tofu", true, ""},
		{"Muster takes over", nil, "tofu", true, ""},
	} {
		var q Request
		q.Terraform.Binary, q.History.Plan.Problem.Via, q.History.Starts = c.binary, plan.Terraform, []journal.BegunDetail{{Flags: c.first}}
		q.History.Status.Begun, q.History.Status.Pass.Steps = c.begun, []plan.Planned{{Number: 5, ID: plan.StepCanary}}
		checkInputError(t, c.name, q.checkHandover(), c.want)
	}
}
