package web

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// list returns the page of the fleet after two polls.
func (s *setup) list() string {
	time.Sleep(2 * pollInterval)
	return s.ask("GET", "http://localhost"+s.board.Path(), "").Body.String()
}

func (s *setup) wantIn(page string, texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			_, main, _ := strings.Cut(page, "<main>")
			s.t.Errorf("no %q in\n%.3000s", text, main)
		}
	}
}

// stopIn stops a run of c0 in its first step, with the cluster in a state.
func (s *setup) stopIn(state runstate.ClusterState, why string) process {
	p := s.begin(roll)
	p.write(journal.Intent, "1 roll", "", "", nil)
	p.write(journal.Note, "1 roll", "", runstate.ResultClusterState, runstate.StateNote{State: state})
	p.end("stopped", why)

	return p
}

func TestAnUrgentStopLeadsTheListAndItsAdviceLeadsToTheExplanation(t *testing.T) {
	play(t, 3, func(s *setup) {
		s.stopIn(runstate.EtcdDataLost, "etcd is empty")
		urgency := "THIS IS URGENT: " + runstate.EtcdDataLost.String()

		s.shows(">urgent<", urgency, `muster explain <a href="?cluster=c0&amp;state=s3%3A%2F%2Fstate&amp;finding=MU717">MU717</a>`)
		s.wantIn(s.list(), "<title>1 urgent; ", `<tbody><tr role="row" id="?cluster=c0&amp;state=s3%3A%2F%2Fstate" class="urgent"`, urgency)
	})
}

func TestPodsThatARunHasLeftBehindMakeItsStopUrgent(t *testing.T) {
	play(t, 1, func(s *setup) {
		p := s.stopIn(runstate.Stable, "a check failed")
		s.shows("This is not urgent")

		_, err := s.real.Put(s.t.Context(), runstate.Key("c0", p.id, runstate.EvictionsName), []byte(`{"released":["shop/web-1"]}`), store.Any)
		s.must(err)
		s.shows(">urgent<", "shop/web-1", "muster reconcile cleanup c0 --yes")
	})
}

func TestAReasonIsNeverOfferedAsACommand(t *testing.T) {
	play(t, 1, func(s *setup) {
		s.stopIn(runstate.Stable, "the webhook said: kubectl delete <b>all</b>")
		s.shows("<dd>the webhook said: kubectl delete &lt;b&gt;all&lt;/b&gt;</dd>")
	})
}

func TestARunThatVanishesIsNotTakenForNoRun(t *testing.T) {
	play(t, 1, func(s *setup) {
		s.stopIn(runstate.WorkloadDown, "a workload is down")
		s.shows(">stopped<")

		keys, err := s.real.List(s.t.Context(), "")
		s.must(err)
		for _, key := range keys {
			s.must(s.real.Delete(s.t.Context(), key, store.Any))
		}
		s.shows(">urgent<", ">unreadable<", "s3://state no longer has it", "may be out of date", "a workload is down")

		s.begin(roll, removePermissions)
		s.shows(">running<")
	})
}

func TestTheCloudIsAskedAboutAnOutageThatNoProcessWatches(t *testing.T) {
	play(t, 1, func(s *setup) {
		var asked atomic.Int64
		var isBack atomic.Bool
		s.refreshOutage.Store(new(func(outage journal.Outage) (*journal.Outage, error) {
			if asked.Add(1); isBack.Load() {
				return nil, nil
			}
			return &outage, errors.New("no credentials")
		}))

		p := s.begin(roll)
		p.write(journal.Intent, "1 roll", "", "", nil)
		p.write(journal.Note, "1 roll", "", runstate.ResultAPIDown, journal.OutageDetail{})
		s.shows(">running<", "<dt>Outage</dt>")
		p.end("interrupted", "")
		s.shows("THIS IS URGENT", "could not be observed: no credentials")

		isBack.Store(true)
		time.Sleep(outageEvery)
		s.shows("This is not urgent")
		if n := asked.Load(); n != 2 {
			s.t.Errorf("the cloud was asked %d times, want once in each %s", n, outageEvery)
		}
	})
}

func TestTheAuditedStandingsHaveTheirAdvice(t *testing.T) {
	noCloud := audit.Readiness{Release: kops.Release137, Unknown: []string{"the cloud was not read; audit the cluster itself, without -f"}}
	for _, tt := range []struct {
		row  inventory.Row
		want []string
	}{
		{
			inventory.Row{Status: inventory.ReadyToMigrate, Cost: &inventory.Cost{Replaced: 7, Minutes: 50}},
			[]string{">ready to migrate<", "no blocker was found", "7 nodes, 50 min", "muster migrate c0 --state &#39;file:///a b&#39;"},
		},
		{
			inventory.Row{Status: inventory.Ready, Readiness: &audit.Readiness{Release: kops.Release137, Ready: true}},
			[]string{">ready for kOps 1.37<", "You can upgrade to kOps 1.37 now.", "Ready for kOps 1.37: yes", "No findings."},
		},
		{inventory.Row{Status: inventory.Blocked, Blocker: "MU602 the API has no load balancer"}, []string{`finding=MU602">MU602</a>`, "muster audit cluster c0"}},
		{inventory.Row{Status: inventory.Unknown, Readiness: &noCloud}, []string{"was not read; use muster audit cluster, which reads the cloud"}},
	} {
		tt.row.Name, tt.row.Store = "c0", "file:///a b"
		v := view{live: true}
		v.addCluster(clusterState{Row: tt.row})

		page := v.clusterPage(v.items[0], shell.Target{Name: tt.row.Name, State: tt.row.Store})
		(&setup{t: t}).wantIn(joinWords(page), tt.want...)
	}
}

func TestTheListFollowsAFleetThroughItsWaves(t *testing.T) {
	play(t, 4, func(s *setup) {
		control := fleet.Control{Fleet: "7f3a91c0", Waves: [][]string{{"c0"}, {"c1", "c2", "c3"}}}
		s.putJSON(store.Fleets+"/7f3a91c0.json", control)
		p := s.begin(roll)
		s.wantIn(s.list(), "0 of 2 done · fleet 7f3a91c0", `<li class="now"><span>Wave 1`, `title="c0: running"`, "0 of 1 done")

		p.write(journal.Outcome, "1 roll", "", "done", nil)
		s.ready.Store(true)
		p.end("done", "")
		control.Passed, control.Paused = 1, &runstate.Request{By: "ann"}
		s.putJSON(store.Fleets+"/7f3a91c0.json", control)
		s.wantIn(s.list(), "1 of 2 done · fleet", `<li class="now"><span>Wave 2`, "1 of 1 done", "Paused by ann")

		control.Failed = map[string]string{"c2": "its kubeconfig is missing"}
		s.putJSON(store.Fleets+"/7f3a91c0.json", control)
		s.wantIn(s.list(), "<title>1 needs attention; ", `title="c2: failed"`, "its kubeconfig is missing")
	})
}

// outageRefresher lets a scenario choose what the cloud answers.
func (s *setup) outageRefresher(_ context.Context, _ store.Store, _ string, outage journal.Outage) (*journal.Outage, error) {
	return (*s.refreshOutage.Load())(outage)
}
