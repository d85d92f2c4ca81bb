package compat

import (
	"encoding/json"
	"path"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/shell"
)

const workloadRun = migrateStore + "/atlas.k8s.local/backups/muster/runs/9e45aac92c31"

var workloadRunFiles = []string{
	"exit-codes.txt", "cache", migrateStore, "run-migrate/status.*",
	atApproval + "/store", atApproval + "/status.json", atApproval + "/report.json",
}

// checkRunStoppedByWorkload follows one run through two moments: stopped for a workload, and waiting for approval without it.
func checkRunStoppedByWorkload(w *workdir) {
	w.useStore(migrateStore)
	f := w.readPlan(workloadRun)
	for done := range len(f.Steps) {
		w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, done))
	}

	w.keepsMoments(workloadRun, "run-migrate")
	w.contains(w.runAsReleased("muster status", "run-migrate"), "Deployment shop/reports", "ErrImagePull", "--ignore-pod 'shop/reports-6d45764c4-?????'")

	w.advanceStore(atApproval)
	w.keepsValues(atApproval+"/status.json", w.runAsReleased("muster status -o json", atApproval))
	w.keepsValues(atApproval+"/report.json", w.runAsReleased("muster report cluster -o json", atApproval))
	w.keepsJournal(workloadRun)
	w.contains(w.run(0, "muster status").stdout, "Deployment shop/reports", "Pod shop/debug")
}

// A resumed run compares the workloads with all that the release has counted.
func checkCensus(w *workdir) {
	file := w.files[0]
	w.keepsValuesIn(file, decode[workload.Census](w, w.read(file)))
}

// The saved objects are written as the release wrote them. The patch needs the cluster, which is gone.
func checkSavedEdits(w *workdir) {
	const object = "saved-edits-9e45aac92c31/ConfigMap_kube-system_cilium-config.yaml"
	w.useStore(migrateStore)
	w.write("kubeconfig", "")

	printed := w.run(1, "muster reconcile saved-edits --kubeconfig kubeconfig")
	w.contains(printed.stdout, path.Dir(object))
	w.contains(printed.stderr, "the patches with your edits are missing")
	if got, want := w.read(object), w.read("run-migrate/"+object); got != want {
		w.Errorf("the saved object is:\n%s\nwant:\n%s", got, want)
	}
}

// The cluster of these dry runs is gone. What today's types decode from their output must be all of it.
func checkRefusedDryRuns(w *workdir) {
	for _, file := range w.files {
		w.keepsValuesIn(file, decode[struct {
			reconcile.Preview
			audit.Upgrade
			KopsPreview *preview.Summary `json:"kopsPreview"`
			dryRunSummary
		}](w, w.read(file)))
	}
}

// dryRunSummary has the fields that the command adds to a dry run's JSON. The tests of the command cover them.
type dryRunSummary struct {
	Minutes  int             `json:"minutes"`
	Replaces int             `json:"replaces"`
	Ready    bool            `json:"ready"`
	Verdict  string          `json:"verdict"`
	Refusals json.RawMessage `json:"refusals"`
}

var roleIdentity = regexp.MustCompile(`(?m)^[ -]*(kind|name|namespace): .*$`)

// Today's roles and bindings have the released names, so that kubectl apply updates those in a cluster.
func checkOperatorRoles(w *workdir) {
	for file, command := range map[string]string{
		"roles/dry-run.yaml": "muster iam operator-roles --group auditors",
		"roles/changes.yaml": "muster iam operator-roles --changes --user alice",
	} {
		w.write(file, strings.Join(roleIdentity.FindAllString(w.read(file), -1), "\n"))
		w.keepsLines(file, w.run(0, command).stdout)
	}
}
