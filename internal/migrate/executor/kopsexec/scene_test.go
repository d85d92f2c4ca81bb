package kopsexec_test

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// The test binary acts as the fake kops when it is invoked under that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "kops" {
		os.Exit(kopstest.Main(os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// scene is a cluster in an emulated AWS, with a Kubernetes API, machines that boot and a fake kops.
type scene struct {
	t          *testing.T
	name       string
	state      string
	store      store.Store
	provider   cloud.Provider
	operator   cloudOperator
	kube       *kubetest.Server
	booter     *kopstest.Booter
	stopBooter func()
	mesh       *fakeMesh
	kops       string                             // the binary; empty where it is not a process
	create     bool                               // plans may ask for a load balancer
	toKops     kops.Release                       // of plans to None
	find       func(version string) *kopsbin.Kops // one of a release
	list       floatingip.Config
	roles      *roleKeeper   // in front of kube; nil where no roles are written
	poll       time.Duration // of executors; 0 means 250 ms, the time that one observation of the emulator takes
}

// cloudOperator changes a cloud.
type cloudOperator interface {
	step.Machines
	step.Infrastructure
}

func newScene(t *testing.T, name, state string) *scene {
	t.Helper()
	s := &scene{t: t, name: name, state: state, kube: kubetest.Start(t), mesh: &fakeMesh{}}
	var err error
	must := func() {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s.store, err = open.Store(t.Context(), state, open.Config{Getenv: os.Getenv})
	must()
	c := aws.Config{Cluster: name, Backoff: 20 * time.Millisecond}
	s.provider, err = aws.New(t.Context(), c)
	must()
	s.operator, err = aws.NewOperator(t.Context(), c)
	must()
	self, err := os.Executable()
	must()
	s.kops = filepath.Join(t.TempDir(), "kops")
	err = os.Symlink(self, s.kops)
	must()
	before := filepath.Join(filepath.Dir(s.kops), "kops-before")
	err = os.WriteFile(before, []byte("#!/bin/sh\nMUSTER_KOPS_VERSION=1.35.2 exec "+s.kops+" \"$@\"\n"), 0o700)
	must()
	s.find = func(version string) *kopsbin.Kops {
		k, err := kopsbin.Find(t.Context(), s.kops, state, kops.MigrationRelease)
		if version != "1.36.2" {
			k, err = kopsbin.FindForRollback(t.Context(), before, state, plan.Problem{}, nil, version)
		}
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	s.boot(0)
	return s
}

// boot starts the machines.
func (s *scene) boot(every time.Duration) {
	s.t.Helper()
	s.booter = &kopstest.Booter{Cluster: s.name, Store: s.store, Provider: s.provider, Kube: s.kube.Client(s.t), Every: every}
	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.booter.Run(ctx) })
	s.stopBooter = func() { stop(); running.Wait() }
	s.t.Cleanup(s.stopBooter)
	if err := s.booter.Settled(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *scene) see() *observe.Cluster {
	s.t.Helper()
	seen, err := observe.ReadStore(s.t.Context(), s.store, s.name)
	if err != nil {
		s.t.Fatal(err)
	}
	if err := seen.Observe(s.t.Context(), s.provider); err != nil {
		s.t.Fatal(err)
	}
	return seen
}

// plan finds a plan for the cluster as it is.
func (s *scene) plan(to cluster.DNSMode) plan.File {
	s.t.Helper()
	ask := plan.Options{To: to, CreateBalancer: s.create}
	if to == cluster.None {
		ask.ToKops = s.toKops
	}
	return s.planFor(ask)
}

func (s *scene) planFor(a plan.Options) plan.File {
	s.t.Helper()
	problem, facts, err := s.see().Problem(a)
	if err != nil {
		s.t.Fatal(err)
	}
	found, err := plan.Find(s.t.Context(), problem)
	if err != nil {
		s.t.Fatal(err)
	}
	if found.Refused != nil {
		s.t.Fatalf("no plan: %+v", found.Refused)
	}
	return plan.NewFile(found, facts)
}

// madeBy is the kOps version whose configuration a rollback restores.
func madeBy(f plan.File) string {
	if f.Problem.To == cluster.Gossip {
		return "1.35.2"
	}
	return f.KopsVersion()
}

// executor returns an executor for a plan. change may alter its configuration.
func (s *scene) executor(f plan.File, change func(*kopsexec.Config)) *kopsexec.Executor {
	s.t.Helper()
	c := kopsexec.Config{
		Config: step.Config{
			Problem: f.Problem, Steps: plan.IDs(f.Steps), Store: s.store, Provider: s.provider, Kube: s.kube.Client(s.t), Kops: s.find(f.Problem.Release().LatestVersion()), OldKops: s.find(madeBy(f)),
			Machines: s.operator, Infrastructure: s.operator, JoinWithin: time.Minute, Poll: cmp.Or(s.poll, 250*time.Millisecond),
		},
		Options: replace.Options{Etcd: fakeEtcd(nil), DrainWithin: time.Minute}, FloatingIPs: s.list,
	}
	c.FloatingIPs.Mesh = s.mesh
	if change != nil {
		change(&c)
	}
	e, err := kopsexec.New(c)
	if err != nil {
		s.t.Fatal(err)
	}
	return e
}

// run runs a plan until it finishes or stops, approving every step.
func (s *scene) run(f plan.File, e *kopsexec.Executor) (reconcile.Result, *trace) {
	s.t.Helper()
	ctx, stop := context.WithTimeout(s.t.Context(), 10*time.Minute)
	defer stop()
	progress := &trace{t: s.t, afterStep: s.checkLaunches}
	defer s.checkLaunches(progress)
	for {
		result, err := reconcile.Run(ctx, reconcile.Config{Plan: f, Store: s.store, Executor: e, Owner: "test", Poll: 20 * time.Millisecond, Progress: progress})
		if err != nil {
			s.t.Fatalf("run: %v\n%s", err, progress)
		}
		if result.Ended != runstate.EndedWaiting {
			return result, progress
		}
		record, err := runstate.Current(ctx, s.store, s.name)
		if err != nil {
			s.t.Fatal(err)
		}
		st, err := record.Status(lock.State{})
		if err != nil {
			s.t.Fatal(err)
		}
		if _, released, err := runstate.ApproveNext(ctx, s.store, st, runstate.Request{By: "test"}); err != nil || !released {
			s.t.Fatalf("release the hold: %v %v", released, err)
		}
	}
}

// checkLaunches fails the test if the audit finds a group, of any role, that could not launch a node.
func (s *scene) checkLaunches(progress *trace) {
	in := s.see().Audit()
	in.Now = time.Now()
	for _, g := range audit.Run(in, nil).Groups {
		if g.Joinable == audit.DoesNotJoin {
			s.t.Errorf("%s could not launch a node: %s\n%s", g.Name, g.DecidingReason(), progress)
		}
	}
}

// trace records the progress that a run reported.
type trace struct {
	t         *testing.T
	afterStep func(*trace) // called before each step but the first; may be nil

	mu       sync.Mutex
	lines    []string
	replaced map[string]int // by node
	canaries int
}

func (p *trace) add(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, fmt.Sprintf(format, args...))
}

func (p *trace) String() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.lines, "\n")
}

