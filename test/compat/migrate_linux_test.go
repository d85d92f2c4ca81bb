package compat

import (
	"encoding/json"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/shown"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
	"github.com/muster-dev/muster/internal/migrate/tool/download"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const (
	migrateStore = "run-migrate/store"
	migrateRun   = migrateStore + "/atlas.k8s.local/backups/muster/runs/b30479e1453d"
	pinnedRun    = migrateStore + "/atlas.k8s.local/backups/muster/runs/5fd0add119db"
)

var migrateRunFiles = []string{
	"exit-codes.txt", "cache/muster/flags", migrateStore, "run-migrate/status.*", "run-migrate/report.json", "run-migrate/spec-changes.yaml",
	"run-migrate/outage", "run-migrate/done/store", "run-migrate/done/status.*",
}

// checkRunOfMigrate follows one run through three moments: killed in a handover, interrupted while the API was down, and done.
func checkRunOfMigrate(w *workdir) {
	w.useStore(migrateStore)
	f := w.readPlan(migrateRun)
	w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, decode[struct{ Done int }](w, w.read("run-migrate/status.json")).Done))
	report := w.run(0, "muster report cluster -o json").stdout
	w.keepsFields("run-migrate/report.json", report)
	w.keepsValues("run-migrate/report.json", w.withoutUnexpose(report), ".downtime[0].description", ".downtime[0].minutes", ".outage.expected") // three minutes were too few
	w.keepsLines("run-migrate/spec-changes.yaml", w.run(0, "muster reconcile spec-changes").stdout)

	w.keepsMoments(migrateRun, "run-migrate", "run-migrate/outage", "run-migrate/done")
}

var pinnedRunFiles = []string{
	"exit-codes.txt", "cache", migrateStore, "run-migrate/worker", "run-migrate/outage", "run-migrate/done/store", "run-migrate/done/status.*",
	"run-migrate/done/report.json",
}

// checkRunWithPinnedImage follows one run through four moments: killed in an update, interrupted with a detached worker, interrupted
// while the API was down, and done.
func checkRunWithPinnedImage(w *workdir) {
	w.useStore(migrateStore)
	f := w.readPlan(pinnedRun)
	for done := range len(f.Steps) {
		w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, done))
	}
	w.keepsJournal(pinnedRun)

	w.keepsMoments(pinnedRun, "run-migrate/worker")
	w.contains(w.run(0, "muster status").stdout, "i-45f8ab6a08b5d1c39") // the detached worker
	w.write("kops", "#!/bin/sh\n")
	w.must(os.Chmod(w.path("kops"), 0o755))
	w.edit(w.glob("cache/muster/flags/*")[0], "/srv/op/bin/kops", w.path("kops")) // a binary that is gone is not remembered
	w.contains(w.rememberedFlags(), "--kops-before "+w.path("kops"))
	w.keepsMoments(pinnedRun, "run-migrate/outage", "run-migrate/done")
	w.keepsValues("run-migrate/done/report.json", w.withoutUnexpose(w.run(0, "muster report cluster -o json").stdout))
}

// withoutUnexpose takes a correction out of a report: earlier releases did not list the step unexpose, with which a rollback ends.
// CHANGELOG.md says so.
func (w *workdir) withoutUnexpose(report string) string {
	fields := decode[map[string]any](w, report)

	for _, entry := range fields["rollback"].([]any) {
		rollback := entry.(map[string]any)
		steps, titles := rollback["steps"].([]any), rollback["titles"].([]any)
		if last := len(steps) - 1; last >= 0 && steps[last] == "unexpose" {
			rollback["steps"], rollback["titles"] = steps[:last], titles[:last]
		}
	}

	text, err := json.Marshal(fields)
	w.must(err)

	return string(text)
}

// keepsMoments copies the store of each folder over that of a run, and checks the run's status and journal.
func (w *workdir) keepsMoments(run string, moments ...string) {
	w.Helper()
	for _, moment := range moments {
		w.advanceStore(moment)
		w.keepsProgress(moment+"/status.txt", path.Base(run))
		status := w.run(w.releasedCode("muster status -o json", moment), "muster status -o json").stdout
		w.keepsFields(moment+"/status.json", status)
		w.keepsValues(moment+"/status.json", status, ".outage.successors", ".outage.observed", ".outage.expected") // the release read these from the cloud
		w.keepsJournal(run)
	}
}

// advanceStore copies the store in a moment's folder over that of its run.
func (w *workdir) advanceStore(moment string) {
	w.Helper()
	for _, file := range w.files {
		key, isOfMoment := strings.CutPrefix(file, moment+"/store/")
		if isOfMoment {
			w.write(migrateStore+"/"+key, w.read(file))
		}
	}
}

