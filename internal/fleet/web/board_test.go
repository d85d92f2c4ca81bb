package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/shell"
)

// setup is a board of the clusters c0, c1 and so on, and the store as the board sees it.
type setup struct {
	store.Store // nil, so that a write panics
	real        mem.Store
	t           *testing.T
	board       *Board
	reads       atomic.Int64
	denied      atomic.Bool
	ready       atomic.Bool // the audits' results

	refreshOutage atomic.Pointer[func(journal.Outage) (*journal.Outage, error)]
}

func (s *setup) URL() string { return "s3://state" }

func (s *setup) Get(ctx context.Context, key string) (store.Object, error) {
	s.reads.Add(1)
	return s.real.Get(ctx, key)
}

func (s *setup) List(ctx context.Context, prefix string) ([]string, error) {
	s.reads.Add(1)
	return s.real.List(ctx, prefix)
}

func (s *setup) Names(ctx context.Context, prefix string) ([]string, error) {
	if s.reads.Add(1); s.denied.Load() {
		return nil, store.ErrDenied
	}
	return s.real.Names(ctx, prefix)
}

// play runs a scenario in a synctest bubble. Without clusters the store is a lab's.
func play(t *testing.T, clusters int, scenario func(*setup)) {
	synctest.Test(t, func(t *testing.T) {
		s := &setup{t: t}
		cfg := Config{Shell: func(_, name string) shell.Target { return shell.Target{Name: name} }, Labs: []store.Store{s}, RefreshOutage: s.outageRefresher}
		if clusters > 0 {
			cfg.Inventory.Stores, cfg.Labs = cfg.Labs, nil
		}
		cfg.Take = func(context.Context, inventory.Config) (rows []inventory.Row, _ error) {
			standing := inventory.ReadyToMigrate
			if s.ready.Load() {
				standing = inventory.Ready
			}
			for i := range clusters {
				rows = append(rows, inventory.Row{Name: fmt.Sprint("c", i), Store: s.URL(), Status: standing})
			}
			return rows, nil
		}
		s.board = New(cfg)
		go s.board.Run(t.Context())
		time.Sleep(pollInterval / 2) // the scenario continues between polls
		scenario(s)
	})
}

func (s *setup) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *setup) ask(method, url, version string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, url, nil)
	r.Header.Set("If-None-Match", version)
	s.board.ServeHTTP(w, r)
	return w
}

// joinWords removes the markup between the words of commands.
func joinWords(page string) string { return strings.ReplaceAll(page, "</span> <span>", " ") }

func (s *setup) putJSON(key string, v any) {
	data, err := json.Marshal(v)
	s.must(err)
	_, err = s.real.Put(s.t.Context(), key, data, store.Any)
	s.must(err)
}

// shows checks what the page of c0 says after two polls.
func (s *setup) shows(texts ...string) {
	s.t.Helper()
	url := "http://localhost" + s.board.Path() + id{s.URL(), "c0"}.href()
	s.ask("GET", url, "")
	time.Sleep(2 * pollInterval)
	_, got, _ := strings.Cut(s.ask("GET", url, "").Body.String(), "<main>")
	got = joinWords(got)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			s.t.Fatalf("no %q in\n%.3000s", text, got)
		}
	}
}

// process writes the journal of a run of c0.
type process struct {
	*setup
	id      string
	lock    *lock.Lock
	journal *journal.Journal
}

func (s *setup) begin(steps ...plan.Planned) process {
	f := plan.NewFile(plan.Plan{Problem: plan.Problem{
		Cluster: "c0", To: "none", Via: plan.Kops, Endpoints: plan.Balancer, Starts: []plan.Start{{}},
		Groups: []plan.Group{{Name: "nodes", Live: map[string]int{"gossip": 2}}, {Name: "empty"}},
	}, Steps: steps}, nil)
	ctx, p := s.t.Context(), process{setup: s, id: runstate.RunID(f)}
	dir := store.Paths("c0").Muster("runs", p.id)
	data, err := f.JSON()
	s.must(err)
	p.lock, err = lock.Acquire(ctx, &s.real, runstate.LockKey("c0"), "ci", "test")
	s.must(err)
	_, err = s.real.Put(ctx, path.Join(dir, "plan.json"), data, store.Any)
	s.must(err)
	time.Sleep(2 * pollInterval) // the board sees the run before its first entry
	p.journal, err = journal.Open(ctx, &s.real, path.Join(dir, "journal"))
	s.must(err)
	p.write(journal.Begun, "", "", "", journal.BegunDetail{Plan: f.ID, Pass: 1, Direction: journal.Forward})
	return p
}

func (p process) write(kind journal.Kind, step, action, result string, detail any) {
	data, err := json.Marshal(detail)
	p.must(err)
	_, err = p.journal.Append(p.t.Context(), journal.Writer{By: p.lock.Owner(), Token: p.lock.Token()}, journal.Entry{Kind: kind, Step: step, Action: action, Result: result, Detail: data})
	p.must(err)
}

func (p process) end(result, why string) {
	p.write(journal.Ended, "", "", result, journal.EndedDetail{Why: why})
	p.must(p.lock.Release(p.t.Context()))
}

