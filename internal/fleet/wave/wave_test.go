package wave

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// members returns clusters a, b, c and so on, each costlier than the one before.
func members(n int) (all []Cluster) {
	for i := range n {
		name := string(rune('a' + i))
		p := plan.Plan{Problem: plan.Problem{Cluster: name, Endpoints: plan.Balancer}, Cost: plan.Cost{Replaced: i, Minutes: 10}}
		all = append(all, Cluster{Name: name, State: "s3://state", Plan: plan.NewFile(p, nil)})
	}
	return all
}

func TestArrange(t *testing.T) {
	all := members(10)
	all[0].Plan.Certificate = &plan.Certificate{Outages: []string{"a classic load balancer"}}
	all[1].Plan.Problem.MaxAway = 2
	slices.Reverse(all)
	for want, o := range map[string]Options{ // each wave, and what it tolerates
		"b0 cde2 fghij3 a0 ":                   {Tolerate: 3},
		"aj0 bcdefg1 hi1 ":                     {Canaries: []string{"j", "a"}, Tolerate: 1},
		"d0 efg0 hij0 a0 bc0 ":                 {Last: []string{"b", "c"}},
		`--canary or --last names "z"`:         {Last: []string{"z"}},
		`both --canary and --last name "b"`:    {Canaries: []string{"b"}, Last: []string{"b"}},
		"the plan of b replaces up to 2 nodes": {Budget: Budget{NodesAway: 1}},
	} {
		o.Budget.Clusters = 2
		f, err := Arrange(all, o)
		got := ""
		for _, w := range f.Waves {
			for _, m := range w.Clusters {
				got += m.Name
			}
			got += fmt.Sprint(w.Tolerate, " ")
		}
		if got != want && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%+v: %q, %v; want %q", o, got, err, want)
		}
	}
	if _, err := Arrange(append(all, all[0]), Options{Budget: Budget{Clusters: 1}}); err == nil {
		t.Error("two clusters of one name are taken")
	}
}

// Clusters begin by what was true at any earlier time, as pods do, and end in any order.
func TestTurnsKeepTheBudgetOnStaleKnowledge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(from, to int) int { return rapid.IntRange(from, to).Draw(t, "") }
		w, b := Wave{Tolerate: draw(0, 2), Clusters: make([]Cluster, draw(1, 9))}, Budget{Clusters: draw(1, 4), NodesAway: draw(3, 8)}
		for i := range w.Clusters {
			w.Clusters[i].Plan.Problem.MaxAway = draw(1, 3)
		}
		at, failed := make([]Position, len(w.Clusters)), 0
		var past []Turn
		for now := w.Turn(b, at); len(now.Due) > 0; now = w.Turn(b, at) {
			past = append(past, now)
			for _, i := range past[draw(0, len(past)-1)].Due {
				at[i].Begun = true
			}
			clusters, away := 0, 0
			for i, p := range at {
				if p.Begun && !p.Phase.Ended() {
					clusters, away = clusters+1, away+w.Clusters[i].maxNodesAway()
				}
			}
			if clusters > b.Clusters || away > b.NodesAway {
				t.Fatalf("%d clusters and %d nodes on a budget of %+v", clusters, away, b)
			}
			fails := draw(0, 1)
			at[now.Due[draw(0, len(now.Due)-1)]].Phase = []Phase{Done, Failed}[fails]
			failed += fails
		}
		passed := w.Turn(b, at).Passed()
		if passed != (failed <= w.Tolerate) || slices.ContainsFunc(at, func(p Position) bool { return (passed || p.Begun) && !p.Phase.Ended() }) {
			t.Fatalf("passed: %v, tolerating %d, at %+v", passed, w.Tolerate, at)
		}
	})
}

func TestMinutesCountWhatRunsSideBySideOnce(t *testing.T) {
	if got := (Wave{Clusters: members(5)}).Minutes(Budget{Clusters: 4, NodesAway: 2}); got != 30 {
		t.Errorf("%d minutes, want 30", got)
	}
}

func TestHours(t *testing.T) {
	for _, tt := range []struct {
		hours Hours
		at    string // in UTC; 2 January and 3 July 2026 are Fridays
		open  bool
	}{
		{"", "01-02 23:59", true},
		{"9:00-17:00", "01-03 09:00", true},
		{"09:00-17:00", "01-03 17:00", false},
		{"Mon-Fri 00:00-24:00", "01-03 00:00", false},
		{"wed,sat-mon 00:00-24:00", "01-04 12:00", true},
		{"Fri 22:00-04:00", "01-03 03:59", true},
		{"Fri 22:00-04:00", "01-02 03:59", false},
		{"Fri 09:00-17:00 Europe/Berlin", "01-02 07:30", false},
		{"Fri 09:00-17:00 Europe/Berlin", "07-03 07:30", true},
	} {
		at, err := time.Parse("2006-01-02 15:04", "2026-"+tt.at)
		if err = errors.Join(err, tt.hours.Check()); err != nil || tt.hours.Open(at) != tt.open {
			t.Errorf("%q at %s: want open: %v; %v", tt.hours, tt.at, tt.open, err)
		}
	}
	for _, h := range []Hours{"Mon", "9-17", "09:00-09:00", "09:00-25:00", "Mo 09:00-10:00", "09:00-10:00 Local", "09:00-10:00 Mars"} {
		if h.Check() == nil || h.Open(time.Now()) {
			t.Errorf("%q is taken for hours", h)
		}
	}
}

