package kopsexec_test

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// oneObservation is the longest time between two observations of a roll, which it takes during a soak, and the API's rounding.
const oneObservation = 11 * time.Second

// reportedOutages returns the report's outages by the keys of their workloads.
func (a *appSetup) reportedOutages() map[string]runstate.WorkloadDowntime {
	a.t.Helper()

	run, err := runstate.Current(a.t.Context(), a.store, a.name)
	if err != nil {
		a.t.Fatal(err)
	}
	r, err := report.FromJournal(run.Plan, run.Entries)
	if err != nil || r.Workloads.Outages == nil {
		a.t.Fatalf("the report has no outages; %v", err)
	}

	byKey := map[string]runstate.WorkloadDowntime{}
	for _, d := range r.Workloads.Outages.Workloads {
		_, key, _ := strings.Cut(d.Name, " ")
		byKey[key] = d
	}

	return byKey
}

// checkReportedOutages compares each outage in the report with the simulation's own record.
func (a *appSetup) checkReportedOutages(progress *trace) {
	a.t.Helper()

	reported := a.reportedOutages()
	for _, w := range a.workloads {
		got, want := reported[w.Key()].Outages, a.apps.Outages(w.Key())
		fail := func(problem string, outage any) {
			a.t.Errorf("%s: %s: %v\nreported: %v\nrecorded: %v\n%s\n%s", w.Key(), problem, outage, got, want, a.apps.History(w.Key()), progress)
		}

		// The record counts a pod as ready while only its dependency is down, and as unready while it is about to crash.
		isReadyOtherwise := w.DependsOn != "" || w.NoProbe && w.Fault == workloadtest.Crash && !w.FaultEverywhere
		if isReadyOtherwise {
			continue
		}

		// Such a workload also goes down while no roll watches, and Muster can then only estimate.
		failsByItself := w.Fault != "" || w.RolloutEvery > 0 || w.Autoscaler != nil || w.Key() == a.disturbed ||
			strings.Contains(a.apps.History(w.Key()), "by somebody else")

		// No observation may fall between two outages, and Muster then estimates that they are one.
		joined := joinCloseOutages(want)
		agreesIfJoined := func(reported runstate.WorkloadOutage) bool {
			return reported.Estimated && slices.ContainsFunc(joined, func(o workloadtest.Outage) bool { return outagesAgree(reported, o) })
		}
		if len(got) == len(joined) && len(joined) < len(want) && slices.ContainsFunc(got, agreesIfJoined) {
			want = joined
		}

		for _, outage := range got {
			isRecorded := slices.ContainsFunc(want, func(o workloadtest.Outage) bool { return outagesAgree(outage, o) })
			if !isRecorded && (!failsByItself || !outage.Estimated) {
				fail("the record lacks an outage", outage)
			}
		}

		for _, outage := range want {
			_, isReported := lists.Find(got, func(o runstate.WorkloadOutage) bool { return outagesAgree(o, outage) })
			isBrief := cmp.Or(outage.To, time.Now()).Sub(outage.From) <= oneObservation
			if !isReported && !isBrief && !failsByItself {
				fail("the report lacks an outage", outage)
			}
		}
	}
}

// joinCloseOutages makes one outage of those that follow each other within one observation.
func joinCloseOutages(outages []workloadtest.Outage) (joined []workloadtest.Outage) {
	for _, o := range outages {
		if last := len(joined) - 1; last >= 0 && o.From.Sub(joined[last].To) <= oneObservation {
			joined[last].To = o.To
			continue
		}
		joined = append(joined, o)
	}

	return joined
}

func outagesAgree(reported runstate.WorkloadOutage, recorded workloadtest.Outage) bool {
	late := reported.From.Sub(recorded.From)
	longer := cmp.Or(reported.To, time.Now()).Sub(cmp.Or(recorded.To, time.Now())) - late

	return late.Abs() <= oneObservation && longer.Abs() <= oneObservation
}

func TestTheReportHasTheOutagesOfAMigrationAndItsRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Name: "db", Kind: workloadtest.StatefulSet, Startup: time.Minute, Shutdown: 20 * time.Second},
			{Name: "web", Startup: 20 * time.Second},
			{Name: "consumer", Replicas: 2, Startup: time.Minute},
			{Name: "broken", Fault: workloadtest.Crash, FaultEverywhere: true, NoProbe: true},
			{Name: "report", Kind: workloadtest.CronJob, Every: time.Minute, RunFor: 10 * time.Second},
		}})
		time.AfterFunc(time.Minute, func() { a.apps.Scale(consumer, 0) })

		a.migrateUpTo(len(a.file.Steps) - 3)
		_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)

		a.checkReportedOutages(progress)
		reported := a.reportedOutages()
		if db := reported[database]; len(reported) != 1 || len(db.Outages) != 2 || db.Estimated || db.StillDown {
			t.Errorf("got %+v, want two exact outages of the database\n%s", reported, progress)
		}
	})
}

func TestAnOutageSurvivesAKill(t *testing.T) {
	for name, test := range map[string]struct {
		afterEviction, pause time.Duration
		isOpenAtKill         bool
	}{
		"before the outage is observed": {pause: 5 * time.Minute},
		"during the outage":             {afterEviction: 10 * time.Second, pause: 5 * time.Minute, isOpenAtKill: true},
		"and resumed during the outage": {pause: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				db := workloadtest.Workload{Name: "db", Kind: workloadtest.StatefulSet, Startup: 2 * time.Minute, Shutdown: 20 * time.Second}
				a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{db}})

				fuse := &killtest.Fuse{}
				a.passMortal(fuse, afterEach(a.apps, func(*http.Request) {
					if down := a.apps.Outages(database); len(down) > 0 && time.Since(down[0].From) >= test.afterEviction {
						fuse.DieAfter(1)
					}
				}), nil)
				if got := a.reportedOutages()[database]; fuse.Dead() == nil || got.StillDown != test.isOpenAtKill {
					t.Fatalf("after the kill (%v), the report has %+v", fuse.Dead(), got)
				}

				a.breakLockAfter(test.pause)
				progress := a.wantMigrated(nil)

				a.checkReportedOutages(progress)
				if got := a.reportedOutages()[database]; len(got.Outages) != 1 || !got.Estimated || got.StillDown {
					t.Errorf("got %+v, want one outage that is estimated\n%s", got, progress)
				}
			})
		})
	}
}
