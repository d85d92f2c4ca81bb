package migratecmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/live"
)

// A key is pressed by mistake: it may approve the step that the run waits at, and no other.
func TestTheApproveKeyApprovesOnlyTheStepThatTheRunWaitsAt(t *testing.T) {
	file := plan.NewFile(plan.Plan{
		Problem: plan.Problem{Cluster: "atlas.k8s.local", Endpoints: plan.Balancer},
		Steps:   []plan.Planned{{Number: 1, ID: "roll-workers", Title: "roll"}, {Number: 2, ID: "narrow", Title: "narrow", NeedsApproval: true}},
	}, nil)
	st := &mem.Store{Name: "state"}
	dir := store.Paths("atlas.k8s.local").Muster("runs", runstate.RunID(file))
	data, err := file.JSON()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Put(t.Context(), dir+"/plan.json", data, store.Absent); err != nil {
		t.Fatal(err)
	}
	j, err := journal.Open(t.Context(), st, dir+"/journal")
	if err != nil {
		t.Fatal(err)
	}
	write := func(e journal.Entry, detail any) {
		t.Helper()
		if e.Detail, err = json.Marshal(detail); err != nil {
			t.Fatal(err)
		}
		if _, err := j.Append(t.Context(), journal.Writer{By: "ada", Token: 1}, e); err != nil {
			t.Fatal(err)
		}
	}
	var key live.Key
	for _, k := range runKeys(reconcile.Config{Plan: file, Store: st, Owner: "ada"}) {
		if k.Rune == 'h' {
			key = k
		}
	}
	pressed := func(want string, released bool) {
		t.Helper()
		message, err := key.Do(t.Context())
		if err != nil || !strings.Contains(message, want) {
			t.Errorf("the key says %q, %v; want %q", message, err, want)
		}
		record, err := runstate.Read(t.Context(), st, "atlas.k8s.local", runstate.RunID(file))
		if err != nil {
			t.Fatal(err)
		}
		status, err := record.Status(lock.State{})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(status.Control.Approvals) > 0; got != released {
			t.Errorf("a step is approved: %v; want %v", got, released)
		}
	}
	write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: file.ID, Pass: 1, Direction: journal.Forward})
	write(journal.Entry{Kind: journal.Intent, Step: "1 roll-workers"}, journal.IntentDetail{What: "roll"})
	pressed("not waiting for approval", false)
	write(journal.Entry{Kind: journal.Outcome, Step: "1 roll-workers", Result: "done"}, journal.OutcomeDetail{})
	pressed("approved step 2 narrow", true)
}
