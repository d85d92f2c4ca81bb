package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

const atlas = "atlas.k8s.local"

// smallPlan migrates a cluster with five nodes.
var smallPlan = sync.OnceValues(func() (plan.File, error) {
	start := plan.State{
		NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true, DNSControllerDeployed: true, GossipPortsOpen: true,
		WorkerTemplates: plan.ClassSet(plan.Gossip), RunningWorkers: plan.ClassSet(plan.Gossip), WorkersCanListInstances: true,
	}
	start.ControlPlane.GossipKnown = 3
	found, err := plan.Find(context.Background(), plan.Problem{
		Cluster: atlas, Cloud: cluster.AWS, From: cluster.Gossip, To: cluster.None, Via: plan.Kops, Endpoints: plan.Balancer,
		BalancerAddresses: 3, Starts: []plan.Start{{State: start}},
		Groups: []plan.Group{
			{Name: "control-plane", Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 3}},
			{Name: "nodes", Role: cluster.RoleNode, Live: map[string]int{"gossip": 2}},
		},
	})
	return plan.NewFile(found, nil), err
})

// A world is a cluster as the planner models it, and its state store.
type world struct {
	t     *testing.T
	file  plan.File
	store *mem.Store

	mu     sync.Mutex // guards the fields below
	states []plan.State
}

func newWorld(t *testing.T) *world {
	file, err := smallPlan()
	if err != nil || file.Refused != nil {
		t.Fatal(err, file.Refused)
	}
	return &world{t: t, file: file, store: &mem.Store{}, states: []plan.State{file.Problem.Starts[0].State}}
}

// A process is one command of one actor. It is the executor of its run, and its way to the state store.
type process struct {
	*world
	store.Store
	name string
	// sleepsIn is the number of the action during which the machine is suspended, until wakes.
	sleepsIn, actions int
	wakes             time.Time
	done              map[plan.StepID]bool
}

func (p *process) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	p.mu.Lock()
	asleep := time.Now().Before(p.wakes)
	p.mu.Unlock()
	if asleep {
		return "", store.ErrTransient
	}
	return p.Store.Put(ctx, key, data, old)
}

func (p *process) ObserveCluster(context.Context) (reconcile.Snapshot, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return reconcile.Snapshot{States: slices.Clone(p.states)}, nil
}

func (p *process) Actions(_ context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if p.done[s.ID] {
		return nil, nil
	}
	return []reconcile.Action{{ID: string(s.ID), What: s.Title, Do: func(ctx context.Context, _ func(string)) error { return p.apply(ctx, s) }}}, nil
}

