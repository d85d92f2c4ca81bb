//go:build unix && full

package kopsexec_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/file"
	"github.com/muster-dev/muster/internal/migrate/lock"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// The environment variables that make a test process kill itself.
const (
	dieIn  = "MUSTER_TEST_DIE_IN"  // a directory with a cluster
	dieAt  = "MUSTER_TEST_DIE_AT"  // the point
	dieRun = "MUSTER_TEST_DIE_RUN" // of the plan
	dieAPI = "MUSTER_TEST_DIE_API" // the cluster's API
)

// TestHelperProcess is not a test but the process that is killed.
func TestHelperProcess(t *testing.T) {
	if os.Getenv(dieIn) == "" {
		return
	}
	st, err := file.Open(os.Getenv(dieIn))
	if err != nil {
		t.Fatal(err)
	}
	at, err := strconv.Atoi(os.Getenv(dieAt))
	if err != nil {
		t.Fatal(err)
	}
	s := setupWithoutBoots(t, st, &kubetest.Server{URL: os.Getenv(dieAPI)}, kopstest.FakeAWS{Store: st})
	r, err := runstate.Read(t.Context(), st, s.name, os.Getenv(dieRun))
	if err != nil {
		t.Fatal(err)
	}
	fuse := &killtest.Fuse{At: at, Kill: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL); select {} }}
	result, progress, err := s.migrate(r.Plan, fuse)
	if err != nil || result.Ended != runstate.EndedDone && result.Ended != runstate.EndedNothing {
		t.Fatalf("ended %+v, %v\n%s", result, err, progress)
	}
	fmt.Println("points", fuse.Passed())
}

// inFiles returns a setup on the fake AWS that is stored in files with its plan, so that it outlives processes.
func inFiles(t *testing.T) (s *setup, p kopstest.FakeAWS, f plan.File, dir string) {
	t.Helper()
	dir = t.TempDir()
	st, err := file.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	s, p = paperIn(t, st, kubetest.Start(t), nil, "")
	s.boot(50 * time.Millisecond)
	s.settle(5)
	f = s.plan(cluster.None)
	data, err := f.JSON()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Put(t.Context(), store.Paths(s.name).Muster("runs", runstate.RunID(f), "plan.json"), data, store.Absent); err != nil {
		t.Fatal(err)
	}
	s.release(f)
	return s, p, f, dir
}

// process carries the plan out in a process of its own that is killed at a point.
func (s *setup) process(f plan.File, dir string, at int) (points int, killed bool) {
	s.t.Helper()
	self, err := os.Executable()
	if err != nil {
		s.t.Fatal(err)
	}
	cmd := exec.CommandContext(s.t.Context(), self, "-test.run", "^TestHelperProcess$")
	cmd.Env = append(os.Environ(), dieIn+"="+dir, fmt.Sprint(dieAt, "=", at), dieRun+"="+runstate.RunID(f), dieAPI+"="+s.kube.URL)
	output, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		status, ok := exit.Sys().(syscall.WaitStatus)
		if ok && status.Signal() == syscall.SIGKILL {
			return 0, true
		}
	}
	if err != nil {
		s.t.Fatalf("process: %v\n%s", err, output)
	}
	if _, after, ok := bytes.Cut(output, []byte("points ")); ok {
		_, _ = fmt.Sscan(string(after), &points) // 0 fails what follows
	}
	return points, false
}

// Real processes with their state in files get a real SIGKILL, at a sample of the points.
func TestAProcessByKopsThatIsKilledWithSIGKILLEndsLikeOneThatIsNot(t *testing.T) {
	s, p, f, dir := inFiles(t)
	want := unkilled{}
	want.points, _ = s.process(f, dir, 0)
	want.remains, want.trace = s.remains(p), s.journal()
	if want.points == 0 {
		t.Fatal("the process that nobody killed did not say how many points it passed")
	}
	stride := want.points/64 + 1
	killings := 0
	for at := stride / 2; at <= want.points; at += stride {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			s, p, f, dir := inFiles(t)
			if _, killed := s.process(f, dir, at); !killed {
				t.Fatal("it was not killed")
			}
			killings++
			if _, err := lock.Break(t.Context(), s.store, runstate.LockKey(s.name)); err != nil {
				t.Fatal(err)
			}
			s.process(f, dir, 0)
			want.compare(t, s, p, "killed", nil)
		})
	}
	t.Logf("%d of %d points, each in its own process", killings, want.points)
}