// A run removes the pin that the release has written.
func checkImagePin(w *workdir) {
	const group = "/atlas.k8s.local/instancegroup/nodes-us-east-1a"
	got, err := imagepin.Unpin([]byte(w.read(migrateStore + group)))
	w.must(err)
	if want := w.read("run-migrate/worker/store" + group); string(got) != want {
		w.Errorf("without the pin, the instance group is:\n%s\nwant:\n%s", got, want)
	}
}

// A resumed run does not stop for a change that the release has shown, and stops for another.
func checkShown(w *workdir) {
	for _, file := range w.files {
		record := decode[shown.Record](w, w.read(file))
		w.keepsValuesIn(file, record)

		for name, want := range map[string]int{"api.atlas.k8s.local-3988": 0, "another": 1} {
			created := []preview.Resource{{Action: preview.Create, Type: "NetworkLoadBalancerListener", Name: name}}
			unseen := record.Unseen(drift.Cluster{}.Changes(preview.Result{Resources: created}), shown.Exact)
			if len(unseen) != want {
				w.Errorf("%s: the creation of %s: %d changes were not shown, want %d", file, name, len(unseen), want)
			}
		}
	}
}

func checkEtcdMark(w *workdir) {
	for _, file := range w.files {
		w.keepsValuesIn(file, decode[etcdguard.Mark](w, w.read(file)))
	}
}

// releasedCode returns the exit code that exit-codes.txt has for a command and its comment.
func (w *workdir) releasedCode(command, comment string) int {
	w.Helper()
	for line := range strings.Lines(w.read("exit-codes.txt")) {
		if number, ok := strings.CutSuffix(line, " "+command+"   # "+comment+"\n"); ok {
			code, err := strconv.Atoi(number)
			w.must(err)
			return code
		}
	}
	w.Fatalf("exit-codes.txt lacks %s # %s", command, comment)
	return 0
}

// The cluster of this dry run is gone. Its output is a [reconcile.Preview], and a summary that TestAWSOutputsOfMigrate compares.
func checkRollbackDryRun(w *workdir) {
	file := w.files[0]
	today, err := json.Marshal(decode[struct {
		reconcile.Preview
		dryRunSummary
	}](w, w.read(file)))
	w.must(err)
	w.keepsValues(file, string(today))
}

var printedCommand = regexp.MustCompile(`(?m)(?:^  +|: )(muster .*)$`)

// Operators copy the commands of a screen into their runbooks.
func checkPrintedCommands(w *workdir) {
	for _, file := range w.files {
		commands := printedCommand.FindAllStringSubmatch(w.read(file), -1)
		if len(commands) == 0 {
			w.Errorf("found no command in %s", file)
		}
		for _, match := range commands {
			w.run(0, match[1]+" --help")
		}
	}
}

// The last step of a run removes the pin that the release has written.
func checkEtcdPin(w *workdir) {
	w.must(etcdguard.Guard{Store: w.openStore(), Cluster: "atlas.k8s.local"}.Unpin(w.Context(), func(string) {}))
	if got, want := w.read(migrateStore+"/atlas.k8s.local/config"), w.read("run-migrate/done/store/atlas.k8s.local/config"); got != want {
		w.Errorf("without the pin, the spec is:\n%s\nwant:\n%s", got, want)
	}
}

// A rollback returns a node to service that the release has cordoned.
func checkCordon(w *workdir) {
	api, cordoned := kubetest.Start(w), 0
	for _, n := range decode[[]struct {
		metav1.ObjectMeta
		Spec corev1.NodeSpec
	}](w, w.read("run-migrate/nodes.json")) {
		if !n.Spec.Unschedulable {
			continue
		}
		cordoned++
		api.PutNode(corev1.Node{ObjectMeta: n.ObjectMeta, Spec: n.Spec})
		w.must(drain.Uncordon(w.Context(), api.Client(w), n.Name))
		if api.Node(n.Name).Spec.Unschedulable {
			w.Errorf("%s is still cordoned", n.Name)
		}
	}
	if cordoned == 0 {
		w.Error("the release has cordoned no node")
	}
}

// The cache has a kops binary, and what the command that resumes a run would otherwise ask for.
func checkCache(w *workdir) {
	w.must(os.Chmod(w.path("cache/muster/kops/kops-1.35.3"), 0o755))
	if _, present := (download.Cache{Dir: w.path("cache/muster/kops")}).Path("1.35.3"); !present {
		w.Error("kOps 1.35.3 is not found in the cache")
	}
	w.useStore(migrateStore)
	// The last entry begins an outage, for which the status advises a rollback.
	w.must(os.Remove(w.path(slices.Max(w.glob(migrateRun + "/journal/*")))))
	if status := w.run(0, "muster status").stdout; strings.Contains(status, "--gate-exec") {
		w.Errorf("the flags in the cache are not found:\n%s", status)
	}
	w.must(os.RemoveAll(w.path("cache")))
	w.contains(w.run(0, "muster status").stdout, "--gate-exec")
}
