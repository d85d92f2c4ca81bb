package kopsexec_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// The workloads of the benchmark.
const (
	benchWorkloads   = 200
	benchPodsPerNode = 30
	benchStartup     = 30 * time.Second
	benchDrain       = time.Minute // that a pod takes to stop
)

// largeGroup replaces the workers of a setup by many, which cost little to observe. New ones boot in 2 to 4 minutes.
type largeGroup struct {
	cloud.Provider
	step.Machines
	s    *setup
	apps *workloadtest.Cluster

	apiRequests, cloudCalls atomic.Int64

	mu            sync.Mutex // guards what follows
	size          int
	instances     []cloud.Instance
	rand          *rand.Rand
	boots         []time.Duration // in the order of the launches
	mostInstances int
}

// fill makes the group's instances, which are like the setup's first worker.
func (g *largeGroup) fill() {
	g.instances = nil
	first := g.s.group("nodes-a").Instances[0]
	for n := range g.size {
		first.ID = fmt.Sprintf("i-old-%04d", n)
		g.instances = append(g.instances, first)
	}
}

func (g *largeGroup) register(id string) { g.s.kube.PutNode(kubetest.ReadyNode(id, "us-east-1a")) }

// takeOver replaces the Nodes of the setup's workers by those of the group, and starts the workloads on them.
func (g *largeGroup) takeOver(shutdown time.Duration) {
	g.s.stopBooter()
	for _, id := range running(g.s.group("nodes-a")) {
		g.s.kube.RemoveNode(id)
	}
	for _, name := range g.s.kube.Nodes() {
		controlPlane := g.s.kube.Node(name)
		controlPlane.Spec.Taints = []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
		g.s.kube.PutNode(*controlPlane)
	}

	g.fill()
	for _, i := range g.instances {
		g.register(i.ID)
	}

	var workloads []workloadtest.Workload
	for n := range benchWorkloads {
		replicas := (g.size*benchPodsPerNode + n) / benchWorkloads
		workloads = append(workloads, workloadtest.Workload{Name: fmt.Sprint("app-", n), Replicas: replicas, Startup: benchStartup, Shutdown: shutdown})
	}
	g.apps = workloadtest.Start(g.s.kube, 1, workloads...)
	g.cloudCalls.Store(0)
}

func (g *largeGroup) Observe(ctx context.Context) (*cloud.Observation, error) {
	o, err := g.Provider.Observe(ctx)
	if err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cloudCalls.Add(1)
	workers := &o.Groups[1]
	workers.Min, workers.Max, workers.Desired, workers.Instances = g.size, g.size, g.size, slices.Clone(g.instances)
	return o, nil
}

func (g *largeGroup) change(id string, change func(at int)) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cloudCalls.Add(1)
	change(slices.IndexFunc(g.instances, func(i cloud.Instance) bool { return i.ID == id }))
	return nil
}

func (g *largeGroup) Detach(_ context.Context, id string) error {
	return g.change(id, func(at int) {
		g.instances[at].Detached = true
		i := cloud.Instance{ID: fmt.Sprintf("i-new-%04d", len(g.boots)), State: "running", Generation: cloud.GenerationNew, Launched: time.Now()}
		boot := 2*time.Minute + time.Duration(g.rand.Int64N(int64(2*time.Minute)))
		g.instances, g.boots = append(g.instances, i), append(g.boots, boot)
		g.mostInstances = max(g.mostInstances, len(g.instances))
		time.AfterFunc(boot, func() { g.register(i.ID) })
	})
}

func (g *largeGroup) Deregister(_ context.Context, id string) error {
	return g.change(id, func(int) {})
}

func (g *largeGroup) Terminate(_ context.Context, id string) error {
	g.s.kube.RemoveNode(id)
	return g.change(id, func(at int) { g.instances = slices.Delete(g.instances, at, at+1) })
}

// RoundTrip counts a request. The kubelets start each of Muster's own pods at once.
func (g *largeGroup) RoundTrip(r *http.Request) (*http.Response, error) {
	g.apiRequests.Add(1)
	answer, err := g.apps.RoundTrip(r)

	createsProbe := r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/kube-system/pods")
	if err == nil && createsProbe {
		err = g.s.booter.PlayKubelets(r.Context())
	}

	return answer, err
}

