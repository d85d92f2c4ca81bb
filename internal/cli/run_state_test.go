package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// A run in each state looks the same in status, report, web and fleet status, as text and as JSON.
func TestAllViewsShowTheSameStateOfARun(t *testing.T) {
	file := examplePlan(t)
	var (
		approval = slices.IndexFunc(file.Steps, func(s plan.Planned) bool { return s.NeedsApproval })
		undo     = []plan.Planned{{Number: 1, ID: "undo", Title: "undo it"}}
		forward  = journal.BegunDetail{Pass: 1, Direction: journal.Forward}
		back     = journal.BegunDetail{Pass: 2, Direction: journal.Back, Steps: undo}
		partly   = journal.BegunDetail{Pass: 2, Direction: journal.Back, Steps: undo, After: 1}
		abort    = journal.BegunDetail{Pass: 2, Direction: journal.Abort, Steps: undo}
		inStep3  = func(s *runSetup) { s.past(forward, 2, true) }
		onward   reconcile.Config
		nothing  reconcile.Action
		failing  = reconcile.Action{Do: func(context.Context, func(string)) error { return errors.New("the cloud refused") }}
		manual   = reconcile.Action{Manual: true, Gates: []reconcile.Gate{{Name: "it is done", Check: func(context.Context) (journal.Verdict, string) {
			return journal.Fail, "not yet"
		}}}}
	)
	cases := []struct {
		name    string
		state   journal.State
		command string // that status suggests
		setUp   func(*runSetup)
	}{
		{"in an action", journal.StateRunning, "reconcile pause", func(s *runSetup) { inStep3(s); s.startBusy(onward) }},
		{"a process waits for approval", journal.StateAwaitingApproval, "approve", func(s *runSetup) {
			s.past(forward, approval, false)
			s.start(onward, nothing)
			s.await("the process waits", func() bool { return strings.Contains(s.muster("journal"), "waits for approval") })
		}},
		{"exited to wait for approval", journal.StateAwaitingApproval, "migrate", func(s *runSetup) { s.past(forward, approval, false); s.run(onward, nothing) }},
		{"exited, and approved since", journal.StateNotRunning, "migrate", func(s *runSetup) {
			s.past(forward, approval, false)
			s.run(onward, nothing)
			s.muster("approve")
		}},
		{"a process waits for a manual step", journal.StateAwaitingManual, "", func(s *runSetup) { inStep3(s); s.start(onward, manual) }},
		{"exited for a manual step", journal.StateAwaitingManual, "migrate", func(s *runSetup) { inStep3(s); s.run(onward, manual) }},
		{"paused during an action", journal.StatePausing, "reconcile resume", func(s *runSetup) { inStep3(s); s.startBusy(onward); s.muster("reconcile pause") }},
		{"a process is paused", journal.StatePaused, "reconcile resume", func(s *runSetup) {
			inStep3(s)
			s.muster("reconcile pause")
			s.start(onward, nothing)
			s.await("the process is paused", func() bool { return strings.Contains(s.muster("journal"), "paused") })
		}},
		{"exited at a pause", journal.StatePaused, "reconcile resume", func(s *runSetup) { inStep3(s); s.muster("reconcile pause"); s.run(onward, nothing) }},
		{"an action failed", journal.StateStopped, "migrate", func(s *runSetup) { inStep3(s); s.run(onward, failing) }},
		{"interrupted", journal.StateInterrupted, "migrate", func(s *runSetup) { inStep3(s); s.startBusy(onward)() }},
		{"killed", journal.StateNotRunning, "migrate", inStep3},
		{"killed, and still locked", journal.StateNotRunning, "reconcile unlock", func(s *runSetup) {
			inStep3(s)
			dead := regexp.MustCompile(`\d+$`).ReplaceAllString(lock.Self(), "99999999")
			_, err := lock.Acquire(s.t.Context(), s.store, runstate.LockKey(s.name()), dead, "a test")
			s.must(err)
		}},
		{"in a rollback", journal.StateRollingBack, "reconcile pause", func(s *runSetup) {
			inStep3(s)
			s.past(back, 0, true)
			s.startBusy(reconcile.Config{Direction: journal.Back})
		}},
		{"asked to abort", journal.StateAborting, "", func(s *runSetup) { inStep3(s); s.startBusy(onward); s.muster("reconcile abort --yes") }},
		{"in an abort", journal.StateAborting, "", func(s *runSetup) {
			inStep3(s)
			s.past(abort, 0, true)
			s.startBusy(reconcile.Config{Direction: journal.Abort})
		}},
		{"rolled back to step 1", journal.StatePartlyRolledBack, "reconcile cluster", func(s *runSetup) {
			inStep3(s)
			s.past(partly, 0, true)
			s.run(reconcile.Config{Direction: journal.Back, To: 1}, nothing)
		}},
		{"rolled back", journal.StateRolledBack, "migrate", func(s *runSetup) {
			inStep3(s)
			s.past(back, 0, true)
			s.run(reconcile.Config{Direction: journal.Back}, nothing)
		}},
		{"aborted", journal.StateAborted, "migrate", func(s *runSetup) {
			inStep3(s)
			s.past(abort, 0, true)
			s.run(reconcile.Config{Direction: journal.Abort}, nothing)
		}},
		{"done", journal.StateDone, "report cluster", func(s *runSetup) { s.past(forward, len(file.Steps)-1, true); s.run(onward, nothing) }},
	}
	covered := map[journal.State]bool{journal.StateNotStarted: true} // see below
	for _, tt := range cases {
		covered[tt.state] = true
		t.Run(tt.name, func(t *testing.T) {
			s := newRunSetup(t, file)
			tt.setUp(s)
			s.compareViews(tt.state)
			if text := s.muster("status"); !strings.Contains(text, " muster "+tt.command) {
				t.Errorf("status does not suggest muster %s:\n%s", tt.command, text)
			}
		})
	}
	for _, state := range journal.States() {
		if !covered[state] {
			t.Errorf("no case has the state %q", state)
		}
	}
	t.Run("not started", func(t *testing.T) { // status and web show no run before the journal's first entry
		s := newRunSetup(t, file)
		inReport, inFleet := s.stateIn("report cluster --run "+runstate.RunID(file)), s.stateIn("fleet status")
		if inReport.State != journal.StateNotStarted || inFleet != inReport {
			t.Errorf("the report has %+v, and fleet status %+v", inReport, inFleet)
		}
	})
}

