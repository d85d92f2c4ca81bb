package kopsexec_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// killableMachines change a cloud for a process that may be killed before and after
// each change.
type killableMachines struct {
	cloudOperator
	fuse *killtest.Fuse
}

func (m killableMachines) Detach(ctx context.Context, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Detach(ctx, id) })
}

func (m killableMachines) UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) error {
	return m.fuse.Around(func() error { return m.cloudOperator.UndoSurge(ctx, group, old, remove, confirm) })
}

func (m killableMachines) Deregister(ctx context.Context, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Deregister(ctx, id) })
}

func (m killableMachines) Register(ctx context.Context, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Register(ctx, id) })
}

func (m killableMachines) Terminate(ctx context.Context, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Terminate(ctx, id) })
}

func (m killableMachines) StopTraffic(ctx context.Context, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.StopTraffic(ctx, id) })
}

func (m killableMachines) TightenHealthCheck(ctx context.Context, group string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.TightenHealthCheck(ctx, group) })
}

func (m killableMachines) RestoreHealthCheck(ctx context.Context, group string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.RestoreHealthCheck(ctx, group) })
}

func (m killableMachines) Enlarge(ctx context.Context, group string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Enlarge(ctx, group) })
}

func (m killableMachines) Retire(ctx context.Context, group, id string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Retire(ctx, group, id) })
}

func (m killableMachines) Shrink(ctx context.Context, group string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Shrink(ctx, group) })
}

func (m killableMachines) Expose(ctx context.Context, want cloud.Exposure) error {
	return m.fuse.Around(func() error { return m.cloudOperator.Expose(ctx, want) })
}

func (m killableMachines) PutPolicy(ctx context.Context, role, name, document string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.PutPolicy(ctx, role, name, document) })
}

func (m killableMachines) DeletePolicy(ctx context.Context, role, name string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.DeletePolicy(ctx, role, name) })
}

func (m killableMachines) DropVersions(ctx context.Context, template, keep string) (n int, err error) {
	err = m.fuse.Around(func() (err error) {
		n, err = m.cloudOperator.DropVersions(ctx, template, keep)
		return err
	})
	return n, err
}

func (m killableMachines) RevertTemplate(ctx context.Context, group, to string, since time.Time) error {
	return m.fuse.Around(func() error { return m.cloudOperator.RevertTemplate(ctx, group, to, since) })
}

func (m killableMachines) DetachClassic(ctx context.Context, name string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.DetachClassic(ctx, name) })
}

func (m killableMachines) DeleteClassic(ctx context.Context, name string) error {
	return m.fuse.Around(func() error { return m.cloudOperator.DeleteClassic(ctx, name) })
}

// killableAPI is the way to the cluster's API: each call that changes something is
// two points.
type killableAPI struct {
	by   http.RoundTripper
	fuse *killtest.Fuse
}

func (m killableAPI) RoundTrip(r *http.Request) (answer *http.Response, err error) {
	if r.Method == http.MethodGet {
		if err := m.fuse.Dead(); err != nil {
			return nil, err
		}
		return m.by.RoundTrip(r)
	}
	err = m.fuse.Around(func() (err error) {
		answer, err = m.by.RoundTrip(r)
		return err
	})
	if err != nil && answer != nil {
		answer.Body.Close()
		answer = nil
	}
	return answer, err
}

// killableProvider see nothing once the process is dead.
type killableProvider struct {
	cloud.Provider
	fuse *killtest.Fuse
}

func (m killableProvider) Observe(ctx context.Context) (*cloud.Observation, error) {
	if err := m.fuse.Dead(); err != nil {
		return nil, err
	}
	return m.Provider.Observe(ctx)
}

// killable makes an executor's every way out one that may be cut off. The kops
// that it runs is two points, too.
func (s *setup) killable(f *killtest.Fuse) func(*kopsexec.Config) {
	return func(c *kopsexec.Config) {
		c.JoinWithin, c.DrainWithin = 5*time.Minute, 5*time.Minute
		c.Store = killtest.Store{Store: s.store, Fuse: f}
		c.Provider = killableProvider{s.provider, f}
		m := killableMachines{s.operator, f}
		c.Machines, c.Infrastructure = m, m
		by := http.RoundTripper(s.kube)
		if s.kube.URL != "" {
			by = http.DefaultTransport
		}
		if s.roles != nil {
			by = s.roles
		}
		c.Kube = kubetest.ClientBy(s.t, s.kube.URL, killableAPI{by, f})
		for _, k := range []*kopsbin.Kops{c.Kops, c.OldKops} {
			start := k.Start
			k.Start = func(ctx context.Context, args []string, out io.Writer) error {
				return f.Around(func() error { return start(ctx, args, out) })
			}
		}
	}
}

// migrate carries a plan out in a process that a fuse may kill.
func (s *setup) migrate(f plan.File, fuse *killtest.Fuse) (reconcile.Result, *trace, error) {
	ctx, die := context.WithCancel(s.t.Context())
	defer die()
	if fuse.Kill == nil {
		fuse.Kill = die
	}
	progress := &trace{t: s.t}
	result, err := reconcile.Run(ctx, reconcile.Config{
		Plan: f, Store: killtest.Store{Store: s.store, Fuse: fuse}, Executor: s.executor(f, s.killable(fuse)), Owner: "test", Progress: progress,
	})
	return result, progress, err
}

