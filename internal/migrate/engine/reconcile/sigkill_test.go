//go:build unix

package reconcile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/file"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// The environment variables that make a test process kill itself.
const (
	dieDir = "MUSTER_TEST_DIE_DIR"
	dieAt  = "MUSTER_TEST_DIE_AT"
)

// TestMain runs a migration in a directory and kills itself during it, if the environment asks for that.
func TestMain(m *testing.M) {
	dir := os.Getenv(dieDir)
	if dir == "" {
		os.Exit(m.Run())
	}
	at, err := strconv.Atoi(os.Getenv(dieAt))
	if err == nil {
		err = killableMain(dir, at)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func killableMain(dir string, at int) error {
	ctx := context.Background()
	st, err := file.Open(dir)
	if err != nil {
		return err
	}
	r, err := runstate.Current(ctx, st, "atlas.k8s.local")
	if errors.Is(err, runstate.ErrNoRun) {
		ids, idErr := runstate.Runs(ctx, st, "atlas.k8s.local")
		if idErr != nil {
			return idErr
		}
		r, err = runstate.Read(ctx, st, "atlas.k8s.local", ids[0])
	}
	if err != nil {
		return err
	}
	f := &killtest.Fuse{At: at, Kill: func() { _ = syscall.Kill(os.Getpid(), syscall.SIGKILL); select {} }}
	m := &fakeExecutor{backend: fileBackend(filepath.Join(dir, ".town")), fuse: f}
	result, err := Run(ctx, Config{Plan: r.Plan, Store: killtest.Store{Store: st, Fuse: f}, Executor: m, Owner: "a process that dies"})
	fmt.Println(result.Ended, f.Passed())
	return err
}

// diskSetup is a setup that outlives processes.
func diskSetup(t *testing.T) (*setup, fileBackend) {
	t.Helper()
	dir := t.TempDir()
	st, err := file.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	s := newSetup()
	s.store = st
	home := fileBackend(filepath.Join(dir, ".town"))
	if err := home.put(*s.backend.t); err != nil {
		t.Fatal(err)
	}
	data, err := s.plan.JSON()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Put(t.Context(), runstate.Key("atlas.k8s.local", runstate.RunID(s.plan), "plan.json"), data, store.Absent); err != nil {
		t.Fatal(err)
	}
	s.release(t)
	return s, home
}

// process runs a migration in a process of its own that is killed at a point.
func process(t *testing.T, home fileBackend, at int) (out string, killed bool) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), dieDir+"="+filepath.Dir(string(home)), fmt.Sprint(dieAt, "=", at))
	output, err := cmd.CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		status, ok := exit.Sys().(syscall.WaitStatus)
		if killed = ok && status.Signal() == syscall.SIGKILL; !killed {
			t.Fatalf("process: %v\n%s", err, output)
		}
	} else if err != nil {
		t.Fatal(err)
	}
	return string(output), killed
}

// sigkillAndResume is killAndResume with real processes, real SIGKILLs and files.
func sigkillAndResume(t *testing.T, stride int) {
	want, home := diskSetup(t)
	out, _ := process(t, home, 0)
	var ended string
	var points int
	if _, err := fmt.Sscan(out, &ended, &points); err != nil || ended != runstate.EndedDone {
		t.Fatalf("the run that nobody killed said %q: %v", out, err)
	}
	want.settleAt(t, home)
	trace := killtest.Trace(want.record(t).Entries)
	var killings atomic.Int32
	t.Run("at", func(t *testing.T) {
		for at := 1; at <= points; at += stride {
			t.Run(fmt.Sprint(at), func(t *testing.T) {
				t.Parallel()
				s, home := diskSetup(t)
				if _, killed := process(t, home, at); !killed {
					return // the last points come after the end
				}
				killings.Add(1)
				if _, err := lock.Break(t.Context(), s.store, runstate.LockKey("atlas.k8s.local")); err != nil {
					t.Fatal(err)
				}
				out, killed := process(t, home, 0)
				var ended string
				if _, err := fmt.Sscan(out, &ended, new(int)); err != nil || killed || ended != runstate.EndedDone && ended != runstate.EndedNothing {
					t.Fatalf("then it said %q: %v", out, err)
				}
				s.settleAt(t, home)
				sameEnd(t, "killed", trace, want, s)
			})
		}
	})
	t.Logf("%d of %d points, each in its own process", killings.Load(), points)
}

// settleAt takes a cluster over from its file.
func (s *setup) settleAt(t *testing.T, home fileBackend) {
	t.Helper()
	at, err := home.observe()
	if err != nil {
		t.Fatal(err)
	}
	s.backend = &memoryBackend{t: &at}
}
