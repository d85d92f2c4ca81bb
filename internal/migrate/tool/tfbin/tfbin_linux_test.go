package tfbin

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Output of OpenTofu 1.11.5, without the fields that are not read.
const (
	locked       = `{"@message":"Error: Error acquiring the state lock","diagnostic":{"severity":"error","summary":"Error acquiring the state lock","detail":"Error message: resource temporarily unavailable\nLock Info:\n  ID:        1c4ba4f2-59d1-6773-3034-9bc95886ae60\n  Path:      terraform.tfstate\n  Operation: OperationTypeApply\n  Who:       ci@runner\n  Version:   1.11.5\n"},"type":"diagnostic"}`
	lockFile     = `{"@message":"Error: Inconsistent dependency lock file","diagnostic":{"severity":"error","summary":"Inconsistent dependency lock file","detail":"The following dependency selections recorded in the lock file are inconsistent with the current configuration:\n"},"type":"diagnostic"}`
	provisioner  = `{"@message":"Error: local-exec provisioner error","diagnostic":{"severity":"error","summary":"local-exec provisioner error","detail":"Error running command 'x --password=hunter2': exit status 1.","address":"terraform_data.slow","snippet":{"code":"user-data"}},"type":"diagnostic"}`
	creating     = `{"@message":"terraform_data.a: Creating...","type":"apply_start"}`
	provisioning = `{"@message":"terraform_data.slow: (local-exec): user-data","type":"provision_progress"}`
	outputs      = `{"@message":"Outputs: 1","outputs":{"o":{"sensitive":false,"value":"user-data"}},"type":"outputs"}`
	configNotice = "There are some problems with the CLI configuration:\n╷\n│ Warning: Unable to open CLI configuration file\n╵"
)

// fake returns a binary that runs a shell script, which has the subcommand in $2. It records its arguments in the root module.
func fake(t *testing.T, script string) *Binary {
	t.Helper()
	b := &Binary{Path: filepath.Join(t.TempDir(), "tofu"), Root: t.TempDir()}
	if err := os.WriteFile(b.Path, []byte("#!/bin/sh\necho \"$TF_IN_AUTOMATION $TF_WORKSPACE $*\" >> "+b.Root+"/calls\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	return b
}

func prints(lines ...string) string {
	return "cat >&2 <<'END'\n" + strings.Join(lines, "\n") + "\nEND\n"
}

func TestFindRefusesWhatIsNotTerraformOrTooOld(t *testing.T) {
	for script, want := range map[string]string{
		"echo OpenTofu v1.11.5; echo on linux_amd64": "OpenTofu v1.11.5",
		"echo Terraform v1.0.0":                      "Terraform v1.0.0",
		"echo Terraform v0.14.11":                    "want version 1.0 or later",
		"echo Client version: 1.36.2":                "is it terraform or tofu?",
		"exit 1":                                     "is it terraform or tofu?",
	} {
		b := fake(t, script)
		found, err := Find(t.Context(), b.Path, b.Root)
		if err == nil && found.Version != want || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: %v, %v; want %s", script, found, err, want)
		}
	}
}

func TestThePlanThatIsShownIsAppliedAndThenRemoved(t *testing.T) {
	t.Setenv("TF_WORKSPACE", "prod")
	b := fake(t, `case $2 in show) echo '{"shown":1}';; apply) `+prints(configNotice, creating, provisioning, outputs)+`;; esac`)
	var logged []string
	log := func(line string) { logged = append(logged, line) }
	p, err := b.Plan(t.Context(), []string{`module.a["b c"].aws_lb.api`}, log)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(p.dir); err != nil || info.Mode().Perm() != 0o700 || string(p.JSON) != "{\"shown\":1}\n" {
		t.Errorf("the plan is %s in a directory %v, %v; want a private one", p.JSON, info, err)
	}
	if err := p.Apply(t.Context(), log); err != nil {
		t.Fatal(err)
	}
	p.Remove()
	if _, err := os.Stat(p.dir); err == nil {
		t.Error("the plan was not removed")
	}
	calls, _ := os.ReadFile(filepath.Join(b.Root, "calls"))
	want := `1 prod -chdir=ROOT plan -input=false -no-color -json -lock-timeout=2m -out=PLAN -target=module.a["b c"].aws_lb.api
1 prod -chdir=ROOT show -no-color -json PLAN
1 prod -chdir=ROOT apply -input=false -no-color -json -lock-timeout=2m PLAN
`
	if got := strings.NewReplacer(p.file(), "PLAN", b.Root, "ROOT").Replace(string(calls)); got != want {
		t.Errorf("it ran:\n%swant:\n%s", got, want)
	}
	if !slices.Equal(logged, []string{"terraform_data.a: Creating..."}) {
		t.Errorf("it logged %q; want the progress only", logged)
	}
}

func TestAFailureIsOneLineWithWhatToDoAndNoSecret(t *testing.T) {
	trace := "2026-12-26T19:52:47.271Z [DEBUG] provider: HTTP Request Sent:\n  http.request.body=\n  | user-data"
	for _, c := range []struct{ output, want string }{
		{locked, "the Terraform state is locked by ci@runner; wait for that process to finish or, if it is no longer running, run: TOFU force-unlock 1c4ba4f2-59d1-6773-3034-9bc95886ae60"},
		{lockFile, "Inconsistent dependency lock file; run TOFU init, with -upgrade if kOps now requires a newer provider"},
		{provisioner + "\n" + provisioner, "terraform_data.slow: local-exec provisioner error: Error running command 'x --password=(secret)': exit status 1. (and 1 more)"},
		{configNotice + "\n\nError: Invalid target\n\nDot must be followed by attribute name.\n" + trace, "Invalid target Dot must be followed by attribute name."},
	} {
		temp := t.TempDir()
		t.Setenv("TMPDIR", temp)
		b := fake(t, prints(c.output)+"exit 1")
		_, err := b.Plan(t.Context(), nil, func(line string) { t.Errorf("it logged %q", line) })
		var failed *RunError
		if !errors.As(err, &failed) {
			t.Fatalf("%v; want a RunError", err)
		}
		if want := "tofu plan: exit status 1: " + strings.ReplaceAll(c.want, "TOFU", b.Command().String()); err.Error() != want {
			t.Errorf("%v\nwant %s", err, want)
		}
		if strings.Contains(failed.Output, "user-data") || strings.Contains(failed.Output, "hunter2") {
			t.Errorf("the output that is kept has a secret: %s", failed.Output)
		}
		if left, _ := os.ReadDir(temp); len(left) > 0 {
			t.Errorf("%v is left in the temporary directory", left)
		}
	}
}

func TestARootModuleWithoutAStateHasNoResources(t *testing.T) {
	b := fake(t, prints("No state file was found!", "", "State management commands require a state file.")+"exit 1")
	if all, err := b.Resources(t.Context()); len(all) > 0 || err != nil {
		t.Errorf("%q, %v; want none", all, err)
	}
}
