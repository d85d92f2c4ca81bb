package kopstest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// hands are what both emulations of AWS are asked through.
type hands interface {
	cloud.Provider
	Detach(ctx context.Context, id string) error
	UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) error
	Terminate(ctx context.Context, id string) error
}

var (
	before  = awstest.UserData{Release: "1.35.2", Group: "nodes-a", Role: "Node"}
	after   = awstest.UserData{Release: "1.36.2", Group: "nodes-a", Role: "Node", Addresses: []string{awstest.BalancerAddress}}
	members = awstest.UserData{Release: "1.35.2", Group: "control-plane-a", Role: "ControlPlane"}
)

// rules are what AWS does, step by step, to a group of two instances and one in its warm pool, whose template has just changed.
// Where each comes from stands in package awstest, truths.py.
var rules = []struct {
	name string
	do   func(context.Context, hands, cloud.Group, map[string]string) error
	want string // generations: of members, in the warm pool, outside
}{
	{"a new template changes nothing that lives", nil, "old old | old |"},
	{"what leaves its group is replaced from the warm pool, as that was made", func(ctx context.Context, h hands, g cloud.Group, ids map[string]string) error {
		ids["first"], ids["second"], ids["warm"] = g.Living()[0].ID, g.Living()[1].ID, g.Warm()[0].ID
		return h.Detach(ctx, ids["first"])
	}, "old old | new | old"},
	{"to leave again is nothing", func(ctx context.Context, h hands, _ cloud.Group, ids map[string]string) error {
		return h.Detach(ctx, ids["first"])
	}, "old old | new | old"},
	{"it stays out if its replacement must not go", func(ctx context.Context, h hands, g cloud.Group, ids map[string]string) error {
		return h.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["warm"]}, func(context.Context, string) (bool, error) { return false, nil })
	}, "old old | new | old"},
	{"it comes back, and its replacement goes", func(ctx context.Context, h hands, g cloud.Group, ids map[string]string) error {
		return h.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["warm"]}, confirmed)
	}, "old old | new |"},
	{"what ends in the warm pool is made anew", func(ctx context.Context, h hands, g cloud.Group, _ map[string]string) error {
		return h.Terminate(ctx, g.Warm()[0].ID)
	}, "old old | new |"},
	{"what ends in the group is replaced from the warm pool", func(ctx context.Context, h hands, _ cloud.Group, ids map[string]string) error {
		return h.Terminate(ctx, ids["first"])
	}, "new old | new |"},
	{"to end again is nothing", func(ctx context.Context, h hands, _ cloud.Group, ids map[string]string) error {
		return h.Terminate(ctx, ids["first"])
	}, "new old | new |"},
	{"what has ended cannot leave", func(ctx context.Context, h hands, _ cloud.Group, ids map[string]string) error {
		return h.Detach(ctx, ids["first"])
	}, "new old | new | not found"},
	{"nor come back, and then nothing goes for it", func(ctx context.Context, h hands, g cloud.Group, ids map[string]string) error {
		return h.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["second"]}, confirmed)
	}, "new old | new | not found"},
}

// follow puts the rules to an emulation.
func follow(t *testing.T, h hands) {
	t.Helper()
	ids := map[string]string{}
	for _, r := range rules {
		var err error
		if r.do != nil {
			err = r.do(t.Context(), h, workersOf(t, h), ids)
		}
		var in, warm, out []string
		g := workersOf(t, h)
		for _, i := range g.Living() {
			if i.Detached {
				out = append(out, string(i.Generation))
			} else {
				in = append(in, string(i.Generation))
			}
		}
		for _, i := range g.Warm() {
			warm = append(warm, string(i.Generation))
		}
		if errors.Is(err, cloud.ErrNotFound) {
			out, err = append(out, "not found"), nil
		}
		slices.Sort(in)
		got := strings.TrimSpace(fmt.Sprintf("%s | %s | %s", strings.Join(in, " "), strings.Join(warm, " "), strings.Join(out, " ")))
		if diff := cmp.Diff(r.want, got); diff != "" || err != nil {
			t.Fatalf("%s: %v (-want +got):\n%s", r.name, err, diff)
		}
	}
}

func workersOf(t *testing.T, h hands) cloud.Group {
	t.Helper()
	o, err := h.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(o.Groups, func(g cloud.Group) bool { return g.Name == "nodes-a" })
	if at < 0 {
		t.Fatalf("no workers in %+v", o.Groups)
	}
	return o.Groups[at]
}

func fakeAWS(t *testing.T, trueHealth bool) FakeAWS {
	t.Helper()
	p := FakeAWS{Store: &mem.Store{Name: "state"}}
	of := func(u awstest.UserData) []string { u.Cluster = emulated; return []string{u.String()} }
	err := errors.Join(
		p.Put(t.Context(), FakeState{
			Cluster: emulated, TrueHealth: trueHealth,
			Groups: []FakeGroup{{Name: "control-plane-a", ID: "control-plane-a.masters." + emulated, Role: cluster.RoleControlPlane, Versions: of(members), Balancers: []string{"api"}},
				{Name: "nodes-a", ID: "nodes-a." + emulated, Role: cluster.RoleNode, Warm: 1, Versions: of(before)}},
			Balancers: []FakeBalancer{{Name: "api", Class: "network", Ports: []int{443, 3988}}},
		}),
		p.Resize(t.Context(), "control-plane-a", 1), p.Resize(t.Context(), "nodes-a", 2),
		p.Render(t.Context(), cloud.Group{Name: "nodes-a"}, of(after)[0]),
	)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestTheFakeKeepsTheRulesOfAWS(t *testing.T) { follow(t, fakeAWS(t, false)) }

// Before 1.36 kops-controller says 404 to the health check of port 3988.
func TestTheFakesTargetsAreAsHealthyAsTheyAnswer(t *testing.T) {
	t.Setenv(TrueHealth, "")
	for _, truly := range []bool{false, true} {
		checkHealth(t, fakeAWS(t, truly), truly)
	}
}

// checkHealth looks at the targets of a control-plane node that has just taken another's place.
func checkHealth(t *testing.T, h hands, truly bool) {
	t.Helper()
	o, err := h.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range o.Groups {
		if g.Role == cluster.RoleControlPlane {
			err = h.Terminate(t.Context(), g.Living()[0].ID)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if o, err = h.Observe(t.Context()); err != nil {
		t.Fatal(err)
	}
	lb, _ := o.APIBalancer()
	api, _ := lb.Listener(443)
	config, _ := lb.Listener(3988)
	want := 1
	if truly {
		want = 0
	}
	if api.Healthy() != 1 || config.Healthy() != want || config.Serving() != 1 {
		t.Errorf("targets %+v and %+v; want %d healthy ones on port 3988, which answers", api.Targets, config.Targets, want)
	}
}

func confirmed(context.Context, string) (bool, error) { return true, nil }

const emulated = "lyra.k8s.local"
