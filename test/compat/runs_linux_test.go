package compat

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
)

// useStore points commands at the release's state store.
func (w *workdir) useStore() {
	w.env = append(w.env, "KOPS_STATE_STORE=file://"+w.path("store"), "KOPS_CLUSTER_NAME=atlas.k8s.local")
}

func checkRun(w *workdir) {
	w.useStore()
	objects := "store/atlas.k8s.local/backups/muster/"
	if w.release == "4a151cb" {
		objects = "store/atlas.k8s.local/muster/"
	}
	run := w.glob(objects + "runs/*")[0]

	progress := regexp.MustCompile(`run (\w+) .* (\d+ of \d+) steps`).FindStringSubmatch(w.read("status.txt"))
	w.contains(w.run(0, "muster reconcile status").stdout, progress[1:]...)
	status := decode[map[string]json.RawMessage](w, w.run(0, "muster reconcile status -o json").stdout)
	w.keepsValues(objects+"lock", string(status["lock"]))
	w.keepsValues(run+"/control", string(status["control"]))
	w.contains(string(status["plan"]), decode[struct{ ID string }](w, w.read(run+"/plan.json")).ID)
	w.keepsValues("report.json", w.run(0, "muster report cluster -o json").stdout)

	journal := w.run(0, "muster journal -o json").stdout
	files, entries := w.glob(run+"/journal/*"), decode[[]json.RawMessage](w, journal)
	if len(entries) != len(files) {
		w.Fatalf("muster journal shows %d of %d entries", len(entries), len(files))
	}
	for i, file := range files {
		w.keepsValues(file, string(entries[i]))
	}
	w.contains(w.run(0, "muster journal").stdout, " (times in UTC)")

	w.run(0, "muster reconcile release") // the first write moves the objects of 4a151cb
	w.contains(w.read(w.glob("store/atlas.k8s.local/backups/muster/runs/*/control")[0]), "8 roll-control-plane", "10 narrow")
	if w.run(0, "muster journal -o json").stdout != journal {
		w.Error("an approval changed the journal")
	}
}

func checkStatusJSON(w *workdir) {
	w.useStore()
	w.keepsValues("status.json", w.run(0, "muster reconcile status -o json").stdout)
}

func checkSignedReport(w *workdir) {
	const verify = "muster report verify report.html --key sign.pub"
	w.run(0, verify)
	w.edit("report.html", "holding", "done")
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
		time.Sleep(time.Until(time.Date(2026, time.December, 27, 0, 0, 0, 0, time.UTC)))
		f(t)
	})
}