func TestStatusDoesNotAdviseAResumeThatWouldBeRefused(t *testing.T) {
	data, err := os.ReadFile(filepath.Join(root, "test", "compat", "testdata", "6817821", "plan-none.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file, err := plan.Read(t.Context(), "plan-none.yaml", data, "")
	if err != nil {
		t.Fatal(err)
	}
	s := newRunSetup(t, file)
	s.past(journal.BegunDetail{Pass: 1, Direction: journal.Forward}, 1, true)
	text := s.muster("status")
	if strings.Contains(text, "muster reconcile cluster") || !strings.Contains(text, "muster reconcile abort") || !strings.Contains(text, "finds the plan unsafe") {
		t.Errorf("want the reason and the abort, and no resume:\n%s", text)
	}
}

func examplePlan(t *testing.T) plan.File {
	manifest := filepath.Join(root, "examples", "atlas.k8s.local.yaml")
	data, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	spec, err := cluster.Parse(manifest, data)
	if err != nil {
		t.Fatal(err)
	}
	found, err := plan.Find(t.Context(), problem.FromSpec(spec, kops.Release135, plan.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	return plan.NewFile(found, nil)
}

// ages grow while the views are read one after the other.
var ages = regexp.MustCompile(` \((less than )?\d+ min( ago)?\)`)

func (s *runSetup) compareViews(want journal.State) {
	var state journal.RunState
	s.await("status has the state "+want.String(), func() bool { state = s.stateIn("status"); return state.State == want })
	if state.Since.IsZero() {
		s.t.Error("the state has no time")
	}
	for _, command := range []string{"report cluster", "fleet status"} {
		if got := s.stateIn(command); got != state {
			s.t.Errorf("%s -o json has %+v, and status %+v", command, got, state)
		}
	}
	status := s.muster("status")
	s.t.Log("\n" + status)
	summary, _, _ := strings.Cut(ages.ReplaceAllString(status, ""), "\n")
	if !strings.HasPrefix(strings.ToLower(summary), want.String()+" ") {
		s.t.Errorf("status begins with %q; want the state %q", summary, want)
	}
	page, fleet := s.webPage(), s.muster("fleet status")
	views := map[string]string{"status": status, "report": s.muster("report cluster"), "HTML report": html.UnescapeString(s.muster("report cluster -o html")), "web": page}
	for name, text := range views {
		if text = ages.ReplaceAllString(text, ""); !strings.Contains(text, summary) || !strings.Contains(text, state.Reason) {
			s.t.Errorf("%s lacks %q or %q:\n%s", name, summary, state.Reason, text)
		}
	}
	if !want.Final() && !strings.Contains(page, `data-word="`+want.String()+`"`) {
		s.t.Errorf("the badge of the web page is not %q:\n%s", want, page)
	}
	if row := regexp.MustCompile(s.name() + ` +\d+/\d+ +(failed \()?` + want.String()); !row.MatchString(fleet) {
		s.t.Errorf("fleet status does not match %s:\n%s", row, fleet)
	}
}

// stateIn returns the state in the JSON of a command.
func (s *runSetup) stateIn(command string) journal.RunState {
	var out struct {
		journal.RunState
		Clusters []journal.RunState
	}
	s.must(json.Unmarshal([]byte(s.muster(command+" -o json")), &out))
	if len(out.Clusters) > 0 {
		return out.Clusters[0]
	}
	return out.RunState
}

// webPage returns the cluster's page, once it shows the run.
func (s *runSetup) webPage() (page string) {
	board := web.New(web.Config{
		Inventory: inventory.Config{Stores: []store.Store{s.store}},
		Shell:     func(_, name string) shell.Target { return shell.Target{Name: name} },
		Take: func(context.Context, inventory.Config) ([]inventory.Row, error) {
			return []inventory.Row{{Name: s.name(), Store: s.store.URL(), Status: inventory.Unknown}}, nil
		},
	})
	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = board.Run(ctx) }) // it ends with its context
	address := "http://localhost" + board.Path() + "?" + url.Values{"cluster": {s.name()}, "state": {s.store.URL()}}.Encode()
	s.await("web shows the run", func() bool {
		answer := httptest.NewRecorder()
		board.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, address, nil))
		_, page, _ = strings.Cut(html.UnescapeString(answer.Body.String()), "<main>")
		return strings.Contains(page, "Instance groups")
	})
	return page
}

func (s *runSetup) await(what string, isMet func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !isMet(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("never: %s; status prints\n%s", what, s.muster("status"))
		}
	}
}
