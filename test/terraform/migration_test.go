//go:build linux && kops && full

package terraform

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// stepChanges has the steps that apply Terraform, each with some of the changes that it has to make.
var stepChanges = map[string][]change{
	"expose":                {{controllerListener, "create"}},
	"update-workers":        {{workerTemplate, "update"}, {workerGroup, "update"}, {workerConfig, "update"}},
	"update-control-plane":  {{controlPlaneTemplate, "update"}, {controlPlaneGroup, "update"}, {channelsManifest, "create"}},
	"remove-dns-controller": {{bootstrapChannel, "update"}, {dnsControllerManifest, "update"}, {controllerManifest, "update"}},
	"narrow":                {{workerPolicy, "update"}},
}

// OpenTofu creates a gossip cluster, and applies each step of its migration to None. Before each, the wrong plans are tried.
func TestMigrationWithOpenTofu(t *testing.T) {
	w := newWorkspace(t)
	w.generateGossipCluster(clusterName)
	w.tofu("init")
	w.tofu("apply", "-auto-approve")
	w.wantEmptyPlan()

	applied := 0
	for _, step := range w.planMigration() {
		switch {
		case step.ID == "set-none":
			w.tryBefore(step.ID)
			w.do(newKops, "edit", "cluster", "--name", clusterName, "--set", "spec.topology.dns.type=None")
		case step.prints("muster terraform check"):
			w.applyStep(step)
			applied++
		}
	}
	if applied != len(stepChanges) {
		t.Errorf("%d steps apply Terraform, want %d", applied, len(stepChanges))
	}
	w.wantEmptyPlan()

	// Without Terraform, kOps finds the load balancer's addresses by itself.
	patched := w.bootFiles()
	w.do(newKops, "update", "cluster", "--name", clusterName, "--create-kube-config=false", "--yes")
	if diff := cmp.Diff(w.bootFiles(), patched); diff != "" {
		t.Errorf("what nodes boot with (-as kOps renders it +as muster patched it):\n%s", diff)
	}
}

// step is a step of the migration plan.
type step struct {
	ID  string
	How []string
}

func (s step) prints(command string) bool {
	return slices.ContainsFunc(s.How, func(line string) bool { return strings.Contains(line, command) })
}

func (w *workspace) planMigration() []step {
	w.Helper()
	w.do("muster", "plan", "cluster", clusterName, "--to", "none", "--via", "terraform", "-o", planFile)
	var plan struct{ Steps []step }
	w.must(json.Unmarshal(w.read(planFile), &plan))
	return plan.Steps
}

func (w *workspace) applyStep(s step) {
	w.Helper()
	w.generate(newKops)
	if s.ID != "expose" { // the plan is for the patch that Muster advises, but newKops may be one that leaves the addresses out
		w.patch()
	}
	w.tryBefore(s.ID)
	w.savePlan(w.targets(s.ID)...)
	w.wantAccepted(s.ID, stepChanges[s.ID])
	w.tofu("apply", savedPlan)
	if s.prints("attach-load-balancer-target-groups") {
		w.attachTargetGroups()
	}
}

// tryBefore runs subtests in copies of the workspace, as it is just before a step. They apply nothing.
func (w *workspace) tryBefore(step string) {
	w.Run("before "+step, func(t *testing.T) {
		for _, m := range mistakes[step] {
			t.Run(m.name, func(t *testing.T) {
				t.Parallel()
				m.wantRefused(w.clone(t), step)
			})
		}
		if step == "update-workers" || step == "narrow" { // one with targets, and the last
			t.Run("child module", func(t *testing.T) {
				t.Parallel()
				w.clone(t).wantAcceptedAsModule(step)
			})
		}
	})
}

// wantAcceptedAsModule plans a step with kOps's directory as a child module. The root module has a pending change of its own.
func (w *workspace) wantAcceptedAsModule(step string) {
	w.root, w.module = "infrastructure", "module.kops"
	w.write(w.root+"/main.tf", "module \"kops\" {\n  source = \"../"+targetDir+"\"\n}\n\n"+foreignResource)
	state := w.root + "/terraform.tfstate"
	w.write(state, string(w.read(targetDir+"/terraform.tfstate")))
	w.replace(state, `"mode":\s*"managed"`, `"module": "module.kops", $0`) // as tofu state mv would, once for each resource
	w.replace(state, `"provider\[`, `"module.kops.provider[`)
	w.tofu("init")
	w.savePlan(append(w.targets(step), "-refresh=false")...)
	var changes []change
	for _, c := range stepChanges[step] {
		changes = append(changes, change{w.module + "." + c.Address, c.Action})
	}
	w.wantAccepted(step, changes)
}
