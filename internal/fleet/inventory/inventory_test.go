package inventory

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// put stores a gossip cluster with one control-plane node.
func put(t testing.TB, st store.Store, name, labels string, workers int) {
	t.Helper()
	const group = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: %s}\nspec: {role: %s, minSize: %d, maxSize: %[3]d, subnets: [a]}\n"
	layout := store.Paths(name + ".k8s.local")
	for key, text := range map[string]string{
		layout.Config(): fmt.Sprintf(`apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: %s, labels: {%s}}
spec:
  cloudProvider: aws
  cloudLabels: {env: dev}
  api: {loadBalancer: {class: Network, type: Public}}
  subnets: [{name: a, cidr: 10.9.0.0/20, zone: us-east-1a, type: Public}]
`, layout, labels),
		layout.Group("control-plane"): fmt.Sprintf(group, "control-plane", "Master", 1),
		layout.Group("nodes"):         fmt.Sprintf(group, "nodes", "Node", workers),
		layout.KopsVersion():          "1.35.2",
	} {
		if _, err := st.Put(t.Context(), key, []byte(text), store.Any); err != nil {
			t.Fatal(err)
		}
	}
}

// taken runs Take and joins the result of the function of for each row into one line.
func taken(t testing.TB, c Config, of func(Row) any) string {
	t.Helper()
	rows, err := Take(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, r := range rows {
		words = append(words, fmt.Sprint(of(r)))
	}
	return strings.ReplaceAll(strings.Join(words, " "), ".k8s.local", "")
}

func TestSelection(t *testing.T) {
	st := &mem.Store{}
	put(t, st, "ci-1", "team: search", 2)
	put(t, st, "ci-2", "", 2)
	put(t, st, "shop", "team: pay, env: prod", 2)
	for _, tt := range []struct{ names, labels, clouds, dnsModes, want string }{
		{want: "ci-1 ci-2 shop"},
		{names: "ci-[2-9]* shop.k8s.local", want: "ci-2 shop"},
		{labels: "env=dev", want: "ci-1 ci-2"},
		{labels: "env==dev team", want: "ci-1"},
		{labels: "team!=pay", want: "ci-1 ci-2"},
		{labels: "!team", want: "ci-2"},
		{labels: "team="},
		{names: "s*", clouds: "gce AWS", dnsModes: "gossip", want: "shop"},
		{clouds: "gce"},
		{dnsModes: "hybrid None"},
	} {
		sel, err := ParseSelector(strings.Fields(tt.names), strings.Fields(tt.labels), strings.Fields(tt.clouds), strings.Fields(tt.dnsModes))
		if err != nil {
			t.Fatal(err)
		}
		if got := taken(t, Config{Stores: []store.Store{st}, Select: sel}, func(r Row) any { return r.Name }); got != tt.want {
			t.Errorf("%+v selects %q", tt, got)
		}
	}
}

func TestOnlyClustersOfOneShapeShareACost(t *testing.T) {
	st := &mem.Store{}
	for name, workers := range map[string]int{"a": 2, "b": 7, "c": 2} {
		put(t, st, name, "", workers)
	}
	if got := taken(t, Config{Stores: []store.Store{st}}, func(r Row) any { return r.Cost.Replaced }); got != "3 8 3" {
		t.Errorf("nodes replaced: %s; want 3 8 3", got)
	}
}

// hanging is a store that never answers for keys with a prefix.
type hanging struct {
	store.Store
	prefix string
}

func (h hanging) wait(ctx context.Context, key string) {
	if strings.HasPrefix(key, h.prefix) {
		<-ctx.Done()
	}
}

func (h hanging) Get(ctx context.Context, key string) (store.Object, error) {
	h.wait(ctx, key)
	return h.Store.Get(ctx, key)
}

func (h hanging) Names(ctx context.Context, prefix string) ([]string, error) {
	h.wait(ctx, prefix)
	return h.Store.Names(ctx, prefix)
}

func TestWhatCannotBeReadHidesNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &mem.Store{}
		put(t, st, "broken", "[", 2)
		put(t, st, "fine", "", 2)
		put(t, st, "silent", "", 2)
		dead := hanging{&mem.Store{Name: "dead"}, ""}
		got := taken(t, Config{Stores: []store.Store{dead, hanging{st, "silent"}}}, func(r Row) any { return r.Name + ":" + string(r.Status) })
		if want := ":unread broken:unread fine:unknown silent:unread"; got != want {
			t.Errorf("got %q; want %q", got, want)
		}
		if _, err := Take(t.Context(), Config{Stores: []store.Store{dead}}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without any store: %v; want its error", err)
		}
	})
}

