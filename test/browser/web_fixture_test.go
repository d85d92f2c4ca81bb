package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/web"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// estate is a state store with audited clusters.
type estate struct {
	t     testing.TB
	store *mem.Store
	rows  []inventory.Row
}

func finding(id, observed string, blocks audit.Stage) audit.Finding {
	rule, _ := audit.RuleOf(id)
	return audit.Finding{ID: id, Severity: rule.Severity, Title: rule.Title, Next: rule.Next, Subject: "nodes-general", Observed: observed, Blocks: blocks}
}

// newEstate has clusters of every standing: of each ten the first five can go, and the next two are stuck.
func newEstate(t testing.TB, clusters int) *estate {
	e := &estate{t: t, store: &mem.Store{Name: "kops-state"}}
	for i := range clusters {
		team := []string{"ci", "search", "payments-eu", "dev"}[i%4]
		r := inventory.Row{
			Name: fmt.Sprintf("%s-%03d.k8s.local", team, i), Store: e.store.URL(), Labels: map[string]string{"team": team},
			Cloud: cluster.AWS, DNSMode: cluster.Gossip, KopsVersion: "1.35.2", Status: inventory.ReadyToMigrate,
			Cost:      &inventory.Cost{Replaced: 4 + i%23, Minutes: 60 + i%23*6},
			Readiness: &audit.Readiness{Release: kops.Release137, Blockers: []string{"the DNS mode is gossip, which kOps 1.37 refuses"}},
			Findings:  []audit.Finding{finding("MU201", "ec2:DescribeInstances on *", audit.Nothing), finding("MU101", "the name ends in .k8s.local", audit.ToKops137)},
			NotSeen:   []string{"the nodes' hosts blocks"},
		}
		switch at := i % 10; {
		case at == 5 || at == 6:
			f := finding([]string{"MU501", "MU602", "MU326", "MU602"}[i%4], "its launch template has no address of the API", audit.ToNone)
			r.Status, r.Blocker, r.Cost, r.Findings[0] = inventory.Blocked, f.ID+" "+f.Title, nil, f
		case i%20 == 7:
			r.Status, r.Blocker, r.Cost.FromSpec = inventory.Unknown, "cannot read the cloud: no credentials", true
		case at >= 7:
			r.Status, r.DNSMode, r.KopsVersion, r.Cost, r.Findings = inventory.Ready, cluster.None, "1.36.2", nil, nil
			r.Readiness = &audit.Readiness{Release: kops.Release137, Ready: true}
		}
		e.rows = append(e.rows, r)
	}
	return e
}

func (e *estate) must(err error) {
	e.t.Helper()
	if err != nil {
		e.t.Fatal(err)
	}
}

func (e *estate) put(key string, v any) {
	data, err := json.Marshal(v)
	e.must(err)
	_, err = e.store.Put(e.t.Context(), key, data, store.Any)
	e.must(err)
}

// waves puts the first clusters into waves of the given sizes, of which one has passed.
func (e *estate) waves(paused *runstate.Request, sizes ...int) {
	c, rest := fleet.Control{Fleet: "7f3a91c0", Passed: 1, Paused: paused}, e.rows
	for _, size := range sizes {
		var names []string
		for ; len(names) < size; rest = rest[1:] {
			if rest[0].Status != inventory.Blocked {
				names = append(names, rest[0].Name)
			}
		}
		c.Waves = append(c.Waves, names)
	}
	e.put("muster-fleets/"+c.Fleet+".json", c)
}

// mover writes a cluster's run into the store, as a process would that holds its lock.
type mover struct {
	journalWriter
	estate *estate
	dir    string
	ahead  []plan.Planned
	saved  int
}

func (e *estate) begin(row int) *mover {
	name, p := e.rows[row].Name, planned().Plan
	p.Problem.Cluster, p.Problem.Starts = name, []plan.Start{{}}
	p.Problem.Groups = append(p.Problem.Groups, plan.Group{Name: "nodes-memory", Role: cluster.RoleNode, Live: map[string]int{"gossip": 12}})
	f := plan.NewFile(p, nil)
	m := &mover{journalWriter: journalWriter{t: e.t, now: time.Now().Add(-time.Hour).UTC()}, estate: e, dir: store.Paths(name).Muster("runs", runstate.RunID(f)), ahead: f.Steps}
	e.put(runstate.LockKey(name), lock.State{Owner: owner, Since: m.now, Expires: time.Now().Add(time.Hour), Token: 1})
	e.put(m.dir+"/plan.json", f)
	m.write(journal.Begun, "", "", "", journal.BegunDetail{Plan: f.ID, Pass: 1, Direction: journal.Forward})
	return m.save()
}

