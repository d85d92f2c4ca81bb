package previews

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/open"
)

// minAccepted is the least number of recorded clusters that kOps accepts.
const minAccepted = 60

// aboutAChange are the findings that say that an update would change something besides the DNS mode.
var aboutAChange = []string{"MU750", "MU751", "MU753"}

func recordedFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/*" + Extension)
	must(t, err)
	return files
}

func TestUntouchedClustersGetNoFindingAboutAChange(t *testing.T) {
	for _, file := range recordedFiles(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), Extension), func(t *testing.T) {
			t.Parallel()
			r, err := Read(file)
			must(t, err)
			v, err := r.Replay(t.Context())
			must(t, err)
			for _, f := range v.Report.Findings {
				if slices.Contains(aboutAChange, f.ID) {
					t.Errorf("a false alarm: %s %s: %s", f.ID, f.Subject, f.Observed)
				}
			}
			found := v.Input.Inspection.Previews
			if refusal := found.Refusal + found.Objection; (refusal == "") != (r.Refusal == "") || !strings.Contains(refusal, r.Refusal) {
				t.Errorf("the refusal is %q, want %q", refusal, r.Refusal)
			}
			for _, what := range found.NotChecked {
				t.Errorf("not checked: %s", what)
			}
			if r.Refusal == "" && v.KopsPreview == nil {
				t.Error("the verdict has no summary of the migration's preview")
			}
		})
	}
}

func TestTheRecordingsHaveManyClustersAndEveryCloud(t *testing.T) {
	t.Parallel()
	var accepted []cluster.Cloud
	for _, file := range recordedFiles(t) {
		r, err := Read(file)
		must(t, err)
		var observation struct{ Cloud cluster.Cloud }
		must(t, yaml.Unmarshal([]byte(r.Observation), &observation))
		if r.Refusal == "" {
			accepted = append(accepted, observation.Cloud)
		}
	}
	if len(accepted) < minAccepted {
		t.Errorf("kOps accepts %d of the recorded clusters, want at least %d", len(accepted), minAccepted)
	}
	for _, cloud := range open.GossipClouds() {
		if !slices.Contains(accepted, cloud) {
			t.Errorf("no cluster on %s is recorded", cloud)
		}
	}
}

func TestACallThatWasNotRecordedFailsTheReplay(t *testing.T) {
	t.Parallel()
	r, err := Read("testdata/hetzner" + Extension)
	must(t, err)
	r.Calls = r.Calls[:len(r.Calls)-1]
	if _, err := r.Replay(t.Context()); err == nil || !strings.Contains(err.Error(), "no such call") {
		t.Errorf("the replay ends with %v", err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