// resume lets the lock of the dead run out and goes on to the end.
func (s *setup) resume(f plan.File) *trace {
	s.t.Helper()
	if _, err := lock.Break(s.t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
		s.t.Fatal(err)
	}
	result, progress, err := s.migrate(f, &killtest.Fuse{})
	if err != nil || result.Ended != runstate.EndedDone && result.Ended != runstate.EndedNothing {
		s.t.Fatalf("going on it ended %+v, %v\n%s", result, err, progress)
	}
	return progress
}

func (s *setup) journal() []string {
	s.t.Helper()
	r, err := runstate.Current(s.t.Context(), s.store, s.name)
	if err != nil {
		s.t.Fatal(err)
	}
	lines := killtest.Ended(killtest.Trace(r.Entries))

	// Workers that are replaced together finish in any order.
	replacesWorker := func(line string) bool { return strings.Contains(line, " roll-workers replace/") }
	if first := slices.IndexFunc(lines, replacesWorker); first >= 0 {
		last := first
		for replacesWorker(lines[last]) {
			last++
		}
		slices.Sort(lines[first:last])
	}

	return lines
}

// unkilled is how a migration on the fake AWS ends that nobody kills.
type unkilled struct {
	remains remains
	trace   []string
	points  int
}

func undisturbed(t *testing.T) (u unkilled) {
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		fuse := &killtest.Fuse{}
		result, progress, err := s.migrate(f, fuse)
		if err != nil || result.Ended != runstate.EndedDone {
			t.Fatalf("nobody killed it, and it ended %+v, %v\n%s", result, err, progress)
		}
		s.checkEnd(f, progress)
		u = unkilled{s.remains(p), s.journal(), fuse.Passed()}
		t.Logf("plan: %s", ids(f.Steps))
	})
	return u
}

func (u unkilled) compare(t *testing.T, s *setup, p kopstest.FakeAWS, what string, progress *trace) {
	t.Helper()
	if diff := cmp.Diff(u.remains, s.remains(p), cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); diff != "" {
		t.Errorf("%s: what is left (-want +got):\n%s\n%s", what, diff, progress)
	}
	if diff := cmp.Diff(u.trace, s.journal()); diff != "" {
		t.Errorf("%s: the journal (-want +got):\n%s", what, diff)
	}
}

// killAt starts a migration, kills it at a point, and returns its plan. The migration may finish first: the number of points varies,
// because a Node is tainted and cordoned concurrently, and a patch that conflicts is retried.
func (s *setup) killAt(at int) plan.File {
	f, fuse := s.plan(cluster.None), &killtest.Fuse{At: at}
	s.release(f)
	if result, output, err := s.migrate(f, fuse); fuse.Dead() == nil && (fuse.Passed() >= at || err != nil || result.Ended != runstate.EndedDone) {
		s.t.Fatalf("not killed at %d; after %d points it ended %+v, %v\n%s", at, fuse.Passed(), result, err, output)
	}
	return f
}

// killAndResume kills a whole migration at each stride-th point, each in a run of its own. It must end like one that is not killed.
func killAndResume(t *testing.T, stride int) {
	want := undisturbed(t)
	for at := 1; at <= want.points; at += stride {
		synctest.Test(t, func(t *testing.T) {
			s, p := fakeSetup(t, nil, "")
			want.compare(t, s, p, fmt.Sprint("killed at ", at), s.resume(s.killAt(at)))
		})
	}
	t.Logf("%d points, before and after every write to the state store, every change of the cloud and of the cluster, and every kops; killed at each %dth", want.points, stride)
}

// again kills one migration again and again, each process a little later in its
// life than the one before, from shortest on, until one of them gets to the end. A
// process needs some tens of points to find its place and to finish the workers that are replaced together.
func (s *setup) again(f plan.File, shortest int) (deaths int) {
	s.t.Helper()
	const longest, stride = 90, 3
	for at := shortest; ; at += stride {
		if at > longest {
			at = shortest
		}
		fuse := &killtest.Fuse{At: at}
		result, progress, err := s.migrate(f, fuse)
		if fuse.Dead() == nil {
			if err != nil || result.Ended != runstate.EndedDone && result.Ended != runstate.EndedNothing {
				s.t.Fatalf("after %d deaths it ended %+v, %v\n%s", deaths, result, err, progress)
			}
			return deaths
		}
		if deaths++; deaths > 200 {
			s.t.Fatalf("killed %d times, and still not at the end\n%s", deaths, progress)
		}
		if _, err := lock.Break(s.t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
			s.t.Fatal(err)
		}
	}
}

func TestAMigrationByKopsThatIsKilledAgainAndAgainEndsLikeOneThatIsNot(t *testing.T) {
	want := undisturbed(t)
	synctest.Test(t, func(t *testing.T) {
		s, p := fakeSetup(t, nil, "")
		f := s.plan(cluster.None)
		s.release(f)
		deaths := s.again(f, 5)
		if deaths < 10 {
			t.Errorf("killed only %d times", deaths)
		}
		t.Logf("killed %d times", deaths)
		want.compare(t, s, p, "killed again and again", nil)
	})
}