// save stores the journalWriter's new entries with the journalWriter's times.
func (m *mover) save() *mover {
	for ; m.saved < len(m.entries); m.saved++ {
		e := &m.entries[m.saved]
		if m.saved > 0 {
			e.Prev = m.entries[m.saved-1].Hash()
		}
		data, err := json.Marshal(e)
		m.estate.must(err)
		_, err = m.estate.store.Put(m.t.Context(), fmt.Sprintf("%s/journal/%07d.json", m.dir, e.Seq), append(data, '\n'), store.Absent)
		m.estate.must(err)
	}
	return m
}

func (m *mover) steps(n int) *mover {
	for _, s := range m.ahead[:n] {
		key := journal.StepKey(s)
		m.write(journal.Intent, key, "", "", journal.IntentDetail{What: s.Title})
		m.act(key, fmt.Sprint("i-0a1", s.Number), s.Title, "done", 0)
		m.finish(key, []plan.Fact{{Subject: "nodes-general", What: "boot path", Value: "addresses"}, {Subject: "nodes-general", What: "generations", Value: "new old (gossip)"}})
	}
	m.ahead = m.ahead[n:]
	return m.save()
}

// replace begins the next step, and in it an action.
func (m *mover) replace(node string) *mover {
	key := journal.StepKey(m.ahead[0])
	m.write(journal.Intent, key, "", "", nil)
	m.write(journal.Intent, key, node, "", journal.IntentDetail{What: "replace " + node, Group: "nodes-general", Node: node, Replaces: 1})
	return m.save()
}

func (m *mover) stop(node string) {
	m.act(journal.StepKey(m.ahead[0]), node, "replace "+node, "failed", 35)
	m.write(journal.Ended, "", "", "stopped", journal.EndedDetail{Why: "check of " + node + " failed: the API did not respond for 1.2 s"})
	m.save()
}

// release frees the cluster's lock, as a process does that exits.
func (m *mover) release() {
	m.estate.must(m.estate.store.Delete(m.t.Context(), runstate.LockKey(strings.Split(m.dir, "/")[0]), store.Any))
}

// serve serves the estate until stop is called, and returns a tab for it.
func (e *estate) serve(browser context.Context) (s sheet, stop func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	e.must(err)
	address, stop := e.serveOn(l)
	s = open(e.t, browser, "")
	s.url = address
	s.setScreen(1280, "light", "screen")
	return s, stop
}

func (e *estate) serveOn(l net.Listener) (address string, stop func()) {
	board := web.New(web.Config{
		Inventory: inventory.Config{Stores: []store.Store{e.store}},
		Take:      func(context.Context, inventory.Config) ([]inventory.Row, error) { return e.rows, nil },
		Shell:     func(state, name string) shell.Target { return shell.Target{Name: name, State: state} },
	})
	ctx, stop := context.WithCancel(e.t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { board.Serve(ctx, l) })
	e.t.Cleanup(serving.Wait)
	return "http://" + l.Addr().String() + board.Path(), stop
}

// page returns the query of a cluster's page.
func (e *estate) page(row int) string {
	return "?" + url.Values{"cluster": {e.rows[row].Name}, "state": {e.store.URL()}}.Encode()
}

// visit opens a page and waits until it is live and says some things.
func (s sheet) visit(query string, texts ...string) {
	s.t.Helper()
	s.do(chromedp.Navigate(s.url + query))
	s.until(`document.getElementById('link').textContent === 'live'`)
	s.wantText(texts...)
}

// wantText waits until a page shows each text.
func (s sheet) wantText(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		s.until(fmt.Sprintf(`document.body.innerText.includes(%q)`, text))
	}
}

// until waits for a condition, also across a navigation.
func (s sheet) until(condition string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, limit)
	defer cancel()
	for ; ; time.Sleep(100 * time.Millisecond) {
		met, err := chromedp.Run(ctx, chromedp.Evaluate[bool](condition))
		if met {
			return
		}
		if ctx.Err() != nil {
			s.t.Fatalf("never: %s (%v); the page says\n%.1500s", condition, err, eval[string](s, `document.body.innerText`))
		}
	}
}