func TestAFileIsReadOnlyIfItsChecksumMatches(t *testing.T) {
	f, err := Arrange(members(3), Options{Budget: Budget{Clusters: 2, Hours: "09:00-17:00"}})
	if err != nil {
		t.Fatal(err)
	}
	data, _ := f.YAML()
	text := string(data)
	for _, same := range []string{text, "---\n# reviewed\n" + text, strings.ReplaceAll(text, "\n", "\r\n")} {
		got, err := Read(t.Context(), "waves.yaml", []byte(same))
		if again, _ := got.YAML(); err != nil || string(again) != text {
			t.Errorf("%.20q: %v; read as\n%s", same, err, again)
		}
	}
	cut := text[:strings.LastIndex(text, "---")]
	other, _ := plan.NewFile(plan.Plan{Problem: f.Clusters()[2].Plan.Problem}, nil).YAML()
	for want, text := range map[string]string{
		"not a wave file":             "",
		"the plan of one cluster":     string(other),
		"limits were edited":          strings.Replace(text, "clusters: 2", "clusters: 3", 1),
		"the plan of a: edited":       strings.Replace(text, "minutes: 10", "minutes: 1", 1),
		"2 plans for 3 clusters":      cut,
		"does not match the checksum": cut + "---\n" + string(other),
	} {
		_, err := Read(t.Context(), "waves.yaml", []byte(text))
		if bad := new(plan.FileError); !errors.As(err, &bad) || !strings.Contains(bad.What, want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAMistakeInAWaveFileIsNamedWithItsLine(t *testing.T) {
	f, err := Arrange(members(1), Options{Budget: Budget{Clusters: 3}})
	if err != nil {
		t.Fatal(err)
	}
	data, _ := f.YAML()
	for line, want := range map[string]string{
		`  clusters: "3"`:  "line 4: `clusters: \"3\"`: want a whole number, without quotes",
		"  clusters: [3]":  "line 4: `clusters: [3]`: want a whole number, without quotes",
		"\tclusters: 3":    "line 4 is indented with a tab, but YAML allows only spaces",
		"  clustres: 3":    `line 4: unknown field "clustres"`,
		"  clusters: 3: 4": "line 4: invalid YAML: a colon is misplaced, or the one before it lacks an ordinary space",
	} {
		_, err := Read(t.Context(), "waves.yaml", []byte(strings.Replace(string(data), "  clusters: 3", line, 1)))
		if bad := new(plan.FileError); !errors.As(err, &bad) || bad.What != want {
			t.Errorf("%q: got %v; want %q", line, err, want)
		}
	}
}

func TestClusterWithOneControlPlaneNodeIsNotTheCanary(t *testing.T) {
	var all []Cluster
	for name, controlPlaneNodes := range map[string]int{"single.k8s.local": 1, "three.k8s.local": 3} {
		c := &cluster.Cluster{Name: name, Cloud: cluster.AWS, Groups: []cluster.Group{
			{Name: "control-plane", Role: cluster.RoleControlPlane, MinSize: controlPlaneNodes, MaxSize: controlPlaneNodes},
			{Name: "nodes", Role: cluster.RoleNode, MinSize: 2, MaxSize: 2},
		}}
		c.API.LoadBalancer = &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}
		p, err := plan.Find(t.Context(), problem.FromSpec(c, kops.Release135, plan.Options{}))
		if err != nil || p.Refused != nil {
			t.Fatal(err, p.Refused)
		}
		all = append(all, Cluster{Name: name, State: "s3://state", Plan: plan.NewFile(p, nil)})
	}
	f, err := Arrange(all, Options{Budget: Budget{Clusters: 1}})
	if err != nil {
		t.Fatal(err)
	}
	if last := f.Waves[len(f.Waves)-1].Clusters[0]; last.Name != "single.k8s.local" || !strings.Contains(last.Hard, "API downtime") {
		t.Errorf("the last wave has %s: %q", last.Name, last.Hard)
	}
}

func TestAClusterCountsWithTheLimitOfItsRun(t *testing.T) {
	c := &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, Groups: []cluster.Group{
		{Name: "a", Role: cluster.RoleNode, MinSize: 40, RollingUpdate: cluster.RollingUpdate{MaxSurge: "25%"}},
		{Name: "b", Role: cluster.RoleNode, MinSize: 20},
	}}
	for want, o := range map[int]plan.Options{30: {}, 10: {KeepsKopsLimit: true}, 6: {MaxAway: limit.Amount{N: 10, Percent: true}}, 1: {Via: plan.Lab}} {
		m := Cluster{Plan: plan.NewFile(plan.Plan{Problem: problem.FromSpec(c, kops.Release135, o)}, nil)}
		if got := m.maxNodesAway(); got != want {
			t.Errorf("%+v: counts with %d, want %d", o, got, want)
		}
	}
}

func TestOnlyAClusterThatSharesNothingLaunchesItsWorkersTogether(t *testing.T) {
	c := &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, Groups: []cluster.Group{{Name: "a", Role: cluster.RoleNode, MinSize: 40}}}
	for budget, want := range map[Budget]int{{Clusters: 1}: 40, {Clusters: 1, NodesAway: 2}: 1, {Clusters: 3}: 1} {
		p := problem.FromSpec(c, kops.Release135, plan.Options{KeepsKopsLimit: budget.KeepsKopsLimit()})
		m := Cluster{Name: c.Name, Plan: plan.NewFile(plan.Plan{Problem: p}, nil)}

		if _, err := Arrange([]Cluster{m}, Options{Budget: budget}); err != nil || m.maxNodesAway() != want {
			t.Errorf("%+v: counts with %d, want %d; error: %v", budget, m.maxNodesAway(), want, err)
		}
	}
}
