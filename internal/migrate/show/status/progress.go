package status

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// lastVerified returns the last check that passed, and when; empty if none has.
func (v View) lastVerified() string {
	for _, e := range slices.Backward(v.Record.Entries) {
		var check journal.GateDetail
		if e.Kind == journal.Gate && e.Result == string(journal.Pass) && json.Unmarshal(e.Detail, &check) == nil {
			return fmt.Sprintf("%s, at %s", check.Name, v.Ago(e.Time))
		}
	}

	return ""
}

// openActions returns what a running process has begun and not finished, and since when.
func (v View) openActions() (lines []string) {
	at, err := runstate.Replay(v.Record.Plan, v.Record.Entries)
	if err != nil || !v.State.Active() {
		return nil
	}

	for _, e := range at.Open {
		var action journal.IntentDetail
		isShownByReplacements := e.Action == runstate.RollID && len(at.Open) > 1
		if e.Decode(&action) == nil && !isShownByReplacements {
			lines = append(lines, humanize.Cell(action.What)+", begun at "+v.Ago(e.Time))
		}
	}

	return lines
}

// rollProgress returns the nodes done and the time left, as the roll of the step in progress last journaled them.
func (v View) rollProgress() string {
	for _, e := range slices.Backward(v.Record.Entries) {
		var check journal.GateDetail
		switch {
		case !v.Status.Begun, e.Kind == journal.Intent && e.Action == "": // the start of the step
			return ""
		case e.Kind == journal.Gate && json.Unmarshal(e.Detail, &check) == nil && check.Name == runstate.ValidationGate:
			return fmt.Sprintf("%s, as of %s", check.Reason, v.Ago(e.Time))
		}
	}

	return ""
}
