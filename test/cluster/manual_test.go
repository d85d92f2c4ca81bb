//go:build kops && full

package cluster

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/test/manual"
)

// shortWaits is added to the line that starts a run. The run remembers the flags, so later lines run as they are.
var shortWaits = manual.Append("--interval 1s --min-ready 1s --post-drain-delay 100ms --probe-interval 100ms")

// withShortSoak is added to the line that plans it.
var withShortSoak = manual.Append(shortSoak)

// withoutQuestions stands for the answers that muster migrate gets on a terminal, and previousKops for the download of kOps 1.35.
var (
	withoutQuestions = manual.Append("--yes")
	previousKops     = manual.Append("--kops-before ./kops-1.35")
)

// reader is an operator who types the manual's lines into the shell of a setup.
type reader struct {
	*manual.Shell
	s *setup
}

// versionedKops is the fake kops as a minor version. While $UPDATE_FAILS is set, an update fails after its last change.
const versionedKops = `#!/bin/sh -e
MUSTER_KOPS_VERSION=%s.2 %s "$@"
case $* in *--yes*) test -z "$UPDATE_FAILS" ;; esac
`

// newReader starts a gossip cluster with the manual's name. kops and ./kops-1.35 to ./kops-1.37 are fakes.
func newReader(t *testing.T) reader {
	t.Helper()
	t.Setenv("KOPS", "")
	s := newSetup(t, "gossip-1.35")
	r := reader{manual.NewShell(t, s.dir), s}
	fake, err := exec.LookPath("kops")
	if err != nil {
		t.Fatal(err)
	}
	for _, minor := range []string{"1.35", "1.36", "1.37"} {
		r.Write("kops-"+minor, fmt.Sprintf(versionedKops, minor, fake))
	}
	r.Write("bin/kops", r.Read("kops-1.36"))
	return r
}

// reconcile runs a line that starts or resumes a run.
func (r reader) reconcile(want int, line string, edits ...manual.Edit) {
	r.s.Helper()
	if code := r.Start(line, edits...).Wait(); code != want {
		r.s.Fatalf("exit code %d, want %d: %s", code, want, line)
	}
}

// runStatus is part of what muster status prints in JSON.
type runStatus struct {
	Run, Over        string
	Begun            bool
	Done, Reached    int
	Next             struct{ ID string }
	WaitsForApproval bool
	Control          struct {
		Paused  *struct{}
		MaxAway struct{ Value string }
		Soak    *struct{ Seconds int }
	}
}

func (r reader) status() (st runStatus) {
	r.s.Helper()
	r.JSON(&st, "status")
	return st
}

func (r reader) hasRun() bool {
	_, err := r.Muster("status")
	return err == nil
}

// wantWaiting checks the next step, and whether it lacks an approval.
func (r reader) wantWaiting(step string, forApproval bool) {
	r.s.Helper()
	if st := r.status(); st.Next.ID != step || st.WaitsForApproval != forApproval {
		r.s.Fatalf("the next step is %s and waits for approval: %v; want %s and %v", st.Next.ID, st.WaitsForApproval, step, forApproval)
	}
}

func (r reader) wantPaused(want bool) {
	r.s.Helper()
	if got := r.status().Control.Paused != nil; got != want {
		r.s.Errorf("the run is paused: %v, want %v", got, want)
	}
}

// usesNone reports whether the stored spec has the DNS mode None. It is safe for concurrent use.
func (r reader) usesNone() bool {
	stored, err := store.Read(r.s.Context(), r.s.store, r.s.name)
	if err != nil {
		r.s.Error(err)
		return false
	}
	spec, err := stored.Parse()
	if err != nil {
		r.s.Error(err)
		return false
	}
	return spec.UsesNoneDNS()
}