var (
	roll              = plan.Planned{Number: 1, ID: "roll", Title: "replace workers"}
	removePermissions = plan.Planned{Number: 2, ID: "narrow", Title: "narrow the role", NeedsApproval: true}
)

func TestAClusterIsFollowedFromItsAuditToTheNext(t *testing.T) {
	play(t, 1, func(s *setup) {
		s.shows(">ready to migrate<", "muster migrate c0")
		p := s.begin(roll, removePermissions)
		p.write(journal.Intent, "1 roll", "", "", nil)
		p.write(journal.Intent, "1 roll", "a", "", journal.IntentDetail{What: "replace i-a", Group: "nodes", Replaces: 1})
		s.shows(">running<", "replace i-a, begun at", "0 of 2 replaced", "<dd>step 1 (roll), replace workers", "muster reconcile pause c0")

		p.write(journal.Outcome, "1 roll", "a", "done", nil)
		p.write(journal.Outcome, "1 roll", "", "done", journal.OutcomeDetail{Facts: []plan.Fact{{Subject: "nodes", What: "generations", Value: "new old"}}})
		s.shows(">waiting for approval<", "Waiting for approval since 00:00 UTC", "Check first", "muster approve c0 --step 2", "1 of 2 replaced", "new old")

		s.must(runstate.UpdateControl(s.t.Context(), &s.real, "c0", p.id, func(c *runstate.Control) { c.Paused = &runstate.Request{By: "ops", Why: "lunch"} }))
		s.shows(">paused<", "by ops: lunch")

		s.ready.Store(true)
		p.write(journal.Outcome, "2 narrow", "", "done", nil)
		p.end("done", "")
		s.shows(">ready for kOps 1.37<", "Last run", "muster report cluster c0")

		s.begin(roll).end("stopped", "a gate failed")
		s.shows(">stopped<", "a gate failed")
	})
}

func TestAPageShowsTheAgeOfItsProbes(t *testing.T) {
	play(t, 1, func(s *setup) {
		p := s.begin(roll, removePermissions)
		probes := probe.Availability{Path: "name", ProbeSource: "operator", Sent: 5400, Timeline: []probe.Cell{{At: time.Now().Unix(), Sent: 5400}}}
		p.write(journal.Outcome, "1 roll", "", "done", journal.OutcomeDetail{Availability: []probe.Availability{probes}})
		time.Sleep(13 * time.Minute)
		s.shows("5,400 probes, 0 failed", "the newest is from 00:00 UTC (13 min ago)")
	})
}

func TestWhatIsNoLongerKnownIsNotShownAsMoving(t *testing.T) {
	play(t, 0, func(s *setup) {
		s.shows("No such cluster")
		s.begin(roll)
		s.shows(">running<")
		s.denied.Store(true)
		s.shows(">unreadable<", "s3://state may be out of date: denied")
		s.denied.Store(false)
		time.Sleep(lock.LeaseDuration)
		s.shows(">not running<", `role="alert"></div>`)
	})
}

func TestReadsGrowNeitherWithTheFleetNorWithAJournalAndStopWithoutReaders(t *testing.T) {
	play(t, 500, func(s *setup) {
		p := s.begin(roll)
		for range 100 {
			p.write(journal.Gate, "1 roll", "", "pass", nil)
		}
		s.shows(">running<")
		const polls = 20
		s.reads.Store(0)
		time.Sleep(polls * pollInterval)
		if got := s.reads.Load(); got < 500 || got > polls*(idlePerPoll+5) {
			s.t.Errorf("%d reads in %d polls; want one of each cluster, and a few a poll of the one that moves", got, polls)
		}
		time.Sleep(viewerTimeout)
		s.reads.Store(0)
		time.Sleep(time.Hour)
		if got := s.reads.Load(); got > 0 {
			s.t.Errorf("%d reads while nobody looked", got)
		}
		s.ready.Store(true)
		s.shows(">not running<")
		if got := s.ask("GET", "http://localhost"+s.board.Path(), "").Body.String(); !strings.Contains(got, "499 of 500 clusters ready") {
			s.t.Error("the fleet was not audited again when somebody came back")
		}
	})
}

func TestAnswers(t *testing.T) {
	play(t, 30, func(s *setup) {
		version := s.ask("GET", "http://localhost"+s.board.Path(), "").Header().Get("ETag")
		time.Sleep(3 * pollInterval)
		for _, tt := range []struct {
			method, url, version string
			want                 int
		}{
			{"GET", "http://[::1]:8000" + s.board.Path(), "", http.StatusOK},
			{"GET", "http://127.0.0.1:7949" + s.board.Path(), version, http.StatusNotModified},
			{"GET", "http://localhost/", "", http.StatusNotFound},
			{"GET", "http://localhost" + New(Config{}).Path(), "", http.StatusNotFound},
			{"POST", "http://localhost" + s.board.Path(), "", http.StatusMethodNotAllowed},
			{"GET", "http://localhost.example/", "", http.StatusForbidden},
		} {
			if got := s.ask(tt.method, tt.url, tt.version).Code; got != tt.want {
				s.t.Errorf("%s %s: %d; want %d", tt.method, tt.url, got, tt.want)
			}
		}
	})
}