func (p *trace) Started(runstate.Pass)         {}
func (p *trace) Observed(reconcile.Snapshot)   {}
func (p *trace) Output(line string)            { p.add("    %s", line) }
func (p *trace) Note(text string)              { p.add("note %s", text) }
func (p *trace) Waiting(what, how string)      { p.add("waiting: %s; %s", what, how) }
func (p *trace) Measured([]probe.Availability) {}
func (p *trace) Gate(node string, g journal.GateResult) {
	p.add("  gate %s: %s: %s", g.Name, g.Verdict, g.Reason)
}

func (p *trace) Step(s plan.Planned) {
	if p.afterStep != nil && s.Number > 1 {
		p.afterStep(p)
	}
	p.add("step %d %s", s.Number, s.ID)
}

func (p *trace) Acting(a reconcile.Action) {
	p.add("  %s: %s", a.ID, a.What)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.replaced == nil {
		p.replaced = map[string]int{}
	}
	p.replaced[a.Node] += a.Replaces
	if a.Canary {
		p.canaries++
	}
}

func (p *trace) Outcome(_ reconcile.Action, failure string) {
	if failure != "" {
		p.add("  TROUBLE %s", failure)
	}
}

// fakeMesh has what dns-controller publishes.
type fakeMesh struct {
	mu    sync.Mutex
	stale bool // it has other addresses than the control plane's own
}

// Includes is asked for the control plane's own addresses, which dns-controller publishes.
func (o *fakeMesh) Includes(context.Context, []string, []netip.Addr) (journal.Verdict, string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stale {
		return journal.Fail, "it has other addresses"
	}
	return journal.Pass, "it does"
}

// generations counts the living instances of each generation.
func generations(o *cloud.Observation) map[cloud.Generation]int {
	n := map[cloud.Generation]int{}
	for _, g := range o.Groups {
		for _, i := range g.Instances {
			if i.State == "running" {
				n[i.Generation]++
			}
		}
	}
	return n
}
