package report

import (
	"encoding/json"
	"html"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func minute(n int) time.Time { return epoch.Add(time.Duration(n) * time.Minute) }

func (d *journalWriter) report(control runstate.Control) Migration {
	d.t.Helper()

	m, err := FromRecord(runstate.Record{Plan: planned(), Entries: d.entries, Control: control}, lock.State{}, minute(60))
	if err != nil {
		d.t.Fatal(err)
	}

	return m
}

func wantIn(t *testing.T, texts map[string]string, wants ...string) {
	t.Helper()

	for format, text := range texts {
		for _, want := range wants {
			if !strings.Contains(html.UnescapeString(text), want) {
				t.Errorf("the %s lacks %q:\n%s", format, want, text[strings.LastIndex(text, "</style>")+1:])
			}
		}
	}
}

func formats(m Migration) map[string]string {
	return map[string]string{"text": m.Text(), "page": m.HTML()}
}

func TestTheHeaderSaysWhoGaveUpWhatAndWhy(t *testing.T) {
	w := (&journalWriter{t: t, by: "ada@host"}).begun()
	w.write(journal.Note, "", "", runstate.ResultDecisions, runstate.NewDecisionNote(runstate.Decisions{GivenUp: []runstate.Decision{
		{Subject: "ConfigMap/kube-system/cilium-config", Field: "data.mtu"},
		{Subject: "shop/statefulset/ledger", Destroys: "the data of shop/statefulset/ledger", Reason: "a <copy>\nis in S3"},
	}}))
	w.by = "grace@host"
	w.write(journal.Note, roll, "", runstate.ResultGivenUp, journal.Workload{Name: "Deployment shop/reports", Reason: "--ignore-pod matches its pods"})

	m := w.report(runstate.Control{})
	text, _, _ := strings.Cut(m.Text(), "STEPS")
	page, _, _ := strings.Cut(m.HTML(), "</header>")

	wantIn(t, map[string]string{"text": text, "page": page}, "run "+runstate.RunID(planned()),
		"Loss accepted by ada@host at 2026-11-01 12:01 UTC: the data of shop/statefulset/ledger. Reason: a <copy> is in S3.",
		"Given up by ada@host at 2026-11-01 12:01 UTC: data.mtu of ConfigMap/kube-system/cilium-config.",
		"Given up by grace@host at 2026-11-01 12:02 UTC: Deployment shop/reports. Reason: --ignore-pod matches its pods.")
}

func TestEachFormatHasTheOutagesOfWorkloads(t *testing.T) {
	const db, web = "StatefulSet shop/db", "Deployment shop/web"
	w := (&journalWriter{t: t}).begun()
	note := func(outages map[string]runstate.WorkloadOutage) Migration {
		return w.write(journal.Note, roll, "", runstate.ResultOutages, runstate.OutageNote{Outages: outages}).report(runstate.Control{})
	}

	if m := w.report(runstate.Control{}); strings.Contains(m.Text()+m.HTML(), "was down") {
		t.Errorf("a run that has measured nothing speaks of outages:\n%s", m.Text())
	}
	wantIn(t, formats(note(nil)), "No workload was down while Muster replaced nodes.")

	note(map[string]runstate.WorkloadOutage{db: {From: minute(1)}})
	note(map[string]runstate.WorkloadOutage{db: {From: minute(1), To: minute(3)}, web: {From: minute(3)}})
	m := note(map[string]runstate.WorkloadOutage{db: {From: minute(3), To: minute(4), Estimated: true}})
	wantIn(t, formats(m), "2 workloads were down during the run", "about 3 min (estimated), in 2 outages", "1 min so far, once, STILL DOWN")

	data, err := json.Marshal(m)
	if err != nil || len(m.Commands)+len(m.Requests) > 0 {
		t.Fatalf("the notes count as commands: %v; %v", m.Commands, err)
	}
	wantIn(t, map[string]string{"JSON": string(data)}, `{"name":"StatefulSet shop/db","totalNs":180000000000,"estimated":true`)

	if lines := m.Workloads.Outages.Lines(1); len(lines) != 2 || !strings.Contains(lines[1], web) {
		t.Errorf("a screen has %q, want the workload that is still down", lines)
	}
}

func TestARunThatAnEarlierReleaseBeganSaysSinceWhenItHasMeasured(t *testing.T) {
	w := (&journalWriter{t: t}).begun()
	w.write(journal.Note, roll, "", runstate.ResultStoppingPods, journal.StoppingPods{})
	w.write(journal.Note, roll, "", runstate.ResultOutages, runstate.OutageNote{})

	wantIn(t, formats(w.report(runstate.Control{})), "No workload was down since 2026-11-01 12:02 UTC, when Muster began to measure.")
}

func TestRequestsHaveTheTimeAtWhichTheyWereMade(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := &mem.Store{}
		request := func(at int, change func(*runstate.Control, runstate.Request)) runstate.Control {
			time.Sleep(time.Until(minute(at)))
			err := runstate.UpdateControl(t.Context(), state, "atlas", "run", func(c *runstate.Control) {
				change(c, runstate.Request{By: "grace@host", At: minute(at), Why: "CHG-7"})
			})
			if err != nil {
				t.Fatal(err)
			}

			c, err := runstate.ReadControl(t.Context(), state, "atlas", "run")
			if err != nil {
				t.Fatal(err)
			}
			return c
		}

		request(-9, func(c *runstate.Control, r runstate.Request) { c.Paused = &r })
		request(-8, func(c *runstate.Control, _ runstate.Request) { c.Paused = nil })
		request(-7, func(c *runstate.Control, r runstate.Request) {
			c.Soak = &runstate.SoakRequest{Seconds: 120, Request: r}
		})
		control := request(-6, func(c *runstate.Control, r runstate.Request) { c.Approve(1, planned().Steps[1], r) })

		w := (&journalWriter{t: t, by: "ada@host"}).begun()
		wantIn(t, formats(w.report(control)),
			"grace@host: paused the run: CHG-7 (no process has acted on it; ended 2026-11-01 11:52:00)",
			"grace@host: set --soak 2m: CHG-7",
			"grace@host: approved step 2 (narrow): CHG-7 (no process has acted on it)")

		w.write(journal.Note, roll, "", runstate.ResultLimit, journal.NoteDetail{What: "--max-away 3, set by ann"})
		m := w.write(journal.Note, removePermissions, "", "on", journal.NoteDetail{What: "approved by grace@host: CHG-7"}).report(control)
		wantIn(t, formats(m), "2026-11-01 11:54:00", "approved step 2 (narrow): CHG-7 (in effect from 2026-11-01 12:02:00)", "--max-away 3, set by ann")
		if len(m.Requests) != 4 {
			t.Errorf("got the requests %+v, want each once", m.Requests)
		}
	})
}

