//go:build linux && kops && full

package terraform

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A workspace is an operator's working directory, with the migration plan, kOps's files and Terraform's state.
type workspace struct {
	*testing.T
	path string
	// root is the root module below path. module is the address of kOps's directory if that is not the root module.
	root, module string
}

// Paths in a workspace.
const (
	planFile  = "plan.json"
	targetDir = "out"
	savedPlan = "muster.tfplan" // in the root module
	savedJSON = "saved.json"
)

// clone returns a copy in which a subtest may change the files, and plan.
func (w *workspace) clone(t *testing.T) *workspace {
	t.Helper()
	c := &workspace{T: t, path: t.TempDir(), root: w.root, module: w.module}
	c.must(os.CopyFS(c.path, os.DirFS(w.path)))
	return c
}

func (w *workspace) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *workspace) read(name string) []byte {
	w.Helper()
	data, err := os.ReadFile(filepath.Join(w.path, name))
	w.must(err)
	return data
}

func (w *workspace) write(name, text string) {
	w.Helper()
	path := filepath.Join(w.path, name)
	w.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)))
}

// replace replaces all matches in a file, of which there has to be one.
func (w *workspace) replace(name, pattern, with string) {
	w.Helper()
	text, re := string(w.read(name)), regexp.MustCompile(pattern)
	if !re.MatchString(text) {
		w.Fatalf("%s does not match %s", name, pattern)
	}
	w.write(name, re.ReplaceAllString(text, with))
}

// run runs a binary of $MUSTER_BIN, which has to exit with one of some codes. It returns the code and the standard output.
func (w *workspace) run(codes []int, binary string, args ...string) (int, string) {
	w.Helper()
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(w.Context(), filepath.Join(os.Getenv("MUSTER_BIN"), binary), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = w.path, &stdout, &stderr
	err := cmd.Run()
	code := cmd.ProcessState.ExitCode()
	if !slices.Contains(codes, code) {
		w.Fatalf("%s %s: %v\n%s%s", binary, strings.Join(args, " "), err, &stdout, &stderr)
	}
	return code, stdout.String()
}

// do runs a binary that has to succeed.
func (w *workspace) do(binary string, args ...string) string {
	w.Helper()
	_, stdout := w.run([]int{0}, binary, args...)
	return stdout
}

func (w *workspace) tofu(command string, args ...string) string {
	w.Helper()
	return w.do("tofu", append([]string{"-chdir=" + w.root, command, "-no-color"}, args...)...)
}

func (w *workspace) generate(kops string) {
	w.Helper()
	w.do(kops, "update", "cluster", "--name", clusterName, "--create-kube-config=false", "--target=terraform", "--out="+targetDir)
}

func (w *workspace) patch() {
	w.Helper()
	w.do("muster", "patch", "terraform", targetDir, "--yes")
}

func (w *workspace) stepFlags(step string) []string {
	flags := []string{"--plan", planFile, "--target-dir", targetDir, "--step", step}
	if w.module != "" {
		flags = append(flags, "--terraform-module", w.module)
	}
	return flags
}

// targets returns the -target flags of a step.
func (w *workspace) targets(step string) []string {
	w.Helper()
	return strings.Fields(w.do("muster", append([]string{"terraform", "targets"}, w.stepFlags(step)...)...))
}

// savePlan saves a Terraform plan, and its JSON.
func (w *workspace) savePlan(flags ...string) {
	w.Helper()
	w.tofu("plan", append(flags, "-out="+savedPlan)...)
	w.write(savedJSON, w.tofu("show", "-json", savedPlan))
}

// verdict is what muster terraform check says.
type verdict struct {
	exitCode int
	Safe     bool
	Changes  []change
	Problems []struct{ Code, Address, Message string }
}

type change struct{ Address, Action string }

// check checks the saved plan.
func (w *workspace) check(step string, flags ...string) verdict {
	w.Helper()
	code, stdout := w.run([]int{0, exitRefused}, "muster", slices.Concat([]string{"terraform", "check", savedJSON, "--output", "json"}, w.stepFlags(step), flags)...)
	v := verdict{exitCode: code}
	w.must(json.Unmarshal([]byte(stdout), &v))
	return v
}

const exitRefused = 4

// wantAccepted checks a saved plan that is right for a step, and that has some changes among others.
func (w *workspace) wantAccepted(step string, changes []change, flags ...string) {
	w.Helper()
	v := w.check(step, flags...)
	if v.exitCode != 0 || !v.Safe || len(v.Problems) > 0 {
		w.Fatalf("the plan of step %s is refused: %+v", step, v)
	}
	for _, want := range changes {
		if !slices.Contains(v.Changes, want) {
			w.Errorf("the plan of step %s lacks %v; it has %v", step, want, v.Changes)
		}
	}
	w.Logf("%s: %d changes", step, len(v.Changes))
}

func (w *workspace) wantEmptyPlan() {
	w.Helper()
	w.tofu("plan", "-detailed-exitcode")
}
