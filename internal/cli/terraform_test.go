package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// pipeline makes a plan for a gossip cluster of kOps's own tests, in the directory that kOps generated for it, and returns a
// function that runs muster there.
func pipeline(t *testing.T) func(code int, stdin, line string) (stdout, stderr string) {
	t.Helper()
	t.Chdir(terraformtest.Golden(t, "gossip-aws"))
	t.Setenv("KOPS_STATE_STORE", "")
	t.Setenv("KOPS_CLUSTER_NAME", "")
	muster := func(code int, stdin, line string) (string, string) {
		t.Helper()
		var out, errs strings.Builder
		if got := cli.Run(t.Context(), console.Streams{In: strings.NewReader(stdin), Out: &out, Err: &errs}, strings.Fields(line)); got != code {
			t.Fatalf("muster %s exits %d, want %d:\n%s%s", line, got, code, &out, &errs)
		}
		return out.String(), errs.String()
	}
	muster(0, "", "plan -f in-v1alpha2.yaml --via terraform -o plan.yaml")
	return muster
}

// savedPlan returns the JSON of a plan that covers what targets name, and updates some other resources.
func savedPlan(targets string, updated ...string) string {
	var changes []string
	add := func(address, action string) {
		typ, name, _ := strings.Cut(address, ".")
		changes = append(changes, fmt.Sprintf(`{"address":%q,"mode":"managed","type":%q,"name":%q,"change":{"actions":[%q]}}`, address, typ, name, action))
	}
	for target := range strings.FieldsSeq(targets) {
		add(strings.TrimPrefix(target, "-target="), "no-op")
	}
	for _, address := range updated {
		add(address, "update")
	}
	return `{"format_version":"1.2","planned_values":{},"resource_changes":[` + strings.Join(changes, ",") + `]}`
}

func TestTerraformCheckInAPipeline(t *testing.T) {
	muster := pipeline(t)
	const step = " --plan plan.yaml --target-dir . --step expose"
	targets, _ := muster(0, "", "terraform targets"+step)
	if !strings.Contains(targets, "-target=aws_lb_listener.api-gossip-k8s-local-3988\n") {
		t.Fatalf("the targets lack the listener:\n%s", targets)
	}
	good := savedPlan(targets, "aws_lb.api-gossip-k8s-local")
	if out, _ := muster(0, good, "terraform check -"+step); !strings.HasSuffix(out, "The plan has 1 change for step expose, and may be applied.\n") {
		t.Errorf("the verdict is missing:\n%s", out)
	}

	asPowerShellSaves := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(good + "\r\n")) {
		asPowerShellSaves = append(asPowerShellSaves, byte(unit), byte(unit>>8))
	}
	if err := os.WriteFile("saved.json", asPowerShellSaves, 0o600); err != nil {
		t.Fatal(err)
	}
	muster(0, "", "terraform check gossip.k8s.local saved.json"+step)
	if _, said := muster(cli.ExitUsage, "PK\x03\x04\x14\x00", "terraform check -"+step); !strings.Contains(said, "binary plan file") {
		t.Errorf("a saved plan is refused with: %s", said)
	}

	const policy = "aws_iam_role_policy.nodes-gossip-k8s-local"
	out, _ := muster(cli.ExitRefused, savedPlan(targets, policy), "terraform check - -o json"+step)
	var verdict struct {
		Safe     bool
		Problems []struct{ Code, Address string }
	}
	if err := json.Unmarshal([]byte(out), &verdict); err != nil || verdict.Safe || fmt.Sprint(verdict.Problems) != "[{later-step "+policy+"}]" {
		t.Errorf("verdict %s, %v; want the policy refused", out, err)
	}
	muster(0, savedPlan(targets, policy), "terraform check - --allow-change "+policy+step)
}

func TestTerraformTargetsListsEveryResource(t *testing.T) {
	muster := pipeline(t)
	out, _ := muster(0, "", "terraform targets --plan plan.yaml --target-dir .")
	config, err := os.ReadFile("kubernetes.tf")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Count(out, "\n")-1, strings.Count(string(config), "\nresource "); got != want {
		t.Errorf("%d rows, want %d:\n%s", got, want, out)
	}
}

func TestTerraformCommandsRefuseBadInputInOneLine(t *testing.T) {
	muster := pipeline(t)
	muster(0, "", "plan -f in-v1alpha2.yaml -o via-kops.yaml")
	for line, want := range map[string]string{
		"targets --plan plan.yaml":                                                                  "no --target-dir",
		"targets --plan plan.yaml --target-dir data":                                                "want what kops update cluster --target=terraform",
		"targets --plan via-kops.yaml --target-dir .":                                               "make one with --via terraform",
		"targets --plan plan.yaml --target-dir . --step canary":                                     "want one of expose, update-workers, ",
		"targets --plan plan.yaml --target-dir . --terraform-module kops":                           "such as module.kops",
		"targets other.k8s.local --plan plan.yaml --target-dir .":                                   "not for other.k8s.local",
		"check --plan plan.yaml --target-dir .":                                                     "needs a file",
		"check - --plan plan.yaml --target-dir .":                                                   "--plan needs --step",
		"check - --plan plan.yaml --target-dir . --step expose":                                     "standard input: empty",
		"check kubernetes.tf --plan plan.yaml --target-dir . --step expose":                         "kubernetes.tf: not a Terraform plan in JSON",
		"check - --name a.k8s.local --target-dir . --state file://" + filepath.ToSlash(t.TempDir()): "a.k8s.local has no run yet",
	} {
		if _, errs := muster(cli.ExitUsage, "", "terraform "+line); !strings.Contains(errs, want) || strings.Count(errs, "\n") != 1 {
			t.Errorf("%s: %q, want one line with %q", line, errs, want)
		}
	}
}
