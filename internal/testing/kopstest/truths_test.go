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

// cloudOperator is what the fake and the emulator of AWS both implement.
type cloudOperator interface {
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

// rules are what AWS does, step by step, to a group of two instances and one in its warm pool, whose launch template has just changed.
// truths.py in package awstest has the source of each.
var rules = []struct {
	name string
	do   func(context.Context, cloudOperator, cloud.Group, map[string]string) error
	want string // the generations of the instances in the group, in its warm pool, and detached
}{
	{"a new launch template version changes no instance", nil, "old old | old |"},
	{"a detached instance is replaced from the warm pool, with an old version", func(ctx context.Context, aws cloudOperator, g cloud.Group, ids map[string]string) error {
		ids["first"], ids["second"], ids["warm"] = g.Living()[0].ID, g.Living()[1].ID, g.Warm()[0].ID
		return aws.Detach(ctx, ids["first"])
	}, "old old | new | old"},
	{"a second detachment changes nothing", func(ctx context.Context, aws cloudOperator, _ cloud.Group, ids map[string]string) error {
		return aws.Detach(ctx, ids["first"])
	}, "old old | new | old"},
	{"it stays detached if its replacement must not be terminated", func(ctx context.Context, aws cloudOperator, g cloud.Group, ids map[string]string) error {
		return aws.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["warm"]}, func(context.Context, string) (bool, error) { return false, nil })
	}, "old old | new | old"},
	{"it is attached again, and its replacement is terminated", func(ctx context.Context, aws cloudOperator, g cloud.Group, ids map[string]string) error {
		return aws.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["warm"]}, confirmed)
	}, "old old | new |"},
	{"a terminated instance of the warm pool is replaced", func(ctx context.Context, aws cloudOperator, g cloud.Group, _ map[string]string) error {
		return aws.Terminate(ctx, g.Warm()[0].ID)
	}, "old old | new |"},
	{"a terminated instance of the group is replaced from the warm pool", func(ctx context.Context, aws cloudOperator, _ cloud.Group, ids map[string]string) error {
		return aws.Terminate(ctx, ids["first"])
	}, "new old | new |"},
	{"a second termination changes nothing", func(ctx context.Context, aws cloudOperator, _ cloud.Group, ids map[string]string) error {
		return aws.Terminate(ctx, ids["first"])
	}, "new old | new |"},
	{"a terminated instance cannot be detached", func(ctx context.Context, aws cloudOperator, _ cloud.Group, ids map[string]string) error {
		return aws.Detach(ctx, ids["first"])
	}, "new old | new | not found"},
	{"it cannot be attached either, and no other instance is terminated for it", func(ctx context.Context, aws cloudOperator, g cloud.Group, ids map[string]string) error {
		return aws.UndoSurge(ctx, g.ID, []string{ids["first"]}, []string{ids["second"]}, confirmed)
	}, "new old | new | not found"},
}

// checkRules checks that an emulation follows the rules.
func checkRules(t *testing.T, aws cloudOperator) {
	t.Helper()
	ids := map[string]string{}
	for _, r := range rules {
		var err error
		if r.do != nil {
			err = r.do(t.Context(), aws, workersOf(t, aws), ids)
		}
		var in, warm, out []string
		g := workersOf(t, aws)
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

func workersOf(t *testing.T, aws cloudOperator) cloud.Group {
	t.Helper()
	o, err := aws.Observe(t.Context())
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

func TestTheFakeKeepsTheRulesOfAWS(t *testing.T) { checkRules(t, fakeAWS(t, false)) }

// Before 1.36 kops-controller says 404 to the health check of port 3988.
func TestTheFakesTargetsAreAsHealthyAsTheyAnswer(t *testing.T) {
	t.Setenv(TrueHealth, "")
	for _, truly := range []bool{false, true} {
		checkHealth(t, fakeAWS(t, truly), truly)
	}
}

// checkHealth looks at the targets of a control-plane node that has just taken another's place.
func checkHealth(t *testing.T, aws cloudOperator, truly bool) {
	t.Helper()
	o, err := aws.Observe(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range o.Groups {
		if g.Role == cluster.RoleControlPlane {
			err = aws.Terminate(t.Context(), g.Living()[0].ID)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if o, err = aws.Observe(t.Context()); err != nil {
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
