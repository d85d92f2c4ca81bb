//go:build bench

package kopsexec_test

import (
	"context"
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// musterChecks pass before the confirmation. It is the time of the dry run in test/figures.md.
const musterChecks = 22 * time.Second

// The goals that are the same for all sizes.
const (
	mostEstimateError = 0.15
	// mostForAllThree is what Calico, three groups and load balancers together may add to the time of 40 workers.
	mostForAllThree = 15 * time.Minute
	// musterPatience ends a migration that has long missed its goal, since its simulation would take long.
	musterPatience = 6 * time.Hour
)

// wholeSize is a number of workers, with its goals.
type wholeSize struct {
	workers int
	// mostShare is the share of the guide's time that Muster may take.
	mostShare float64
	// oneAtATime is the time that one worker at a time took on commit 1f1d6b2f, which had no soak; 0 if it was not measured.
	oneAtATime time.Duration
	variants   []string
}

var wholeSizes = []wholeSize{
	{workers: 2, variants: []string{"as-real-nodes"}},
	{3, 0.5, 49 * time.Minute, []string{"plain", "three-groups", "calico", "balancers", "all-three", "to-1.37", "max-away-1"}},
	{40, 0.1, 237 * time.Minute, []string{"plain", "all-three", "to-1.37", "max-away-1"}},
	{200, 0.025, 0, []string{"plain"}},
}

var wholeVariants = map[string]wholeVariant{
	"plain":        {},
	"three-groups": {threeGroups: true},
	"calico":       {calico: true},
	"balancers":    {balancers: true},
	"all-three":    {threeGroups: true, calico: true, balancers: true},
	"to-1.37":      {toKops: kops.Release137},
	"max-away-1":   {maxAway: 1},

	"as-real-nodes": {workloads: []workloadtest.Workload{scenariosWorkload}},
}

// scenariosWorkload is that of test/e2e, whose scenarios one-command-3 and guide-3 show how true the simulation is.
var scenariosWorkload = workloadtest.Workload{Name: "web", Replicas: 2, Startup: 2 * time.Second, Budget: &workloadtest.Budget{MinAvailable: 1}}

// TestBenchWholeMigration times README's command and kOps's guide on the same fakes. Its times are virtual, so its goals hold on any machine.
//
//	make bench IN=internal/migrate/executor/kopsexec RUN=WholeMigration/40-workers/plain
//
// A further /muster, /guide-default or /guide-surge selects one run. A goal is judged only if the runs that it needs were selected.
func TestBenchWholeMigration(t *testing.T) {
	for _, size := range wholeSizes {
		t.Run(fmt.Sprint(size.workers, "-workers"), func(t *testing.T) {
			for _, variant := range size.variants {
				t.Run(variant, func(t *testing.T) {
					f := size.measure(t, variant)
					f.print(fmt.Sprintf("%d-%s", size.workers, variant))
					size.judge(t, variant, f)
				})
			}
		})
	}
}

// wholeFigures are the times of one variant. That of a run which was not selected is 0.
type wholeFigures struct {
	guide, guideSurge time.Duration
	muster            musterTimes
	// plain is Muster's time without the variant, if a goal needs it.
	plain time.Duration
}

type musterTimes struct {
	took, estimate time.Duration
	// phases has the time of the steps that replace each role, and under "" that of all others.
	phases map[cluster.Role]time.Duration
	// isCutShort is true if the migration was interrupted after [musterPatience].
	isCutShort bool
}

func (size wholeSize) measure(t *testing.T, variant string) (f wholeFigures) {
	run := func(name string, v wholeVariant, kubeletPause time.Duration, migrate func(*wholeCluster)) {
		passed := t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { migrate(newWholeCluster(t, size.workers, v, kubeletPause)) })
		})
		if !passed {
			t.FailNow()
		}
	}

	// Only Muster has pods of its own, for which the kubelets have to look often.
	const often, seldom = 5 * time.Second, time.Hour
	v := wholeVariants[variant]

	if v.maxAway == 0 {
		run("guide-default", v, seldom, func(w *wholeCluster) { f.guide = w.followGuide(false) })
		run("guide-surge", v, seldom, func(w *wholeCluster) { f.guideSurge = w.followGuide(true) })
	}
	run("muster", v, often, func(w *wholeCluster) { f.muster = w.migrate(v) })
	if variant == "all-three" && size.workers == 40 {
		run("muster-plain", wholeVariant{}, often, func(w *wholeCluster) { f.plain = w.migrate(wholeVariant{}).took })
	}

	return f
}

