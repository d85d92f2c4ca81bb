package kopsexec_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

func (m killableProvider) VCPUQuotas(ctx context.Context) ([]cloud.VCPUQuota, error) {
	if reader, ok := m.Provider.(cloud.QuotaReader); ok {
		return reader.VCPUQuotas(ctx)
	}
	return nil, nil
}

func (m killableProvider) Subnets(ctx context.Context, id string) ([]cloud.Subnet, error) {
	if lister, ok := m.Provider.(cloud.SubnetLister); ok {
		return lister.Subnets(ctx, id)
	}
	return nil, nil
}

func (a *appSetup) readAWS() kopstest.FakeState {
	s, err := a.aws.Read(a.t.Context())
	if err != nil {
		a.t.Error(err)
	}
	return s
}

// vCPUQuota is so large that its tenth holds ten instances.
const vCPUQuota = 100 * kopstest.VCPUsPerInstance

// fillQuota leaves room for some instances in the account's quota.
func (a *appSetup) fillQuota(instances int, isDenied bool) {
	a.changeAWS(a.aws, func(s *kopstest.FakeState) {
		s.Quota = &kopstest.FakeQuota{Limit: vCPUQuota, Others: vCPUQuota - (len(s.Instances)+instances)*kopstest.VCPUsPerInstance, Denied: isDenied}
	})
}

// addressesPerInstance is what a node with the Amazon VPC CNI might take. A tenth of the subnet holds five of them, and a few addresses more.
const addressesPerInstance = 20

// fillSubnet leaves some addresses free in the subnet.
func (a *appSetup) fillSubnet(free int) {
	a.changeAWS(a.aws, func(s *kopstest.FakeState) {
		s.Subnet = &kopstest.FakeSubnet{PerInstance: addressesPerInstance, Others: kopstest.SubnetAddresses - len(s.Instances)*addressesPerInstance - free}
	})
}

// A shortage limits the room for extra instances. At least one always fits.
type shortage struct {
	name string
	// room is how many fit, or how many Muster may take if it can read the limit.
	room  int
	apply func(a *appSetup, room int)
}

const halfOfWorkers = -1

func readableQuota(a *appSetup, room int) { a.fillQuota(10+room, false) }
func deniedQuota(a *appSetup, room int)   { a.fillQuota(room, true) }

var shortages = []shortage{
	{"only the quota's last tenth", 0, readableQuota},
	{"quota for 2", 2, readableQuota},
	{"quota for half", halfOfWorkers, readableQuota},
	{"the quota's last instance", 1, func(a *appSetup, room int) { a.fillQuota(room, false) }},
	{"unreadable quota for 1", 1, deniedQuota},
	{"unreadable quota for 2", 2, deniedQuota},
	{"unreadable quota for half", halfOfWorkers, deniedQuota},
	{"addresses for 2", 2, func(a *appSetup, room int) { a.fillSubnet(102 + room*addressesPerInstance) }},
	{"the subnet's last addresses", 1, func(a *appSetup, room int) { a.fillSubnet(room * addressesPerInstance) }},
}

// impose applies a shortage, and returns its room.
func (a *appSetup) impose(s shortage) int {
	if s.room == halfOfWorkers {
		s.room = max(a.workers/2, 1)
	}
	s.apply(a, s.room)

	return s.room
}

// limitRoom imposes one of the shortages.
func (a *appSetup) limitRoom(d dice) {
	s := shortages[d.IntN(len(shortages))]
	a.t.Log("the room for extra instances: " + s.name)
	a.impose(s)
}

// checkNoInstanceIsLeftOver fails the test unless each group has its own size, and no instance outside it. It is for a run that is done or
// rolled back: a stop may leave an old worker beside its successor.
func (a *appSetup) checkNoInstanceIsLeftOver() {
	a.t.Helper()

	s := a.readAWS()
	members := map[string]int{}
	for _, i := range s.Instances {
		switch {
		case i.Detached || i.Out:
			a.t.Errorf("%s of %s is detached or deregistered\n%s", i.ID, i.Group, a.appCluster)
		case !i.Warm:
			members[i.Group]++
		}
	}

	for n, g := range s.Groups {
		want := a.controlPlane
		if g.Role == cluster.RoleNode {
			want = (a.workers + a.zones - n) / a.zones // as resizeWorkerGroups spreads them
		}

		isChanged := g.SavedSize > 0 || g.EnlargedFrom > 0 || len(g.Replacing) > 0
		if g.Size != want || members[g.Name] != want || isChanged {
			a.t.Errorf("%s has the size %d and %d instances, want %d; a temporary size is left: %t\n%s", g.Name, g.Size, members[g.Name], want, isChanged, a.appCluster)
		}
	}
}

