//go:build aws

package compat

import (
	"encoding/csv"
	"os"
	"slices"
	"strconv"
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

// outputs has the file with the output of each command in exit-codes.txt.
var outputs = map[string]string{
	"muster audit cluster --no-probes -o json":                      "aws/audit.json",
	"muster audit cluster --no-probes -o sarif":                     "aws/audit.sarif",
	"muster audit cluster --no-probes --ready-for 1.37 -o json":     "aws/ready-for-1.37.json",
	"muster describe cluster -o json":                               "aws/describe.json",
	"muster plan cluster -o json":                                   "aws/plan.json",
	"muster reconcile cluster --plan aws/plan-cluster.yaml -o json": "aws/dry-run.json",
	"muster iam audit --name atlas.k8s.local -o json":               "aws/iam-audit.json",
	"muster fleet audit --no-probes -o json":                        "aws/fleet-audit.json",
	"muster fleet audit --no-probes -o csv":                         "aws/fleet-audit.csv",
}

func TestAWSExitCodesAndFields(t *testing.T) {
	for _, release := range since6817821 {
		t.Run(release, func(t *testing.T) { checkExitCodesAndFields(newAWSWorkdir(t, release, awsOutputFiles...)) })
	}
}

func checkExitCodesAndFields(w *workdir) {
	// The released plan was wrong, as releasedPlans says of plan-none.yaml. The dry run gets a new one in its place.
	w.contains(w.run(2, "muster reconcile cluster --plan aws/plan-cluster.yaml").stderr, "cannot send a target to itself")
	w.run(0, "muster plan cluster -o aws/plan-cluster.yaml")

	commands := 0
	for line := range strings.Lines(w.read("aws/exit-codes.txt")) {
		commands++
		number, command, _ := strings.Cut(strings.TrimSpace(line), " ")
		code, err := strconv.Atoi(number)
		w.must(err)
		file, ok := outputs[command]
		if !ok {
			w.Fatalf("outputs lacks %s", command)
		}
		today := w.run(code, command).stdout
		if strings.HasSuffix(file, ".csv") {
			w.keepsColumns(file, today)
		} else {
			w.keepsFields(file, today)
		}
	}
	if commands != len(outputs) {
		w.Errorf("exit-codes.txt has %d commands, want %d", commands, len(outputs))
	}
}

func (w *workdir) keepsFields(file, today string) {
	w.Helper()
	for _, field := range lostFields(w, w.read(file), today) {
		w.Errorf("%s: lost %s", file, field)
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
	for _, release := range since6817821 {
		t.Run(release, func(t *testing.T) { checkFleet(newAWSWorkdir(t, release, fleetFiles...)) })
	}
}

func checkFleet(w *workdir) {
	st, err := open.Store(w.Context(), stateStore, open.Config{Getenv: os.Getenv})
	w.must(err)
	object := w.glob("fleet/store/muster-fleets/*")[0]
	_, err = st.Put(w.Context(), strings.TrimPrefix(object, "fleet/store/"), []byte(w.read(object)), store.Absent)
	w.must(err)

	const status = "muster fleet status --plan fleet/waves.yaml"
	w.keepsValues("fleet/status.json", w.run(0, status+" -o json").stdout)
	facts := []string{"7d480402d576", "Mon-Thu 22:00-04:00 Europe/Berlin", "0/15", "0/17", "change freeze"}
	w.contains(w.read("fleet/status.txt"), facts...)
	w.contains(w.run(0, status).stdout, facts...)

	w.run(0, "muster fleet resume --plan fleet/waves.yaml")
	if after := w.run(0, status).stdout; strings.Contains(after, "change freeze") {
		w.Errorf("the fleet is still paused:\n%s", after)
	}
}