// stepClock adds up the time of the steps, by the role that each replaces.
type stepClock struct {
	*trace
	phases map[cluster.Role]time.Duration
	role   cluster.Role
	since  time.Time
}

func (c *stepClock) Step(s plan.Planned) {
	c.trace.Step(s)
	c.begin(s.ID.Replaces())
}

func (c *stepClock) begin(role cluster.Role) {
	c.phases[c.role] += time.Since(c.since)
	c.role, c.since = role, time.Now()
}

// migrate is muster migrate with the command's defaults, for an operator who approves each step at once.
func (w *wholeCluster) migrate(v wholeVariant) (m musterTimes) {
	began := time.Now()
	clock := &stepClock{trace: &trace{t: w.t}, phases: map[cluster.Role]time.Duration{}, since: began}

	f := w.planFor(plan.Options{To: cluster.None, ToKops: v.toKops, MaxAway: limit.Amount{N: v.maxAway}})
	for _, s := range f.Steps {
		m.estimate += time.Duration(s.Cost.Minutes) * time.Minute
	}
	time.Sleep(musterChecks)
	w.release(f)

	ctx, stop := context.WithTimeout(w.t.Context(), musterPatience)
	defer stop()
	result, err := reconcile.Run(ctx, w.config(f, clock))
	clock.begin("")

	m.took, m.phases, m.isCutShort = time.Since(began), clock.phases, ctx.Err() != nil
	if !m.isCutShort && (err != nil || result.Ended != runstate.EndedDone) {
		w.t.Fatalf("%+v, %v\n%s", result, err, clock.trace)
	}

	return m
}

func (f wholeFigures) print(name string) {
	line := func(who string, took time.Duration, more string) {
		if took == 0 {
			return
		}

		share := ""
		if f.guide > 0 {
			share = fmt.Sprintf(" share-of-guide %.3f", took.Seconds()/f.guide.Seconds())
		}
		fmt.Printf("whole-migration %s %s minutes %.1f%s%s\n", name, who, took.Minutes(), share, more)
	}

	line("guide-default", f.guide, "")
	line("guide-surge", f.guideSurge, "")
	line("muster-plain", f.plain, "")

	m := f.muster
	details := fmt.Sprintf(" estimate %.0f workers %.1f control-plane %.1f other %.1f",
		m.estimate.Minutes(), m.phases[cluster.RoleNode].Minutes(), m.phases[cluster.RoleControlPlane].Minutes(), m.phases[""].Minutes())
	if m.isCutShort {
		details += " unfinished"
	}
	line("muster", m.took, details)
}

func (size wholeSize) judge(t *testing.T, variant string, f wholeFigures) {
	took := f.muster.took
	switch {
	case took == 0:
		return
	case f.muster.isCutShort:
		t.Fatalf("Muster has not finished after %s", musterPatience)
	}

	// The estimate allows for pods that take time to start and to stop, and those of the scenarios take none.
	off := f.muster.estimate.Seconds()/took.Seconds() - 1
	mayBeEarly := variant == "as-real-nodes" && off > 0
	if math.Abs(off) > mostEstimateError && !mayBeEarly {
		t.Errorf("the plan's estimate is off by %+.0f %%; want at most %.0f %%", 100*off, 100*mostEstimateError)
	}

	if share := took.Seconds() / f.guide.Seconds(); variant == "plain" && f.guide > 0 && share > size.mostShare {
		t.Errorf("Muster takes %.3f of the guide's time; want at most %v", share, size.mostShare)
	}

	if added := took - f.plain; f.plain > 0 && added > mostForAllThree {
		t.Errorf("Calico, three groups and load balancers add %s; want at most %s", added.Round(time.Second), mostForAllThree)
	}

	// A soak takes a minute for each worker, at least 5 and at most 15.
	soak := time.Duration(min(max(size.workers, 5), 15)) * time.Minute
	if most := size.oneAtATime + 2*soak; variant == "max-away-1" && took > most {
		t.Errorf("Muster takes %s with --max-away 1; want at most %s", took.Round(time.Second), most)
	}
}
