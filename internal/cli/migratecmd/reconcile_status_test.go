package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func (r *storedRun) status() string {
	r.t.Helper()
	r.out.Reset()
	r.must(r.play("status"))
	return r.out.String()
}

func TestStatusShowsTheProgressOfTheCurrentStepsRoll(t *testing.T) {
	r := newStoredRun(t, plan.Planned{ID: "canary"}, plan.Planned{ID: "roll"})
	r.must(r.play("start"))
	for _, progress := range []string{"1 of 40 nodes are up to date, about 60 min left", "2 of 40 nodes are up to date, about 55 min left"} {
		e := journal.Entry{Kind: journal.Gate, Step: journal.StepKey(r.file.Steps[0]), Action: "replace/i-1", Result: string(journal.Pass)}
		r.write(e, journal.GateDetail{Name: runstate.ValidationGate, Reason: progress})
	}
	if got, want := r.status(), "  2 of 40 nodes are up to date, about 55 min left, as of "; !strings.Contains(got, want) {
		t.Errorf("status lacks %q:\n%s", want, got)
	}
	r.must(r.play("finish"))
	r.must(r.play("start"))
	if got := r.status(); strings.Contains(got, "2 of 40") {
		t.Errorf("status shows the progress of the step before:\n%s", got)
	}
}

func TestAnApprovalIsWithdrawnByTheCommandThatStatusPrints(t *testing.T) {
	r := newStoredRun(t, plan.Planned{ID: "roll"}, plan.Planned{ID: "scrub", NeedsApproval: true, Irreversible: true})
	r.must(r.play("approve --step scrub"))
	shown := r.status()
	_, command, _ := strings.Cut(shown, "withdraw with: muster ")
	if command, _, _ = strings.Cut(command, "\n"); !strings.Contains(shown, "step 2 (scrub, which cannot be undone)") || command == "" {
		t.Fatalf("status does not show the approval:\n%s", shown)
	}
	if r.must(r.execute(command)); len(r.control().Approvals) > 0 {
		t.Errorf("%v is still approved after: muster %s", r.control().Approvals, command)
	}
}

func TestStatusNamesWhatARunningProcessWorksOn(t *testing.T) {
	r := newStoredRun(t, plan.Planned{ID: "roll"})
	r.must(r.play("start"))
	r.write(journal.Entry{Kind: journal.Intent, Step: journal.StepKey(r.file.Steps[0]), Action: "replace/i-1"}, journal.IntentDetail{What: "replace i-1"})
	if got, want := r.status(), "  Working on   replace i-1, begun at "; !strings.Contains(got, want) || strings.Contains(got, "urgent") {
		t.Errorf("status lacks %q, or describes a stop:\n%s", want, got)
	}
}

func TestARollbackOfAnIncompleteUpdateIsUrgentUntilItHasRestoredTheTemplates(t *testing.T) {
	r := newStoredRun(t, plan.Planned{ID: plan.StepUpdateWorkers})
	update := journal.StepKey(r.file.Steps[0])
	r.write(journal.Entry{Kind: journal.Intent, Step: update}, journal.IntentDetail{})
	r.write(journal.Entry{Kind: journal.Intent, Step: update, Action: "update"}, journal.IntentDetail{})
	back := []plan.Planned{{Number: 1, ID: plan.StepRestoreWorkers}, {Number: 2, ID: plan.StepRemovePolicy}}
	r.write(journal.Entry{Kind: journal.Begun}, journal.BegunDetail{Plan: r.file.ID, Pass: 2, Direction: journal.Back, Steps: back})
	if got := r.status(); !strings.Contains(got, "THIS IS URGENT: "+runstate.UpdateIncomplete.String()+".\nContinue now.") {
		t.Errorf("before the restore:\n%s", got)
	}
	r.write(journal.Entry{Kind: journal.Outcome, Step: journal.StepKey(back[0]), Result: runstate.ResultDone}, journal.OutcomeDetail{})
	if got := r.status(); !strings.Contains(got, "This is not urgent") {
		t.Errorf("after the restore:\n%s", got)
	}
}