// setupForRoom returns a cluster with six workers.
func setupForRoom(t *testing.T, groups int) *appSetup {
	return setupWithApps(t, appCluster{workers: 6, zones: groups, bootTime: time.Minute, workloads: []workloadtest.Workload{
		{Name: "web", Replicas: 6, Startup: 20 * time.Second, Budget: &workloadtest.Budget{MaxUnavailable: 1}},
		{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 3, Shutdown: 10 * time.Second},
		{Name: "cache"},
	}})
}

// countingWorkers records the most workers that have run at once.
func (a *appSetup) countingWorkers(most *int) func(*kopsexec.Config) {
	return spyOn(func(string, string) {
		workers := 0
		for _, i := range a.readAWS().Instances {
			if i.Group != controlPlaneGroup {
				workers++
			}
		}
		*most = max(*most, workers)
	})
}

//tier:full
func TestAMigrationFitsIntoTheRoomThatIsLeft(t *testing.T) {
	for n, s := range shortages {
		for m, groups := range []int{1, 3} {
			if (n+m)%roomStride != 0 {
				continue
			}

			t.Run(fmt.Sprintf("%s, %d groups", s.name, groups), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					a := setupForRoom(t, groups)
					room, began, most := a.impose(s), time.Now(), 0

					progress := a.wantMigrated(a.countingWorkers(&most))

					a.checkNoInstanceIsLeftOver()
					extra := most - a.workers
					t.Logf("%d extra instances, %s", extra, time.Since(began).Round(time.Minute))
					if extra < room || extra > max(room, groups) {
						t.Errorf("%d extra instances ran, with room for %d\n%s", extra, room, progress)
					}

					log, isDenied := progress.String(), strings.HasPrefix(s.name, "unreadable")
					saysUnread, saysLimit := strings.Count(log, "not checked: the account's vCPU quota"), strings.Contains(log, "nodes-a gets at most")
					if isDenied != (saysUnread == 1) || saysUnread > 1 {
						t.Errorf("the run has said %d times that it cannot read the quota\n%s", saysUnread, log)
					}
					if groups == 1 && saysLimit == isDenied {
						t.Errorf("the run should name a limit only if it can read it\n%s", log)
					}
				})
			})
		}
	}
}

func TestAnAccountWithRoomLaunchesAllSuccessorsTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, most := setupForRoom(t, 1), 0
		readableQuota(a, a.workers)
		a.fillSubnet(102 + a.workers*addressesPerInstance)

		progress := a.wantMigrated(a.countingWorkers(&most))

		if most != 2*a.workers || strings.Contains(progress.String(), "gets at most") {
			t.Errorf("at most %d workers ran\n%s", most, progress)
		}
	})
}

func TestThePlanHasTheRoomAndHoldsWhenThatChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, most := setupForRoom(t, 1), 0
		readableQuota(a, 2)

		seen := a.see()
		if err := seen.Inspect(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		problem, facts, err := seen.Problem(plan.Options{To: cluster.None})
		if err != nil {
			t.Fatal(err)
		}
		found, err := plan.Find(t.Context(), problem)
		if err != nil {
			t.Fatal(err)
		}

		if problem.MaxWorkersAway() != 2 || found.Cost.Minutes <= a.file.Cost.Minutes {
			t.Errorf("%d workers at a time in %d minutes, and %d minutes without a limit", problem.MaxWorkersAway(), found.Cost.Minutes, a.file.Cost.Minutes)
		}
		if lines := plan.Diff(a.file.Plan, found); len(lines) > 0 {
			t.Errorf("the room is a difference: %q", lines)
		}

		a.file = plan.NewFile(found, facts)
		deniedQuota(a, 20)
		progress := a.wantMigrated(a.countingWorkers(&most))

		if most != a.workers+2 {
			t.Errorf("at most %d workers ran, although the plan's room is all that is known\n%s", most, progress)
		}
	})
}

func TestWithoutAnyRoomARunStopsAndSaysHowToGoOn(t *testing.T) {
	for name, tt := range map[string]struct {
		fill   func(a *appSetup, instances int)
		advice string
	}{
		"quota":            {func(a *appSetup, n int) { a.fillQuota(n, false) }, "raise that quota"},
		"unreadable quota": {deniedQuota, "raise that quota"},
		"subnet":           {func(a *appSetup, n int) { a.fillSubnet(n) }, "free up addresses in that subnet"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{{Name: "web", Replicas: 2}}})
				tt.fill(a, 0)

				result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, nil)

				if !strings.Contains(result.Why, "to make room for at least one more instance, "+tt.advice) {
					t.Errorf("the stop has no advice: %s", result.Why)
				}
				t.Log(result.Why)
				a.checkUntouched("shop/web", progress)
				a.checkMoves(progress)
				a.checkNoInstanceIsLeftOver()

				tt.fill(a, 1)
				a.wantMigrated(nil)
				a.checkNoInstanceIsLeftOver()
			})
		})
	}
}

func TestABatchGrowsAgainWhenTheRoomIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, most := setupWithApps(t, appCluster{workers: 8, bootTime: 4 * time.Minute, workloads: []workloadtest.Workload{{Name: "web", Replicas: 2}}}), 0
		deniedQuota(a, 1)

		progress := a.wantMigrated(func(c *kopsexec.Config) {
			a.countingWorkers(&most)(c)
			c.Machines = shrinkSpy{Machines: c.Machines, before: func() {}, after: func() { deniedQuota(a, 20) }}
		})

		a.checkNoInstanceIsLeftOver()
		if most < a.workers+2 {
			t.Errorf("at most %d workers ran\n%s", most, progress)
		}
	})
}

func TestARunStopsIfTheLastRoomIsTakenAfterTheCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workers: 4, workloads: []workloadtest.Workload{{Name: "web", Replicas: 2}}})
		a.migrateUpToStep(plan.StepCanary)
		deniedQuota(a, -1)

		result, progress := a.wantEnd(runstate.EndedStopped, journal.Forward, nil)

		if !strings.Contains(result.Why, "raise that quota") {
			t.Errorf("the stop has no advice: %s\n%s", result.Why, progress)
		}
		a.checkUntouched("shop/web", progress)
		a.checkMoves(progress)

		deniedQuota(a, 1)
		a.wantMigrated(nil)
		a.checkNoInstanceIsLeftOver()
	})
}

// migrateUpToStep runs the migration up to and including a step.
func (a *appSetup) migrateUpToStep(id plan.StepID) {
	a.t.Helper()
	a.migrateUpTo(1 + slices.Index(plan.IDs(a.file.Steps), id))
}

// shrinkSpy tells of the call with which a batch shrinks.
type shrinkSpy struct {
	step.Machines
	before, after func()
}

func (s shrinkSpy) UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) error {
	s.before()
	defer s.after()

	return s.Machines.UndoSurge(ctx, group, old, remove, confirm)
}

// shrinkKills kill a process at some moment of the first shrinking. Each arms a fuse, and returns the API and the machines for that process.
var shrinkKills = []struct {
	name string
	arm  func(*appSetup, *killtest.Fuse, *shrinkSpy) http.RoundTripper
}{
	{"while launches are refused", func(a *appSetup, fuse *killtest.Fuse, _ *shrinkSpy) http.RoundTripper {
		isArmed := false
		return afterEach(a.apps, func(*http.Request) {
			if !isArmed && a.readAWS().Groups[1].Refusal != "" {
				isArmed = true
				fuse.DieAfter(10)
			}
		})
	}},
	{"before the old workers return", func(a *appSetup, fuse *killtest.Fuse, spy *shrinkSpy) http.RoundTripper {
		spy.before = func() { fuse.DieAfter(1) }
		return a.apps
	}},
	{"when they have returned", func(a *appSetup, fuse *killtest.Fuse, spy *shrinkSpy) http.RoundTripper {
		spy.after = func() { fuse.DieAfter(1) }
		return a.apps
	}},
	{"during the smaller batch", func(a *appSetup, fuse *killtest.Fuse, spy *shrinkSpy) http.RoundTripper {
		spy.after = func() { fuse.DieAfter(60) }
		return a.apps
	}},
}

func TestAProcessThatIsKilledWhileTheBatchShrinksHasAWayOnAndBack(t *testing.T) {
	ends := map[journal.Direction]string{journal.Forward: runstate.EndedDone, journal.Back: runstate.EndedRolledBack}

	for n, kill := range shrinkKills {
		for m, direction := range []journal.Direction{journal.Forward, journal.Back} {
			if (n+m)%roomStride != 0 {
				continue
			}

			t.Run(fmt.Sprint(kill.name, ", ", direction), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					a, fuse, spy := setupForRoom(t, 1), &killtest.Fuse{}, shrinkSpy{before: func() {}, after: func() {}}
					deniedQuota(a, 2)

					_, progress := a.passMortal(fuse, kill.arm(a, fuse, &spy), func(c *kopsexec.Config) {
						spy.Machines = c.Machines
						c.Machines = spy
					})
					if fuse.Dead() == nil {
						t.Fatalf("the process was not killed\n%s", progress)
					}
					a.breakLockAfter(time.Minute)

					_, progress = a.wantEnd(ends[direction], direction, nil)
					a.checkMoves(progress)
					a.checkNoInstanceIsLeftOver()
				})
			})
		}
	}
}

func TestARollbackOfAllWorkersFitsIntoTheRoomThatIsLeft(t *testing.T) {
	for _, groups := range []int{1, 3} {
		t.Run(fmt.Sprint(groups, " groups"), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				a := setupForRoom(t, groups)
				a.migrateUpToStep(plan.StepRollWorkers)
				deniedQuota(a, 2)

				_, progress := a.wantEnd(runstate.EndedRolledBack, journal.Back, nil)

				a.checkMoves(progress)
				a.checkNoInstanceIsLeftOver()
			})
		})
	}
}