func TestThePageOffersNoRollbackThatCannotBeRun(t *testing.T) {
	m := Migration{RollbackNow: &runstate.Rollback{WhyImpossible: "deleted"}, Rollback: []Rollback{{}}}
	if page := m.HTML(); !strings.Contains(page, "no longer possible: deleted") || strings.Contains(page, "muster rollback") {
		t.Errorf("the page of a finished run is:\n%s", page)
	}

	m = Migration{State: journal.StateRolledBack}
	if page := m.HTML(); !strings.Contains(page, "The run was rolled back") || strings.Contains(page, "No step is done") {
		t.Errorf("the page of a run that was rolled back is:\n%s", page)
	}
}

func TestAKeptEditNeedNotBeMadeAgain(t *testing.T) {
	const object = "ConfigMap/kube-system/cilium-config"
	w := (&journalWriter{t: t}).begun().write(journal.Note, "", "", runstate.ResultDecisions, runstate.NewDecisionNote(runstate.Decisions{
		MadeAgain: []runstate.Decision{{Subject: object, Field: "data.mtu"}}, Saved: []runstate.SavedObject{{Object: object}},
	}))
	w.write(journal.Note, roll, "", runstate.ResultClusterState, runstate.StateNote{State: runstate.UpdateIncomplete})

	wantIn(t, formats(w.report(runstate.Control{})), "No edit has to be made again.")
}

func TestAnUnfinishedRunHasTheUrgencyAndTheCommandsOfItsStatus(t *testing.T) {
	w := (&journalWriter{t: t}).begun().write(journal.Intent, roll, "", "", nil)
	w.write(journal.Note, roll, "", runstate.ResultClusterState, runstate.StateNote{State: runstate.WorkloadDown})
	m := w.ended(runstate.EndedStopped, "a pod does not start").report(runstate.Control{})

	header, _, _ := strings.Cut(m.HTML(), "</header>")
	wantIn(t, map[string]string{"header": header}, "THIS IS URGENT")
	wantIn(t, formats(m), m.View.Stop.First, "muster migrate atlas.k8s.local --run "+m.Run+" --yes")
}
