package previews

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// minAccepted is the least number of recorded clusters that kOps accepts.
const minAccepted = 60

// aboutAChange are the findings that say that an update would change something besides the DNS mode.
var aboutAChange = []string{"MU750", "MU751", "MU753"}

func recordedFiles(t *testing.T) []string {
	files, err := filepath.Glob("testdata/*" + Extension)
	must(t, err)
	ofOtherPatches, err := filepath.Glob("testdata/*/*" + Extension)
	must(t, err)
	return append(files, ofOtherPatches...)
}

func TestUntouchedClustersGetNoFindingAboutAChange(t *testing.T) {
	for _, file := range recordedFiles(t) {
		t.Run(strings.TrimSuffix(strings.TrimPrefix(filepath.ToSlash(file), "testdata/"), Extension), func(t *testing.T) {
			t.Parallel()
			// In the bubble, Muster does not wait before it repeats a preview in which kOps could not look up a digest.
			synctest.Test(t, func(t *testing.T) { wantNoFindingAboutAChange(t, file) })
		})
	}
}

func wantNoFindingAboutAChange(t *testing.T, file string) {
	r, err := Read(file)
	must(t, err)
	time.Sleep(time.Until(r.Objects[store.Paths(r.Cluster).KopsVersion()].Modified.Add(time.Hour)))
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
	if r.Refusal == "" && v.Forecast.Summary == nil {
		t.Error("the verdict has no summary of the migration's preview")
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

func TestTheOrdinaryClustersAreRecordedWithEveryTestedPatch(t *testing.T) {
	t.Parallel()
	recorded := map[string][]string{} // clusters, by the version that migrates them
	for _, file := range recordedFiles(t) {
		if name, isOrdinary := strings.CutPrefix(filepath.Base(file), "ordinary-"); isOrdinary {
			r, err := Read(file)
			must(t, err)
			recorded[r.Kops] = append(recorded[r.Kops], strings.TrimSuffix(name, Extension))
		}
	}

	latest := kops.MigrationRelease.LatestVersion()
	for _, version := range append(kops.MigrationRelease.VersionsBefore(latest), latest) {
		for _, name := range []string{"default", "calico", "classic", "hybrid"} {
			if kops.IsTested(version) && !slices.Contains(recorded[version], name) {
				t.Errorf("ordinary-%s is not recorded with kOps %s; run make previews RUN=ordinary with that patch", name, version)
			}
		}
	}
}

// If an emulator or a release of kOps stops showing such a field, its recording tests nothing.
func TestKopsListsAChangeInEachClusterWithALastingDifference(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/listed-*" + Extension)
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no such recordings: %v", err)
	}
	for _, file := range files {
		r, err := Read(file)
		must(t, err)
		baseline, _ := lists.Find(r.Calls, func(c Call) bool { return c.Version == r.OldKops })
		if !slices.ContainsFunc(baseline.Output, func(i int) bool { return strings.Contains(r.Paragraphs[i], "Will modify resources:") }) {
			t.Errorf("%s: kOps %s lists no change", file, r.OldKops)
		}
	}
}

func TestACallThatWasNotRecordedFailsTheReplay(t *testing.T) {
	t.Parallel()
	r, err := Read("testdata/hetzner" + Extension)
	must(t, err)
	r.Calls = r.Calls[:len(r.Calls)-1]
	synctest.Test(t, func(t *testing.T) {
		if _, err := r.Replay(t.Context()); err == nil || !strings.Contains(err.Error(), "no such call") {
			t.Errorf("the replay ends with %v", err)
		}
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