// apply takes a minute, and then writes to the cluster.
func (p *process) apply(ctx context.Context, s plan.Planned) (err error) {
	takes := time.Minute
	if p.actions++; p.actions == p.sleepsIn {
		takes = 3 * lock.LeaseDuration
		p.mu.Lock()
		p.wakes = time.Now().Add(takes)
		p.mu.Unlock()
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(takes):
	}
	if holder, _ := lock.Inspect(ctx, p.Store, runstate.LockKey(atlas)); holder.Owner != p.name || !holder.Held(time.Now()) {
		p.t.Errorf("%s writes, but the lock is that of %s", p.name, holder)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	after, err := p.file.Problem.AfterStep(s.ID, p.states)
	if err == nil {
		p.states, p.done[s.ID] = after, true
	}
	return err
}

// open looks at the run, as a command does before it asks.
func (w *world) open(name string, d journal.Direction, sleepsIn int) (*Runner, History) {
	h, err := ReadHistory(w.t.Context(), w.store, w.file)
	if err != nil {
		w.t.Fatal(err)
	}
	p := &process{world: w, Store: w.store, name: name, sleepsIn: sleepsIn, done: map[plan.StepID]bool{}}
	r, err := Open(w.t.Context(), Request{History: h, Store: p, Shell: shell.Target{Name: atlas}, Direction: d, Owner: name, Lab: &Lab{Executor: p}}, Backends{}, new(notes))
	if err != nil {
		w.t.Fatal(err)
	}
	return r, h
}

var check = []journal.Flag{{Name: "gate-exec"}}

// act runs a few commands of one actor, and returns how long each one's journal was when the actor was shown it.
func (w *world) act(actor string, random *rand.Rand, asks bool) (shown map[string]int) {
	shown = make(map[string]int)
	pause := func(most time.Duration) { time.Sleep(time.Duration(random.Int64N(int64(most)))) }
	for n := range 3 {
		pause(6 * time.Minute)
		name, d := fmt.Sprint(actor, "-", n), journal.Forward
		if asks && random.IntN(3) == 0 {
			d = journal.Back
		}
		r, h := w.open(name, d, random.IntN(30))
		consent, flags := r.Consent(), h.LastIn(d).Flags
		if shown[name] = h.Entries; h.Entries == 0 && actor == "ann" {
			flags = check
		}
		if asks && h.Status.IsAwaitingApproval() && d == journal.Forward {
			consent.Approval = &runstate.Request{By: name}
		}
		pause(4 * time.Minute) // the question is open, or kOps makes its previews
		ctx, interrupt := context.WithTimeout(w.t.Context(), time.Duration(random.Int64N(int64(20*time.Minute))))
		_, _ = r.Run(ctx, consent, flags, nil) // whatever the result is, the journal has to be right
		interrupt()
	}
	return shown
}

func TestOperatorsAndAPipelineDoOnlyWhatTheyWereShown(t *testing.T) {
	starts, ends := 0, map[string]int{}
	for seed := range uint64(seededRuns) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			var actors sync.WaitGroup
			var shown sync.Map
			for n, actor := range []string{"ann", "bob", "pipeline"} {
				actors.Go(func() {
					for name, entries := range w.act(actor, rand.New(rand.NewPCG(seed, uint64(n))), actor != "pipeline") {
						shown.Store(name, entries)
					}
				})
			}
			actors.Wait()
			record, _ := runstate.Current(t.Context(), w.store, atlas) // every command may have been interrupted before it began
			at, _ := record.Status(lock.State{})
			ends[cmp.Or(at.Over, at.Ended)]++
			hasCheck := false
			for n, e := range record.Entries {
				var begun journal.BegunDetail
				if e.Kind != journal.Begun || e.Decode(&begun) != nil {
					continue
				}
				if entries, _ := shown.Load(e.By); entries != n {
					t.Errorf("seed %d: %s was shown %d entries, and acted after %d", seed, e.By, entries, n)
				}
				if starts++; begun.Direction == journal.Forward && hasCheck && len(begun.Flags) == 0 {
					t.Errorf("seed %d: %s has dropped the check", seed, e.By)
				}
				hasCheck = hasCheck || len(begun.Flags) > 0
			}
		})
	}
	if t.Logf("%d processes acted in %d runs, which ended as %v", starts, seededRuns, ends); starts < 2*seededRuns {
		t.Error("too few processes have acted for the test to show anything")
	}
}

func TestAYesToARollbackIsVoidOnceTheRunHasGoneOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		proceed := func(within time.Duration) {
			ctx, interrupt := context.WithTimeout(t.Context(), within)
			defer interrupt()
			r, _ := w.open("bob", journal.Forward, 0)
			_, _ = r.Run(ctx, r.Consent(), nil, nil)
		}
		wantVoid := func(why string, change func(*Consent)) {
			r, _ := w.open("ann", journal.Back, 0)
			p, err := r.Preview(t.Context(), false)
			if err != nil || len(p.Steps) == 0 {
				t.Fatalf("%+v, %v", p, err)
			}
			consent := r.ConsentTo(p)
			change(&consent)
			if _, err := r.Run(t.Context(), consent, nil, nil); !errors.As(err, new(*ChangedError)) {
				t.Errorf("%s: got %v, want a ChangedError", why, err)
			}
		}
		proceed(210 * time.Second)
		wantVoid("other nodes", func(c *Consent) { c.Cost.Nodes++ })
		wantVoid("another downtime", func(c *Consent) { c.Cost.Downtime = "another" })
		wantVoid("another direction", func(c *Consent) { c.Direction = journal.Forward })
		wantVoid("a longer journal", func(*Consent) { proceed(time.Hour) })
	})
}

func TestAProcessThatHasLostItsLockSaysWhatItMayHaveWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newWorld(t).open("ann", journal.Forward, 2)
		if _, err := r.Run(t.Context(), r.Consent(), nil, nil); !errors.Is(err, lock.ErrLost) || !strings.HasSuffix(err.Error(), "muster audit cluster "+atlas) {
			t.Errorf("got %v; want the loss of the lock, and the command that checks the cluster", err)
		}
	})
}
