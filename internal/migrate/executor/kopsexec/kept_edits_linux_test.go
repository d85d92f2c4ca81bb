package kopsexec_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const keptToken = "hunter2"

// A keptAddon is a settingsAddon whose edit the operator keeps. A rollback's update undoes the edit too.
type keptAddon struct {
	*settingsAddon
	reconcile.Progress
	refusesPatches atomic.Bool
	// rollsWithoutEdit counts the steps that began to replace nodes while the edit was missing.
	rollsWithoutEdit int
}

func withKeptAddon(c *command) *keptAddon {
	a := &keptAddon{settingsAddon: withSettingsAddon(c)}
	a.Progress, a.progress, a.backends.API = a.progress, a, a
	a.edit(keptToken)

	a.accepted = acceptAllChanges()
	a.accepted[0].Keep = true
	return a
}

func (a *keptAddon) hasEdit() bool {
	token, _ := a.state()
	return token == keptToken
}

func (a *keptAddon) Note(line string) { a.Progress.Note(line) }

func (a *keptAddon) Step(s plan.Planned) {
	if s.ID.Restores() != "" {
		a.edit("default")
	}
	if s.ID.Replaces() != "" && !a.hasEdit() {
		a.rollsWithoutEdit++
	}
	a.Progress.Step(s)
}

func (a *keptAddon) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodPatch || !strings.HasSuffix(r.URL.Path, "/configmaps/settings") || r.URL.Query().Has("dryRun") {
		return a.settingsAddon.RoundTrip(r)
	}

	if a.refusesPatches.Load() {
		w := httptest.NewRecorder()
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 403, "message": "the policy forbids %s"}`, keptToken)
		return w.Result(), nil
	}

	var patch []addondiff.Operation
	if err := json.NewDecoder(r.Body).Decode(&patch); err != nil {
		return nil, err
	}
	a.edit(fmt.Sprint(patch[len(patch)-1].Value))
	return a.settingsAddon.RoundTrip(httptest.NewRequest(http.MethodGet, r.URL.Path, nil))
}

// wantAccount also checks that no output and no entry of the journal has the edit's value.
func (a *keptAddon) wantAccount(result reconcile.Result, line string, hasEditsToRestore bool) {
	a.t.Helper()
	lines := result.Account.Lines(0)
	if len(lines) != 1 || !strings.HasPrefix(lines[0], line+": data.token of "+settingsAddress) || result.Account.HasEditsToRestore() != hasEditsToRestore {
		a.t.Errorf("the account is %q, want %q\n%s", lines, line, a.trace)
	}

	run, err := runstate.Current(a.t.Context(), a.store, a.name)
	entries, _ := json.Marshal(run.Entries)
	if err != nil || strings.Contains(string(entries)+a.trace.String(), keptToken) {
		a.t.Errorf("the journal or the output has the edit's value; %v", err)
	}
}

func forEachExecutor(t *testing.T, test func(*testing.T, *keptAddon)) {
	for name, newCommand := range map[string]func(*testing.T) *command{
		"kOps": commandViaKops, "Terraform": commandViaTerraform, "printed commands": commandViaPrintedCommands,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, withKeptAddon(newCommand(t))) })
		})
	}
}

// Each approval ends a process, and only the first has the acceptance.
func TestAKeptEditIsMadeAgainBeforeANodeIsReplaced(t *testing.T) {
	for _, direction := range []journal.Direction{journal.Forward, journal.Back} {
		t.Run(string(direction), func(t *testing.T) {
			forEachExecutor(t, func(t *testing.T, a *keptAddon) {
				a.until(journal.Forward, plan.StepRollControlPlane)
				a.accepted = nil

				result := a.until(direction, "")
				if !a.hasEdit() || a.rollsWithoutEdit > 0 || !strings.Contains(a.trace.String(), "made your edit of "+settingsAddress+" again") {
					t.Errorf("the edit is in place: %t; %d steps have replaced nodes without it\n%s", a.hasEdit(), a.rollsWithoutEdit, a.trace)
				}
				a.wantAccount(result, "Kept in the cluster", false)
			})
		})
	}
}

func TestARunStopsIfAKeptEditCannotBeMadeAgain(t *testing.T) {
	forEachExecutor(t, func(t *testing.T, a *keptAddon) {
		a.refusesPatches.Store(true)

		var result reconcile.Result
		for approve := false; result.Ended == "" || result.Ended == runstate.EndedWaiting; approve = result.Prompt != nil {
			var err error
			result, err = a.once(journal.Forward, approve)
			if result.Ended == "" {
				t.Fatalf("the run has not begun: %v", err)
			}
			a.options.Confirmed = []string{string(result.StepID)}
		}
		allow := regexp.MustCompile(`--allow-change (\S+)`).FindStringSubmatch(result.Why)
		if result.Ended != runstate.EndedStopped || allow == nil || a.rollsWithoutEdit > 0 {
			t.Fatalf("the run ends with %+v, after %d steps that replace nodes without the edit\n%s", result, a.rollsWithoutEdit, a.trace)
		}

		a.options.Allow, a.options.Confirmed = slices.Clone(allow[1:]), nil
		a.wantAccount(a.until(journal.Forward, ""), "Given up", true)
	})
}

func TestARollbackGoesOnIfAKeptEditCannotBeMadeAgain(t *testing.T) {
	forEachExecutor(t, func(t *testing.T, a *keptAddon) {
		a.until(journal.Forward, plan.StepRollControlPlane)
		a.refusesPatches.Store(true)

		result := a.until(journal.Back, "")
		if result.Ended != runstate.EndedRolledBack || !strings.Contains(a.trace.String(), "continuing, although your edit of "+settingsAddress) {
			t.Errorf("the rollback ends with %+v\n%s", result, a.trace)
		}
		a.wantAccount(result, "Given up", true)
	})
}
