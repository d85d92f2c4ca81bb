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
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
)

// A run in each state looks the same in status, report, web and fleet status, as text and as JSON.
func TestAllViewsShowTheSameStateOfARun(t *testing.T) {
	file := examplePlan(t)
	var (
		approval = slices.IndexFunc(file.Steps, func(s plan.Planned) bool { return s.Hold })
		undo     = []plan.Planned{{Number: 1, ID: "undo", Title: "undo it"}}
		forward  = report.Begun{Leg: 1, Direction: report.Forward}
		back     = report.Begun{Leg: 2, Direction: report.Back, Steps: undo}
		partly   = report.Begun{Leg: 2, Direction: report.Back, Steps: undo, After: 1}
		abort    = report.Begun{Leg: 2, Direction: report.Abort, Steps: undo}
		inStep3  = func(s *runScene) { s.past(forward, 2, true) }
		onward   reconcile.Config
		nothing  reconcile.Action
		failing  = reconcile.Action{Do: func(context.Context, func(string)) error { return errors.New("the cloud refused") }}
		manual   = reconcile.Action{Person: true, Gates: []reconcile.Gate{{Name: "it is done", Check: func(context.Context) (report.Verdict, string) {
			return report.Fail, "not yet"
		}}}}
	)
	cases := []struct {
		name    string
		state   report.State
		command string // that status suggests
		setUp   func(*runScene)
	}{
		{"in an action", report.StateRunning, "reconcile pause", func(s *runScene) { inStep3(s); s.startBusy(onward) }},
		{"a process waits for approval", report.StateAwaitingApproval, "reconcile approve", func(s *runScene) {
			s.past(forward, approval, false)
			s.start(onward, nothing)
			s.await("the process waits", func() bool { return strings.Contains(s.muster("journal"), "waits for approval") })
		}},
		{"exited to wait for approval", report.StateAwaitingApproval, "reconcile cluster", func(s *runScene) { s.past(forward, approval, false); s.run(onward, nothing) }},
		{"exited, and approved since", report.StateNotRunning, "reconcile cluster", func(s *runScene) {
			s.past(forward, approval, false)
			s.run(onward, nothing)
			s.muster("reconcile approve")
		}},
		{"a process waits for a manual step", report.StateAwaitingManual, "", func(s *runScene) { inStep3(s); s.start(onward, manual) }},
		{"exited for a manual step", report.StateAwaitingManual, "reconcile cluster", func(s *runScene) { inStep3(s); s.run(onward, manual) }},
		{"paused during an action", report.StatePausing, "reconcile resume", func(s *runScene) { inStep3(s); s.startBusy(onward); s.muster("reconcile pause") }},
		{"a process is paused", report.StatePaused, "reconcile resume", func(s *runScene) {
			inStep3(s)
			s.muster("reconcile pause")
			s.start(onward, nothing)
			s.await("the process is paused", func() bool { return strings.Contains(s.muster("journal"), "paused") })
		}},
		{"exited at a pause", report.StatePaused, "reconcile resume", func(s *runScene) { inStep3(s); s.muster("reconcile pause"); s.run(onward, nothing) }},
		{"an action failed", report.StateStopped, "reconcile cluster", func(s *runScene) { inStep3(s); s.run(onward, failing) }},
		{"interrupted", report.StateInterrupted, "reconcile cluster", func(s *runScene) { inStep3(s); s.startBusy(onward)() }},
		{"killed", report.StateNotRunning, "reconcile cluster", inStep3},
		{"killed, and still locked", report.StateNotRunning, "reconcile unlock", func(s *runScene) {
			inStep3(s)
			dead := regexp.MustCompile(`\d+$`).ReplaceAllString(lock.Self(), "99999999")
			_, err := lock.Acquire(s.t.Context(), s.store, reconcile.LockKey(s.name()), dead, "a test")
			s.must(err)
		}},
		{"in a rollback", report.StateRollingBack, "reconcile pause", func(s *runScene) {
			inStep3(s)
			s.past(back, 0, true)
			s.startBusy(reconcile.Config{Direction: report.Back})
		}},
		{"asked to abort", report.StateAborting, "", func(s *runScene) { inStep3(s); s.startBusy(onward); s.muster("reconcile abort --yes") }},
		{"in an abort", report.StateAborting, "", func(s *runScene) {
			inStep3(s)
			s.past(abort, 0, true)
			s.startBusy(reconcile.Config{Direction: report.Abort})
		}},
		{"rolled back to step 1", report.StatePartlyRolledBack, "reconcile cluster", func(s *runScene) {
			inStep3(s)
			s.past(partly, 0, true)
			s.run(reconcile.Config{Direction: report.Back, To: 1}, nothing)
		}},
		{"rolled back", report.StateRolledBack, "plan", func(s *runScene) {
			inStep3(s)
			s.past(back, 0, true)
			s.run(reconcile.Config{Direction: report.Back}, nothing)
		}},
		{"aborted", report.StateAborted, "plan", func(s *runScene) {
			inStep3(s)
			s.past(abort, 0, true)
			s.run(reconcile.Config{Direction: report.Abort}, nothing)
		}},
		{"done", report.StateDone, "report cluster", func(s *runScene) { s.past(forward, len(file.Steps)-1, true); s.run(onward, nothing) }},
	}
	covered := map[report.State]bool{report.StateNotStarted: true} // see below
	for _, tt := range cases {
		covered[tt.state] = true
		t.Run(tt.name, func(t *testing.T) {
			s := newRunScene(t, file)
			tt.setUp(s)
			s.compareViews(tt.state)
			if text := s.muster("reconcile status"); !strings.Contains(text, " muster "+tt.command) {
				t.Errorf("status does not suggest muster %s:\n%s", tt.command, text)
			}
		})
	}
	for _, state := range report.States() {
		if !covered[state] {
			t.Errorf("no case has the state %q", state)
		}
	}
	t.Run("not started", func(t *testing.T) { // status and web show no run before the journal's first entry
		s := newRunScene(t, file)
		inReport, inFleet := s.stateIn("report cluster --run "+reconcile.RunID(file)), s.stateIn("fleet status")
		if inReport.State != report.StateNotStarted || inFleet != inReport {
			t.Errorf("the report has %+v, and fleet status %+v", inReport, inFleet)
		}
	})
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
	found, err := plan.Find(t.Context(), plan.FromSpec(spec, cluster.Release135, plan.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	return plan.Seal(found, nil)
}

// ages grow while the views are read one after the other.
var ages = regexp.MustCompile(` \((less than )?\d+ min( ago)?\)`)

func (s *runScene) compareViews(want report.State) {
	var state report.RunState
	s.await("status has the state "+want.String(), func() bool { state = s.stateIn("reconcile status"); return state.State == want })
	if state.Since.IsZero() {
		s.t.Error("the state has no time")
	}
	for _, command := range []string{"report cluster", "fleet status"} {
		if got := s.stateIn(command); got != state {
			s.t.Errorf("%s -o json has %+v, and status %+v", command, got, state)
		}
	}
	status := s.muster("reconcile status")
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
func (s *runScene) stateIn(command string) report.RunState {
	var out struct {
		report.RunState
		Clusters []report.RunState
	}
	s.must(json.Unmarshal([]byte(s.muster(command+" -o json")), &out))
	if len(out.Clusters) > 0 {
		return out.Clusters[0]
	}
	return out.RunState
}

// webPage returns the cluster's page, once it shows the run.
func (s *runScene) webPage() (page string) {
	board := web.New(web.Config{
		Inventory: inventory.Config{Stores: []store.Store{s.store}},
		Args:      func(_, name string) string { return name },
		Take: func(context.Context, inventory.Config) ([]inventory.Row, error) {
			return []inventory.Row{{Name: s.name(), Store: s.store.URL(), Standing: inventory.Unknown}}, nil
		},
	})
	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = board.Run(ctx) }) // it ends with its context
	address := "http://localhost/?" + url.Values{"cluster": {s.name()}, "state": {s.store.URL()}}.Encode()
	s.await("web shows the run", func() bool {
		answer := httptest.NewRecorder()
		board.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, address, nil))
		_, page, _ = strings.Cut(html.UnescapeString(answer.Body.String()), "<main>")
		return strings.Contains(page, "Instance groups")
	})
	return page
}

func (s *runScene) await(what string, holds func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("never: %s; status prints\n%s", what, s.muster("reconcile status"))
		}
	}
}
