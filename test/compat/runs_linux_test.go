package compat

import (
	"encoding/json"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/shell"
)

// useStore points commands at one of the release's state stores, and at its cache directory.
func (w *workdir) useStore(dir string) {
	w.env = []string{"KOPS_STATE_STORE=file://" + w.path(dir), "KOPS_CLUSTER_NAME=atlas.k8s.local", "XDG_CACHE_HOME=" + w.path("cache")}
}

func checkRun(w *workdir) {
	w.useStore("store")
	objects := "store/atlas.k8s.local/backups/muster/"
	if w.release == "4a151cb" {
		objects = "store/atlas.k8s.local/muster/"
	}
	run := w.glob(objects + "runs/*")[0]

	w.keepsProgress("status.txt", path.Base(run))
	status := decode[map[string]json.RawMessage](w, w.run(0, "muster status -o json").stdout)
	w.keepsValues(objects+"lock", string(status["lock"]))
	w.keepsValues(run+"/control", string(status["control"]))
	w.contains(string(status["plan"]), decode[struct{ ID string }](w, w.read(run+"/plan.json")).ID)
	w.keepsValues("report.json", w.run(0, "muster report cluster -o json").stdout)

	journal := w.keepsJournal(run)
	w.contains(w.run(0, "muster journal").stdout, " (times in UTC)")

	w.run(0, "muster approve") // the first write moves the objects of 4a151cb
	w.contains(w.read(w.glob("store/atlas.k8s.local/backups/muster/runs/*/control")[0]), "8 roll-control-plane", "10 narrow")
	if w.run(0, "muster journal -o json").stdout != journal {
		w.Error("an approval changed the journal")
	}
}

// keepsProgress fails unless the status has a run's ID, and as many steps done as a released file. It returns the status.
func (w *workdir) keepsProgress(file, id string) string {
	w.Helper()
	done := regexp.MustCompile(`\d+ of \d+ steps`).FindString(w.read(file))
	if done == "" {
		w.Fatalf("%s does not say how many steps are done", file)
	}
	status := w.run(0, "muster status").stdout
	w.contains(status, id, done)
	return status
}

// keepsJournal fails unless muster journal shows everything in the entries of a run's folder. It returns them as JSON.
func (w *workdir) keepsJournal(run string) string {
	w.Helper()
	journal := w.run(0, "muster journal -o json").stdout
	files, entries := w.glob(run+"/journal/*"), decode[[]json.RawMessage](w, journal)
	if len(entries) != len(files) {
		w.Fatalf("muster journal shows %d of %d entries", len(entries), len(files))
	}
	for i, file := range files {
		w.keepsValues(file, string(entries[i]))
	}
	return journal
}

// keepsRun checks the run in a folder with a state store and its status. The run must remember the flags.
func (w *workdir) keepsRun(dir string, flags ...string) {
	w.Helper()
	w.useStore(dir + "/store")
	run := w.glob(dir + "/store/atlas.k8s.local/backups/muster/runs/*")[0]
	w.contains(w.read(dir+"/status.txt"), flags...)
	w.keepsProgress(dir+"/status.txt", path.Base(run))
	w.contains(w.rememberedFlags(), flags...)
	w.keepsValues(dir+"/status.json", w.run(0, "muster status -o json").stdout)
	w.keepsJournal(run)

	f, err := plan.Read(w.Context(), "plan.json", []byte(w.read(run+"/plan.json")), "atlas.k8s.local")
	w.must(err)
	w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, decode[struct{ Done int }](w, w.read(dir+"/status.json")).Done))
}

// rememberedFlags returns what a dry run says before it fails, because the cluster is gone.
func (w *workdir) rememberedFlags() string {
	return strings.Join(strings.Fields(w.try("muster reconcile cluster").stderr), " ")
}

func checkRunViaKops(w *workdir) {
	w.keepsRun("run-kops", "--ignore-pod 'kube-system/node-problem-*'", "--interval 2s")
	w.keepsValues("run-kops/report.json", w.run(0, "muster report cluster -o json").stdout)
}

func checkRunViaTerraform(w *workdir) {
	w.keepsRun("run-terraform", `--target-dir '/srv/op/tf/it'\''s out'`, `--terraform-module 'module.kops["prod eu"]'`, "--terraform-root /srv/op/tf")
	// The released store has only Muster's objects.
	w.edit("cluster.yaml", "type: Private", "type: None")
	for document := range strings.SplitSeq(w.read("cluster.yaml"), "\n---\n") {
		key := "config"
		if strings.Contains(document, "kind: InstanceGroup") {
			key = "instancegroup/" + regexp.MustCompile(`(?m)^  name: (.*)`).FindStringSubmatch(document)[1]
		}
		w.write("run-terraform/store/atlas.k8s.local/"+key, document)
	}
	w.keepsLines("run-terraform/spec-changes.yaml", w.run(0, "muster reconcile spec-changes").stdout)
}

// The command that resumes a run asks for --gate-exec only if the cache lacks the run's commands.
func checkGateCommands(w *workdir) {
	asks := func(store string) bool {
		w.useStore(store)
		return strings.Contains(w.run(0, "muster status").stdout, "--gate-exec")
	}
	if asks("store") || asks("run-kops/store") {
		w.Error("the commands in the cache are not found")
	}
	w.must(os.RemoveAll(w.path("cache")))
	if !asks("store") || !asks("run-kops/store") {
		w.Error("without the cache, a run would resume without its checks")
	}
}

func checkJournalJSON(w *workdir) {
	w.useStore("store")
	w.keepsValues("journal.json", w.run(0, "muster journal -o json").stdout)
}

// The lab is gone. muster lab status prints the type that it decodes.
func checkLabStatus(w *workdir) {
	today, err := json.Marshal(decode[labctl.Status](w, w.read("lab-status.json")))
	w.must(err)
	w.keepsValues("lab-status.json", string(today))
}

func checkStatusJSON(w *workdir) {
	w.useStore("store")
	w.keepsValues("status.json", w.run(0, "muster status -o json").stdout)
}

func checkSignedReport(w *workdir) {
	const verify = "muster report verify report.html --key sign.pub"
	w.run(0, verify)
	w.edit("report.html", "atlas.k8s.local", "other.k8s.local")
	if w.try(verify).code == 0 {
		w.Error("an edited report passes")
	}
}

func checkAcceptedFindings(w *workdir) {
	const reason = "the ports are closed to all but nodes"
	var stdout, stderr strings.Builder
	w.atReleaseTime(func(t *testing.T) {
		args := []string{"audit", "cluster", "-f", w.path("cluster.yaml"), "--accept", w.path("accept.yaml"), "-o", "json"}
		cli.Run(t.Context(), console.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr}, args)
	})
	report := decode[struct {
		Findings []struct {
			ID       string
			Accepted *struct{ Reason string }
		}
	}](w, stdout.String())
	for _, f := range report.Findings {
		if f.ID == "MU310" && f.Accepted != nil && f.Accepted.Reason == reason {
			return
		}
	}
	w.Errorf("MU310 is not accepted:\n%s%s", &stdout, &stderr)
}

// atReleaseTime runs f on a fake clock, at which the certificates and accepted findings of all releases are valid.
func (w *workdir) atReleaseTime(f func(*testing.T)) {
	synctest.Test(w.T, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, time.December, 29, 0, 0, 0, 0, time.UTC)))
		f(t)
	})
}
