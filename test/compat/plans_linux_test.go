package compat

import (
	"errors"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/shell"
)

// planFlags has the flags that made each plan.
var planFlags = map[string]string{
	"plan-lab.yaml":       "--via lab",
	"plan-none.yaml":      "--to none",
	"plan-hybrid.yaml":    "--to hybrid",
	"plan-terraform.yaml": "--via terraform",

	"plan-1.37.yaml":            "--to-kops 1.37",
	"plan-terraform-1.37.yaml":  "--to-kops 1.37 --via terraform",
	"plan-create-balancer.yaml": "--create-balancer",
}

// refusedPlans returns the plans of a release that were wrong, each with the reason for which muster reconcile refuses to start
// it. CHANGELOG.md tells operators to make them again.
func refusedPlans(release string) map[string]string {
	if slices.Contains(sinceB1a2529, release) {
		return nil
	}
	return map[string]string{
		"plan-none.yaml":      "cannot send a target to itself",
		"plan-hybrid.yaml":    "at step 7, this check would fail: no launch template of the control plane needs the policy",
		"plan-terraform.yaml": "at step 8, this check would fail: the add-ons are those of kOps 1.36",
	}
}

// A plan file has a digest of its contents, so a plan that opens has lost no field.
func checkPlans(w *workdir) {
	for _, file := range w.glob("plan-*.yaml") {
		flags, ok := planFlags[file]
		if !ok {
			w.Fatalf("planFlags lacks %s", file)
		}
		manifest := "cluster.yaml"
		if flags == "--create-balancer" {
			manifest = "cluster-no-lb.yaml"
		}
		r := w.run(0, "muster plan -f "+manifest+" --diff "+file+" "+flags)
		refusal := refusedPlans(w.release)[file]
		if !strings.Contains(r.stdout, "no difference") && !strings.Contains(r.stdout, "the same plan") {
			w.Errorf("%s differs from a new plan:\n%s", file, r.stdout)
		}
		_, warning, warns := strings.Cut(r.stderr, "refuses to start "+file)
		if warns != (refusal != "") || !strings.Contains(warning, refusal) {
			w.Errorf("%s: want the refusal %q, got:\n%s", file, refusal, r.stderr)
		}
	}
}

func checkRealDifferences(w *workdir) {
	const diff = "muster plan --diff plan-none.yaml -f "
	for flags, want := range map[string]string{
		"--to hybrid":         "target   none -> hybrid",
		"--via terraform":     "via   kops -> terraform",
		"--no-bridge":         "temporary changes   true -> false",
		"--max-away 2":        "workers replaced at once   1 -> 2",
		"--kops-version 1.36": "kOps version   1.35 -> 1.36",
	} {
		w.contains(w.run(3, diff+"cluster.yaml "+flags).stdout, want)
	}

	manifest := w.read("cluster.yaml")
	w.write("edited.yaml", strings.Replace(manifest, "machineType: ", "machineType: x", 1))
	w.contains(w.run(3, diff+"edited.yaml").stdout, "atlas.k8s.local   spec")
	w.write("crlf.yaml", strings.ReplaceAll(manifest, "\n", "\r\n"))
	w.run(0, diff+"crlf.yaml")
}

// A run of a released plan resumes after any step. That of a plan that is now refused can only be rolled back, until it is past the
// steps that are unsafe.
func checkResume(w *workdir) {
	const file = "plan-none.yaml"
	f, err := plan.Read(w.Context(), file, []byte(w.read(file)), "atlas.k8s.local")
	w.must(err)
	if refusedPlans(w.release)[file] == "" {
		for done := range len(f.Steps) {
			w.must(f.Resumable(w.Context(), file, shell.Target{Name: f.Problem.Cluster}, done))
		}
		return
	}
	for done, want := range map[int]string{0: "make a new plan with muster plan", 7: "muster rollback"} {
		refusal, ok := errors.AsType[*plan.FileError](f.Resumable(w.Context(), file, shell.Target{Name: f.Problem.Cluster}, done))
		if !ok {
			w.Fatalf("a run resumes after %d steps", done)
		}
		w.contains(refusal.Next, want)
	}
	w.must(f.Resumable(w.Context(), file, shell.Target{Name: f.Problem.Cluster}, 11))
}

func checkSpecChanges(w *workdir) {
	w.keepsLines("spec-changes.diff", w.run(0, "muster plan -f cluster.yaml --spec-changes").stdout)
}

// These plans are of another cluster than the manifest, so --diff opens them and lists what they recorded.
func checkClusterPlans(w *workdir) {
	for _, file := range w.glob("aws/plan*") {
		w.contains(w.run(3, "muster plan -f cluster.yaml --diff "+file).stdout, "control-plane-us-east-1a   launch template   version 1 -> gone")
	}
}

// Only the plan of a live cluster has the Classic Load Balancer itself. Its run resumes after any step.
func checkClassicPlans(w *workdir) {
	w.run(0, "muster plan -f cluster-classic.yaml --diff plan-classic-manifest.yaml")
	const file = "plan-classic.yaml"
	f, err := plan.Read(w.Context(), file, []byte(w.read(file)), "boreas.k8s.local")
	w.must(err)
	if !f.Problem.ReplacesClassic() {
		w.Errorf("%s does not replace the Classic Load Balancer", file)
	}
	for done := range len(f.Steps) {
		w.must(f.Resumable(w.Context(), file, shell.Target{Name: f.Problem.Cluster}, done))
	}
}

// stepsInWaveFile has the number of steps of each plan in a release's wave file.
var stepsInWaveFile = map[string][]int{"6817821": {15, 17}, "b1a2529": {14, 16}}

// The commands that take a wave file also open its state store: see TestAWSFleet.
func checkWaveFile(w *workdir) {
	f, err := wave.Read(w.Context(), "waves.yaml", []byte(w.read("fleet/waves.yaml")))
	w.must(err)
	var steps []int
	for _, m := range f.Clusters() {
		steps = append(steps, len(m.Plan.Steps))
	}
	if want := stepsInWaveFile[w.release]; !slices.Equal(steps, want) {
		w.Errorf("its plans have %v steps, want %v", steps, want)
	}
}
