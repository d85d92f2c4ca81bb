package kopsexec_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// wantRecorded checks that the journal and each form of the report have a text.
func (s *setup) wantRecorded(text string) {
	s.t.Helper()

	record, err := runstate.Current(s.t.Context(), s.store, s.name)
	if err != nil {
		s.t.Fatal(err)
	}
	m, err := report.FromRecord(record, lock.State{}, time.Now())
	if err != nil {
		s.t.Fatal(err)
	}

	var notes strings.Builder
	for _, e := range record.Entries {
		if e.Kind == journal.Note {
			notes.Write(e.Detail)
		}
	}

	for name, view := range map[string]string{"journal": notes.String(), "report": m.Text(), "page": m.HTML()} {
		if n := strings.Count(view, text); n != 1 {
			s.t.Errorf("the %s has %q %d times, want once:\n%s", name, text, n, view)
		}
	}
}

func TestAddonsWithoutAnotherNodeAreEvictedAfterTheSlowPods(t *testing.T) {
	const bootTime = 2 * time.Minute
	discarded := regexp.MustCompile(`note (terminating i-\w+): it was launched to succeed`)

	for _, shutdown := range []time.Duration{0, 260 * time.Second} {
		t.Run(fmt.Sprint("a pod takes ", shutdown), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				addon := workloadtest.Workload{Namespace: "addons", Name: "operator", OnControlPlane: true}
				slow := workloadtest.Workload{Name: "slow", OnControlPlane: true, Shutdown: shutdown}
				a := setupWithApps(t, appCluster{controlPlane: 1, bootTime: bootTime, workloads: []workloadtest.Workload{addon, slow}})

				_, progress := a.wantEnd(runstate.EndedDone, journal.Forward, nil)

				down := a.apps.Record(addon.Key()).LongestDown
				t.Logf("the add-on was down for %v", down)
				if down == 0 || down >= bootTime {
					t.Errorf("the add-on was down for %v, want less than a boot\n%s", down, progress)
				}

				text := progress.String()
				if strings.Contains(text, "nodes are available") || strings.Contains(text, "URGENT") {
					t.Errorf("a pod that is expected to be pending is shown as a fault:\n%s", text)
				}

				found := discarded.FindAllStringSubmatch(text, -1)
				if want := min(int(shutdown), 1); len(found) != want {
					t.Fatalf("%d successors were terminated unused, want %d\n%s", len(found), want, text)
				}
				for _, match := range found {
					a.wantRecorded(match[1])
				}
			})
		})
	}
}

func TestTheReleaseOfTheEtcdVolumesIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newVolumeSetup(t, 1)
		s.breakMigratedNodes() // so that the API stays down for many observations

		s.want(journal.Forward, runstate.EndedStopped)

		s.wantRecorded(s.original[0] + " has released the etcd volumes, at most ")
	})
}
