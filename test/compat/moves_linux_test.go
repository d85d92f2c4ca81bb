package compat

import (
	"context"
	"encoding/json"
	"os"
	"path"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const (
	surgeRun  = migrateStore + "/atlas.k8s.local/backups/muster/runs/ba95f29bd318"
	surgePods = "run-migrate/pods.json"
	// laterRuns matches the folder of that run in each later moment.
	laterRuns = "run-migrate/*/store/*/backups/muster/runs/*"

	atStop = "run-migrate/stopped"
)

var surgeRunFiles = slices.Concat(rolledBackStores, []string{
	"exit-codes.txt", "cache", atStop + "/store", "run-migrate/status.*", "run-migrate/*/status.*", atApproval + "/report.json",
})

// checkRunKilledInSurge follows one run through four moments: killed in a surge, stopped for two workloads, waiting for approval, and
// rolled back.
func checkRunKilledInSurge(w *workdir) {
	w.useStore(migrateStore)
	f := w.readPlan(surgeRun)
	for done := range len(f.Steps) {
		w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, done))
	}

	status := w.runAsReleased("muster status -o json", "run-migrate")
	// Released pods are urgent, and the successor of the worker that was being drained counts.
	w.keepsValues("run-migrate/status.json", status, ".stop.cluster", ".stop.urgent", ".rollback.replaces.workers")
	w.contains(status, `"workers": 2`)
	w.keepsProgress("run-migrate/status.txt", path.Base(surgeRun))
	w.contains(status, `"cluster": "pods-released"`)
	w.contains(w.runAsReleased("muster status", "run-migrate"), "shop/payments-55b45d887d-sqcbv", "shop/muster-trial-eb739f754a")

	w.keepsMoments(surgeRun, atStop)
	w.contains(w.runAsReleased("muster status", atStop), "--ignore-pod shop/statefulset/legacy", "--ignore-pod shop/deployment/reports", "ErrImagePull")
	w.contains(w.runAsReleased("muster status -o json", atStop), "replace the other workers, up to 3 at a time") // the operator has raised the limit

	w.advanceStore(atApproval)
	w.keepsValues(atApproval+"/status.json", w.runAsReleased("muster status -o json", atApproval))
	w.keepsValues(atApproval+"/report.json", w.runAsReleased("muster report cluster -o json", atApproval))

	w.advanceStore(afterRollback)
	w.keepsValues(afterRollback+"/status.json", w.runAsReleased("muster status -o json", afterRollback))
	w.keepsJournal(surgeRun)
}

// cleanUpWith lets a watch open a ledger, and undo what that names. It returns what the watch has decoded, as JSON.
func (w *workdir) cleanUpWith(file string, api *kubetest.Server) (decoded string) {
	w.Helper()
	watch := workload.NewWatch(workload.Config{
		Client: api.Client(w),
		Load: func(_ context.Context, ledger any) error {
			w.must(json.Unmarshal([]byte(w.read(file)), ledger))
			today, err := json.Marshal(ledger)
			decoded = string(today)
			return err
		},
		Save: func(context.Context, any) error { return nil },
		Log:  func(line string) { w.Log(line) },
	})

	_, err := watch.CleanUp(w.Context(), workload.Cleanup{Failed: watch.Stop()})
	w.must(err)

	return decoded
}

// A resumed run reads all of evictions.json.
func checkLedgers(w *workdir) {
	for _, file := range w.files {
		w.keepsValues(file, w.cleanUpWith(file, kubetest.Start(w)))
	}
}

// A cleanup knows the release's pods by their labels. It deletes the trial pod, and makes the released pod what it was.
func checkMarkedPods(w *workdir) {
	api := kubetest.Start(w)
	for _, p := range decode[corev1.PodList](w, w.read(surgePods)).Items {
		api.PutPod(p)
	}

	w.cleanUpWith(surgeRun+"/evictions.json", api)

	if trials := api.Pods("muster-trial-"); len(trials) > 0 {
		w.Errorf("the trial pod %s is left", trials[0].Name)
	}

	pods := api.Pods("payments-55b45d887d-sqcbv")
	if len(pods) == 0 {
		w.Fatal("the released pod is gone")
	}

	p := pods[0]
	controller := metav1.GetControllerOf(&p)
	hasItsReplicaSet := controller != nil && controller.Name == "payments-55b45d887d" && len(p.OwnerReferences) == 1
	hasItsLabels := p.Labels["pod-template-hash"] == "55b45d887d" && p.Labels["muster.dev/released"] == ""
	if !hasItsReplicaSet || !hasItsLabels {
		w.Errorf("the released pod has the owners %v and the labels %v", p.OwnerReferences, p.Labels)
	}
}

// A resumed run reads all of agreed.json and kept.json, and so goes on making the operator's edit again.
func checkKeptEdits(w *workdir) {
	f, st := w.readPlan(surgeRun), w.openStore()

	agreement, err := runner.ReadAgreement(w.Context(), st, f)
	w.must(err)
	w.keepsValuesIn(surgeRun+"/agreed.json", agreement)

	kept, err := keptedits.Read(w.Context(), step.NewEnv(step.Config{Problem: f.Problem, Store: st, Run: path.Base(surgeRun)}))
	w.must(err)
	w.keepsValuesIn(surgeRun+"/kept.json", kept)

	w.useStore(migrateStore)
	w.write("kubeconfig", "")
	w.run(1, "muster reconcile saved-edits --kubeconfig kubeconfig") // the patch needs the cluster, which is gone
	w.contains(w.read("saved-edits-"+path.Base(surgeRun)+"/ConfigMap_kube-system_cilium-config.yaml"), `mtu: "1410"`)
}

// The cluster of this audit is gone. What today's types decode from its output must be all of it, and its findings can be accepted.
func checkAuditOfWorkloads(w *workdir) {
	w.keepsValuesIn("audit.json", decode[audit.Report](w, w.read("audit.json")))

	accepted, err := audit.ReadAcceptances([]byte(w.read("accept.yaml")))
	w.must(err)
	if len(accepted) != 2 {
		w.Errorf("accept.yaml has %d findings, want 2", len(accepted))
	}
}

// These commands need only a manifest.
func checkCommandsWithoutCluster(w *workdir) {
	w.run(0, "muster plan -f cluster.yaml --kops-version 1.35.1 --diff plan.yaml")
	w.keepsFields("upgrade-path.json", w.run(3, "muster audit cluster -f cluster.yaml --kops-version 1.28 -o json").stdout)

	w.env = []string{"KUBECONFIG=" + os.DevNull}
	w.keepsFields("operator-policy.json", w.run(0, "muster iam operator-policy --changes --name atlas.k8s.local --state s3://kops-state").stdout)
}