// idealSchedule returns how long the replacements take with no overhead at all: no validation, polling or delay. Its
// canary goes alone, as the roll's does.
func idealSchedule(boots []time.Duration, most int) time.Duration {
	var now time.Duration
	var available, done []time.Duration // when each replacement that has begun gets there
	reached := func(times []time.Duration) (n int) {
		for _, t := range times {
			if t <= now {
				n++
			}
		}
		return n
	}
	for {
		atOnce := most
		if reached(available) == 0 {
			atOnce = 1
		}

		for len(done) < len(boots) && len(done)-reached(done) < atOnce {
			boot := boots[len(done)]
			available, done = append(available, now+boot), append(done, now+boot+benchDrain)
		}
		if len(done) == len(boots) {
			return slices.Max(done)
		}
		now = slices.Min(slices.DeleteFunc(slices.Concat(available, done), func(t time.Duration) bool { return t <= now }))
	}
}

// stopAfter interrupts a run when a step has ended.
type stopAfter struct {
	*trace
	step plan.StepID
	stop func()
	seen bool
}

func (p *stopAfter) Step(s plan.Planned) {
	if p.seen {
		p.stop()
	}
	p.seen = s.ID == p.step
}

type rollFigures struct {
	took, ideal, estimate time.Duration
	// flat is the ideal without a canary.
	flat time.Duration
	// apiRequests and cloudCalls are for each replaced node. One observation of the cloud counts as one call.
	apiRequests, cloudCalls float64
	mostInstances           int
	// hasty counts the nodes that were terminated while their pods were missing.
	hasty int
}

// benchRoll is a variant of the benchmark.
type benchRoll struct {
	workers   int
	shutdown  time.Duration // of a pod
	unwatched bool          // all pods are ignored, so that no termination waits for them
}

// measureRoll runs the steps canary and roll-workers in virtual time, at a limit of 10 % and with the command's defaults.
func measureRoll(t *testing.T, b benchRoll) (f rollFigures) {
	workers := b.workers
	synctest.Test(t, func(t *testing.T) {
		s, _ := fakeSetup(t, nil, "")
		g := &largeGroup{Provider: s.provider, Machines: s.operator, s: s, size: workers, rand: rand.New(rand.NewPCG(30, 4))}
		options := plan.Options{To: cluster.None, MaxAway: limit.Amount{N: 10, Percent: true}}
		small, large := s.planFor(options), *s
		g.fill()
		large.provider = g
		for _, step := range large.planFor(options).Steps {
			if step.ID == plan.StepCanary || step.ID == plan.StepRollWorkers {
				f.estimate += time.Duration(step.Cost.Minutes) * time.Minute
			}
		}

		s.reconcileOnce(small, reconcile.Config{Gates: s.until(small, numberOf(small, plan.StepUpdateWorkers))}, nil)
		g.takeOver(b.shutdown)

		api, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: g, ContentConfig: workloadtest.Content})
		if err != nil {
			t.Fatal(err)
		}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		began, progress := time.Now(), &trace{t: t}
		r, _ := reconcile.Run(ctx, reconcile.Config{
			Plan: small, Store: s.store, Owner: "test", Progress: &stopAfter{trace: progress, step: plan.StepRollWorkers, stop: stop},
			Executor: s.executor(small, func(c *kopsexec.Config) {
				c.Provider, c.Machines, c.Kube = g, g, api
				useDefaults(c)
				if b.unwatched {
					c.IgnorePods = []string{"*/*"}
				}
			}),
		})
		if r.Ended != runstate.EndedInterrupted || len(g.boots) != workers || len(g.instances) != workers {
			t.Fatalf("%+v; %d launched, %d running", r, len(g.boots), len(g.instances))
		}

		f.took, f.ideal = time.Since(began), idealSchedule(g.boots, workers/10)
		for _, boot := range g.boots {
			f.flat += (boot + benchDrain) / time.Duration(workers/10)
		}
		f.apiRequests, f.cloudCalls = float64(g.apiRequests.Load())/float64(workers), float64(g.cloudCalls.Load())/float64(workers)
		f.mostInstances = g.mostInstances

		for _, termination := range g.apps.Terminations() {
			if len(termination.Missing) > 0 {
				f.hasty++
			}
		}
	})
	return f
}

// smallestRoll is the smallest size of make bench RUN=Roll.
const smallestRoll = 30

//tier:full
func TestTheSmallestRollOfTheBenchmarkKeepsItsSurgeAndItsPods(t *testing.T) {
	t.Parallel()
	f := measureRoll(t, benchRoll{workers: smallestRoll, shutdown: benchDrain})

	if f.mostInstances > smallestRoll*11/10 || f.hasty > 0 {
		t.Errorf("%d instances at once, %d terminated before their pods were back; want at most 10 %% more, and none", f.mostInstances, f.hasty)
	}
}
