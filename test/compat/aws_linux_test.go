//go:build kops

package compat

import (
	"encoding/csv"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

const stateStore = "s3://kops-state"

// newAWSWorkdir also starts an emulated AWS with the clusters on which the release ran. Their IDs differ from those of then.
func newAWSWorkdir(t *testing.T, release string, patterns ...string) *workdir {
	t.Helper()
	awstest.LoadSamples(t, awstest.Start(t), map[string]string{
		"atlas": "gossip-1.35", "boreas": "gossip-1.35-classic-lb", "cinder": "gossip-1.35-no-lb",
	})
	w := newWorkdir(t, release, patterns...)
	w.env = []string{"KOPS_STATE_STORE=" + stateStore, "KOPS_CLUSTER_NAME=atlas.k8s.local", "KUBECONFIG=" + os.DevNull}
	return w
}

func TestAWSExitCodesAndFields(t *testing.T) {
	for _, release := range withFleets {
		t.Run(release, func(t *testing.T) { checkExitCodesAndFields(newAWSWorkdir(t, release, awsOutputFiles(t, release)...)) })
	}
}

func checkExitCodesAndFields(w *workdir) {
	if w.release == "6817821" { // its plan was wrong, as refusedPlans says of plan-none.yaml
		w.contains(w.run(2, "muster reconcile cluster --plan aws/plan-cluster.yaml").stderr, "cannot send a target to itself")
	}
	w.run(0, "muster plan cluster -o aws/plan-cluster.yaml") // the released one has other IDs

	for _, c := range w.releasedCommands("aws/exit-codes.txt", awsOutputs) {
		switch today := w.run(c.code, c.line).stdout; path.Ext(c.output) {
		case ".csv":
			w.keepsColumns(c.output, today)
		case ".yaml", ".hcl":
			w.keepsLines(c.output, today)
		default:
			w.keepsFields(c.output, today)
		}
	}
}

// keepsColumns allows new columns only at the end, since scripts count them.
func (w *workdir) keepsColumns(file, today string) {
	w.Helper()
	then, err := csv.NewReader(strings.NewReader(w.read(file))).ReadAll()
	w.must(err)
	now, err := csv.NewReader(strings.NewReader(today)).ReadAll()
	w.must(err)
	if len(now) != len(then) || !slices.Equal(now[0][:min(len(now[0]), len(then[0]))], then[0]) {
		w.Fatalf("%s: want %d rows that begin with the columns %v, got:\n%s", file, len(then), then[0], today)
	}
	// Scripts filter by these. The other columns have versions, estimates and human-readable text.
	for _, column := range []string{"name", "store", "cloud", "topology", "ready", "standing", "fromSpec"} {
		i := slices.Index(then[0], column)
		for row := range then {
			if now[row][i] != then[row][i] {
				w.Errorf("%s: %s of %s is %q, want %q", file, column, then[row][0], now[row][i], then[row][i])
			}
		}
	}
}

func TestAWSFleet(t *testing.T) {
	for _, release := range withFleets {
		t.Run(release, func(t *testing.T) { checkFleet(newAWSWorkdir(t, release, fleetFiles...)) })
	}
}

func checkFleet(w *workdir) {
	st, err := open.Store(w.Context(), stateStore, open.Config{Getenv: os.Getenv})
	w.must(err)
	for _, file := range w.files {
		if key, ok := strings.CutPrefix(file, "fleet/store/"); ok {
			_, err = st.Put(w.Context(), key, []byte(w.read(file)), store.Absent)
			w.must(err)
		}
	}

	const status = "muster fleet status --plan fleet/waves.yaml"
	w.keepsValues("fleet/status.json", w.run(0, status+" -o json").stdout)
	id := strings.TrimSuffix(path.Base(w.glob("fleet/store/muster-fleets/*")[0]), ".json")
	facts := []string{id, "Mon-Thu 22:00-04:00 Europe/Berlin", "change freeze"}
	for _, steps := range stepsInWaveFile[w.release] {
		facts = append(facts, fmt.Sprint("0/", steps))
	}
	w.contains(w.read("fleet/status.txt"), facts...)
	w.contains(w.run(0, status).stdout, facts...)

	if w.release == "6817821" { // its plans were wrong, as refusedPlans says of plan-none.yaml
		for _, yes := range []string{"", " --yes"} {
			w.contains(w.run(2, "muster fleet reconcile --plan fleet/waves.yaml"+yes).stderr, "muster: the plan of ", "muster fleet plan")
		}
	}

	w.run(0, "muster fleet resume --plan fleet/waves.yaml")
	if after := w.run(0, status).stdout; strings.Contains(after, "change freeze") {
		w.Errorf("the fleet is still paused:\n%s", after)
	}
}
