package kopsexec_test

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// until stops a run once so many steps of the plan are over.
func (s *setup) until(f plan.File, steps int) []reconcile.Gate {
	return []reconcile.Gate{{Name: "far enough", Check: func(ctx context.Context) (journal.Verdict, string) {
		r, err := runstate.Current(ctx, s.store, s.name)
		if err != nil {
			return journal.Unknown, err.Error()
		}
		st, err := r.Status(lock.State{})
		if err != nil {
			return journal.Unknown, err.Error()
		}
		if st.Pass.Done >= steps {
			return journal.Fail, "the test stops here"
		}
		return journal.Pass, "not there yet"
	}}}
}

// checkingTrace is a trace that checks at every observation that no node is lost: it counts the nodes, and checks that
// a new node of each group would join.
type checkingTrace struct {
	*trace
	s      *setup
	lost   string
	lowest int // nodes
}

func (w *checkingTrace) Observed(reconcile.Snapshot) {
	w.lowest = min(w.lowest, len(w.s.kube.Nodes()))
	seen := w.s.see()
	in := seen.Audit()
	in.Now = time.Now()
	for _, g := range audit.Run(in, nil).Groups {
		if g.Joinable != audit.Joins && w.lost == "" {
			w.lost = fmt.Sprintf("a new node of %s: %s: %s", g.Name, g.Joinable, g.DecidingReason())
			w.add("  LOST %s", w.lost)
		}
	}
}

// runPass runs a plan in one direction. by plays the operator: it is called when the run stops, and reports whether to
// resume.
func (s *setup) runPass(f plan.File, c reconcile.Config, by func(reconcile.Result) bool) (reconcile.Result, *trace) {
	s.t.Helper()
	progress := &trace{t: s.t}
	watching := &checkingTrace{trace: progress, s: s, lowest: 5}
	defer func() {
		if watching.lost != "" || watching.lowest < 4 {
			s.t.Errorf("%s: lost: %q; at one time only %d nodes\n%s", c.Direction, watching.lost, watching.lowest, progress)
		}
	}()
	c.Plan, c.Store, c.Owner, c.Progress = f, s.store, "test", watching
	c.Executor = s.executor(f, s.killable(&killtest.Fuse{}))
	for {
		result, err := reconcile.Run(s.t.Context(), c)
		if err != nil {
			s.t.Fatalf("%s: %v\n%s", c.Direction, err, progress)
		}
		if result.Ended != runstate.EndedWaiting || by == nil || !by(result) {
			return result, progress
		}
	}
}

// checkRestored checks that a cluster is what it was before a plan was begun, nodes and
// all, but for which instances they are.
func (s *setup) checkRestored(before remains, p kopstest.FakeAWS, what string, progress *trace) {
	s.t.Helper()
	now := s.remains(p)
	errorf := func(format string, args ...any) {
		s.t.Helper()
		s.t.Errorf("%s: %s\n%s", what, fmt.Sprintf(format, args...), progress)
	}
	seen := s.see()
	for _, g := range seen.Cloud.Groups {
		if len(g.Instances) != g.Desired {
			errorf("%s has %d instances of %d", g.Name, len(g.Instances), g.Desired)
		}
		for _, i := range g.Instances {
			if n := s.kube.Node(i.ID); n == nil || n.Spec.Unschedulable || i.Generation != cloud.GenerationNew && now.Outdated != before.Outdated || i.Generation == cloud.GenerationUnknown || i.Detached {
				errorf("%s of %s: node %v, %+v", i.ID, g.Name, n != nil, i)
			}
		}
	}
	for n, g := range before.Groups {
		// One kOps may have made the workers' templates and another the control plane's.
		_, was, _ := strings.Cut(g.Versions[len(g.Versions)-1], "/nodeup\n")
		_, is, _ := strings.Cut(now.Groups[n].Versions[len(now.Groups[n].Versions)-1], "/nodeup\n")
		if was != is {
			errorf("%s boots with\n%s\nand booted with\n%s", g.Name, is, was)
		}
	}
	for n, r := range before.Roles {
		if fmt.Sprint(r.Policies) != fmt.Sprint(now.Roles[n].Policies) {
			errorf("%s holds %v, and held %v", r.Name, now.Roles[n].Policies, r.Policies)
		}
	}
	for key, was := range before.Store {
		if now.Store[key] != was {
			errorf("%s is %q, and was %q", key, now.Store[key], was)
		}
	}
	if now.Kept || now.Left > 0 {
		errorf("dns-controller is kept: %v, and %d pods of ours are left", now.Kept, now.Left)
	}
}