func TestReadsAreBoundedAndCanBeInterrupted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := &mem.Store{}
		for i := range 10 {
			put(t, st, fmt.Sprint("c", i), "", 2)
		}
		ctx, interrupt := context.WithCancel(t.Context())
		go func() {
			synctest.Wait()
			interrupt()
		}()
		var observations atomic.Int32
		_, err := Take(ctx, Config{Stores: []store.Store{st}, Parallel: 3, Observe: func(ctx context.Context, _ *observe.Cluster) error {
			observations.Add(1)
			<-ctx.Done()
			return ctx.Err()
		}})
		if !errors.Is(err, context.Canceled) || observations.Load() != 3 {
			t.Errorf("%v after %d looks; want an interrupt after 3", err, observations.Load())
		}
	})
}

func TestStandings(t *testing.T) {
	steps := plan.Plan{Steps: make([]plan.Planned, 1)}
	seen := audit.Input{Cloud: &cloud.Observation{}}
	undecided := seen
	undecided.Plan.Undecided = "x"
	for name, tt := range map[string]struct {
		v       verdict.Verdict
		unknown []string
		want    Status
		remark  string
	}{
		"it can start":                    {verdict.Verdict{Input: seen, Plan: steps}, nil, ReadyToMigrate, ""},
		"its API was not read":            {verdict.Verdict{Input: seen, Plan: steps, Unread: []string{"budgets: why"}}, nil, ReadyToMigrate, "not checked: budgets"},
		"a blocker goes first":            {verdict.Verdict{Input: seen, Plan: steps, Blockers: []audit.Finding{{ID: "MU326", Title: "t"}}}, []string{"x"}, Blocked, "MU326 t"},
		"unknown is not pass":             {verdict.Verdict{Input: seen, Plan: steps, Unread: []string{"x"}}, []string{"x"}, Unknown, "x"},
		"nor is a plan from the spec":     {verdict.Verdict{Input: seen, Plan: steps, PlanErr: errors.New("x")}, nil, Unknown, "x"},
		"no plan":                         {verdict.Verdict{Input: seen, Plan: plan.Plan{Refused: &plan.Refusal{Why: "refused"}}}, nil, Blocked, "refused"},
		"no plan for want of seeing more": {verdict.Verdict{Input: undecided}, nil, Unknown, "x"},
		"nothing to migrate, not ready":   {verdict.Verdict{Input: seen}, nil, Blocked, "gossip"},
		"a run is unfinished": {
			verdict.Verdict{Input: seen, Plan: steps, Report: audit.Report{Run: &audit.Progress{Step: 2, Steps: 9}}}, nil, InProgress, "A migration is in progress, at step 2 of 9.",
		},
	} {
		row := Row{Readiness: &audit.Readiness{Blockers: []string{"gossip"}, Unknown: tt.unknown}, Unread: tt.v.Unread}
		if row.Status, row.Blocker = row.statusAndBlocker(tt.v); row.Status != tt.want || row.Remark() != tt.remark {
			t.Errorf("%s: %s (%q); want %s (%q)", name, row.Status, row.Remark(), tt.want, tt.remark)
		}
	}
}

func TestARowShowsTheDowntimeOfItsPlan(t *testing.T) {
	st := &mem.Store{}
	put(t, st, "one-control-plane-node", "", 2)
	got := taken(t, Config{Stores: []store.Store{st}}, func(r Row) any { return Row{Cost: r.Cost}.Remark() })
	if want := "API downtime of about 4 min"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
