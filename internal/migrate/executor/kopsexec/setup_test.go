package kopsexec_test

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// setup is a cluster in a fake cloud, with a Kubernetes API, machines that boot and a fake kops.
type setup struct {
	t          *testing.T
	name       string
	store      store.Store
	provider   cloud.Provider
	operator   cloudOperator
	kube       *kubetest.Server
	booter     *kopstest.Booter
	stopBooter func()
	mesh       *fakeMesh
	create     bool                               // plans may ask for a load balancer
	toKops     kops.Release                       // of plans to None
	find       func(version string) *kopsbin.Kops // one of a release
	list       floatingip.Config
	roles      *roleKeeper   // in front of kube; nil where no roles are written
	poll       time.Duration // of executors; 0 means 250 ms
	// hasApps is true if workloads run, whose plans have the default soak. The pods of other setups only stand still.
	hasApps bool
	// approvesByScript is true if nobody is asked about a missing backup of etcd.
	approvesByScript bool
}

// cloudOperator changes a cloud.
type cloudOperator interface {
	step.Machines
	step.Infrastructure
}

// boot starts the machines.
func (s *setup) boot(every time.Duration) {
	s.t.Helper()
	s.runBooter(&kopstest.Booter{Cluster: s.name, Store: s.store, Provider: s.provider, Kube: s.kube.Client(s.t), Every: every})
}

// runBooter runs a booter until the test ends, and waits for the first nodes.
func (s *setup) runBooter(booter *kopstest.Booter) {
	s.t.Helper()
	s.booter = booter
	if err := booter.DeployCoreDNS(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { s.booter.Run(ctx) })
	s.stopBooter = func() { stop(); running.Wait() }
	s.t.Cleanup(s.stopBooter)
	if err := s.booter.Settled(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *setup) see() *observe.Cluster {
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
func (s *setup) plan(to cluster.DNSMode) plan.File {
	s.t.Helper()
	ask := plan.Options{To: to, CreateBalancer: s.create}
	if to == cluster.None {
		ask.ToKops = s.toKops
	}
	return s.planFor(ask)
}

func (s *setup) planFor(a plan.Options) plan.File {
	s.t.Helper()
	if !s.hasApps {
		a.Soak = cmp.Or(a.Soak, new(10*time.Second))
	}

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

// migratedBy is the version of the fake kOps that runs a plan.
func migratedBy(f plan.File) string {
	if release := f.Problem.Release(); release != kops.MigrationRelease {
		return release.LatestVersion()
	}
	return kopstest.Version
}

// madeBy is the kOps version whose configuration a rollback restores.
func madeBy(f plan.File) string {
	if f.Problem.To == cluster.Gossip {
		return "1.35.2"
	}
	return f.KopsVersion()
}

// executor returns an executor for a plan. change may alter its configuration.
func (s *setup) executor(f plan.File, change func(*kopsexec.Config)) *kopsexec.Executor {
	s.t.Helper()
	c := kopsexec.Config{
		Run: runstate.RunID(f), Problem: f.Problem, Steps: plan.IDs(f.Steps), Store: s.store, Provider: s.provider, Kube: s.kube.Client(s.t), Kops: s.find(migratedBy(f)), OldKops: s.find(madeBy(f)),
		Machines: s.operator, Infrastructure: s.operator, JoinWithin: max(time.Minute, 4*s.poll), Poll: cmp.Or(s.poll, 250*time.Millisecond),
		Etcd: fakeEtcd(nil), DrainWithin: time.Minute, FloatingIPs: s.list,
	}
	c.FloatingIPs.Mesh = s.mesh
	if change != nil {
		change(&c)
	}
	s.watchRolesOf(f, c.Kube)
	e, err := kopsexec.New(c)
	if err != nil {
		s.t.Fatal(err)
	}
	return e
}

// run runs a plan until it finishes or stops, approving every step.
func (s *setup) run(f plan.File, e *kopsexec.Executor) (reconcile.Result, *trace) {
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
		s.answerAboutBackups(f)
		if _, released, err := runstate.ApproveNext(ctx, s.store, st, runstate.Request{By: "test"}); err != nil || !released {
			s.t.Fatalf("release the hold: %v %v", released, err)
		}
	}
}

// checkLaunches fails the test if the audit finds a group, of any role, that could not launch a node.
func (s *setup) checkLaunches(progress *trace) {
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
}

// printsTrace makes a test print each line of a run with its time.
var printsTrace = os.Getenv("TRACE") != ""

func (p *trace) add(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, fmt.Sprintf(format, args...))

	if printsTrace {
		fmt.Println(time.Now().Format(time.TimeOnly), p.lines[len(p.lines)-1])
	}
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