// shapes are clusters that plans are made for, and what a person does where a plan
// leaves a step to one.
var shapes = []struct {
	name   string
	change func(*kopstest.FakeState)
	spec   string // of the load balancer, in place of lyra's
	hybrid bool
	toKops kops.Release
	by     func(s *setup, p kopstest.FakeAWS) func(reconcile.Result) bool
	to     []cluster.DNSMode
}{
	{name: "with a network load balancer", to: []cluster.DNSMode{cluster.Hybrid, cluster.None}},
	{name: "with a classic load balancer", to: []cluster.DNSMode{cluster.Hybrid, cluster.None}, spec: classicSpec, change: withClassic},
	{name: "without a load balancer", to: []cluster.DNSMode{cluster.None}, by: makesBalancer, spec: "    dns: {}\n",
		change: func(s *kopstest.FakeState) { s.Balancers, s.Groups[0].Balancers = nil, nil }},
	{name: "hybrid already", to: []cluster.DNSMode{cluster.None}, hybrid: true},
	{name: "with kOps 1.37", to: []cluster.DNSMode{cluster.None}, toKops: kops.Release137},
	{name: "classic with kOps 1.37", to: []cluster.DNSMode{cluster.None}, spec: classicSpec, change: withClassic, toKops: kops.Release137},
	{name: "hybrid with kOps 1.37", to: []cluster.DNSMode{cluster.None}, hybrid: true, toKops: kops.Release137},
}

const networkSpec = "    loadBalancer:\n      class: Network\n      type: Public\n"

// makesBalancer plays the operator who follows the instructions of the make-balancer step.
func makesBalancer(s *setup, p kopstest.FakeAWS) func(reconcile.Result) bool {
	return func(r reconcile.Result) bool {
		if !strings.Contains(r.Why, "waiting for you: create an NLB for the API: the API has no Network Load Balancer; ") || !strings.Contains(r.Why, "--set=spec.api.loadBalancer.class=Network") {
			return false
		}
		_, err := store.Update(s.t.Context(), s.store, store.Paths(s.name).Config(), func(old []byte) ([]byte, error) {
			head, _, _ := strings.Cut(string(old), "  api:\n")
			_, rest, _ := strings.Cut(string(old), "  cloudProvider:")
			return []byte(head + "  api:\n" + networkSpec + "  cloudProvider:" + rest), nil
		})
		if err == nil {
			err = p.Change(s.t.Context(), func(s *kopstest.FakeState) error {
				s.Balancers = append(s.Balancers, kopstest.FakeBalancer{Name: "api-lyra", Class: "network", Ports: []int{443}, Addrs: []netip.Addr{netip.MustParseAddr(awstest.BalancerAddress)}})
				s.Groups[0].Balancers = []string{"api-lyra"}
				return nil
			})
		}
		if err == nil {
			err = s.find("1.35.2").Run(s.t.Context(), []string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--yes"}, func(string) {})
		}
		if err != nil {
			s.t.Error(err)
		}
		return err == nil
	}
}

// migrateAndRollBack migrates every shape to every target. From the end of each stride-th step it also rolls back, with no node lost.
func migrateAndRollBack(t *testing.T, stride int) {
	for _, shape := range shapes {
		for _, to := range shape.to {
			t.Run(fmt.Sprintf("%s to %s", shape.name, to), func(t *testing.T) {
				begin := func(t *testing.T) (*setup, kopstest.FakeAWS, plan.File, func(reconcile.Result) bool) {
					s, p := fakeSetup(t, shape.change, shape.spec)
					s.create, s.toKops = shape.by != nil, shape.toKops
					if shape.hybrid {
						f := s.plan(cluster.Hybrid)
						s.release(f)
						if r, progress := s.runPass(f, reconcile.Config{}, nil); r.Ended != runstate.EndedDone {
							t.Fatalf("to hybrid: %+v\n%s", r, progress)
						}
					}
					f := s.plan(to)
					s.release(f)
					if shape.by == nil {
						return s, p, f, nil
					}
					return s, p, f, shape.by(s, p)
				}
				steps := 0
				synctest.Test(t, func(t *testing.T) {
					s, _, f, by := begin(t)
					r, progress := s.runPass(f, reconcile.Config{}, by)
					if r.Ended != runstate.EndedDone {
						t.Fatalf("%s: ended %+v\n%s", ids(f.Steps), r, progress)
					}
					if to == cluster.None {
						s.checkEnd(f, progress)
					}
					t.Log(ids(f.Steps))
					for _, step := range f.Steps {
						if step.Irreversible {
							break
						}
						steps++
					}
				})
				for n := 1; n <= steps; n += stride {
					synctest.Test(t, func(t *testing.T) { goesBack(t, n, begin) })
				}
			})
		}
	}
}

func goesBack(t *testing.T, after int, begin func(*testing.T) (*setup, kopstest.FakeAWS, plan.File, func(reconcile.Result) bool)) {
	s, p, f, by := begin(t)
	before := s.remains(p)
	gates := s.until(f, after)
	if r, output := s.runPass(f, reconcile.Config{Gates: gates}, by); r.Ended != runstate.EndedDone && !strings.Contains(r.Why, "the test stops here") {
		t.Fatalf("forward %d: ended %+v\n%s", after, r, output)
	}
	what := fmt.Sprintf("back from after step %d, %s", after, f.Steps[after-1].ID)
	r, progress := s.runPass(f, reconcile.Config{Direction: journal.Back}, nil)
	if r.Ended != runstate.EndedRolledBack {
		t.Errorf("%s: ended %+v\n%s", what, r, progress)
		return
	}
	if by != nil {
		// A load balancer that was made stays, and the spec that asks for it.
		delete(before.Store, store.Paths(s.name).Config())
	}
	s.checkRestored(before, p, what, progress)
	for node, n := range progress.replaced {
		if n > 1 {
			t.Errorf("%s: %s was replaced %d times", what, node, n)
		}
	}
}
