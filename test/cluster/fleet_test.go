//go:build kops && full

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// labFleet is labs named c0.k8s.local, c1.k8s.local and so on, and their wave file. A gate fails
// for c1 once it has begun to replace workers, as long as the file "broken" is there.
type labFleet struct {
	*testing.T
	dir  string
	labs []labctl.Client
	isUp map[int]bool
	// retries counts the times that a busy machine has failed a cluster, and it was given another turn.
	retries int
}

const seededGate = `test "$1" = c1.k8s.local && test -e "${0%/*}/broken" || exit 0
! grep -qs '"action":"leave ' "${KOPS_STATE_STORE#file://}/$1"/backups/muster/runs/*/journal/*.json
`

func newLabFleet(t *testing.T, size int, planFlags ...string) *labFleet {
	fixture.Env(t, "MUSTER_BIN")
	f := &labFleet{T: t, dir: t.TempDir(), isUp: map[int]bool{}}
	short, err := os.MkdirTemp("", "muster-fleet-") // paths of sockets must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.keepUp(0, 0); os.RemoveAll(short) })
	one, err := os.ReadFile("../lab/testdata/one.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for i := range size {
		name := fmt.Sprintf("c%d.k8s.local", i)
		write(t, f.file(fmt.Sprint(i)), strings.NewReplacer("one.k8s.local", name, "Size: 2", "Size: 1").Replace(string(one)))
		f.labs = append(f.labs, labctl.Client{Dir: filepath.Join(short, fmt.Sprint(i))})
		planFlags = append(planFlags, "--lab", f.labs[i].Dir)
	}
	f.keepUp(0, size)
	write(t, f.file("gate"), seededGate)
	write(t, f.file("broken"), "")
	t.Log(f.must(append([]string{"plan", "-o", "waves.yaml"}, planFlags...)...))
	return f
}

// keepUp has the labs from one index up to another run, and no others: each takes a tenth of a core.
func (f *labFleet) keepUp(from, to int) {
	for i, lab := range f.labs {
		want, args := from <= i && i < to, []string{"lab", "down", "--dir", lab.Dir}
		if want == f.isUp[i] {
			continue
		}
		if f.isUp[i] = want; want {
			args = []string{"lab", "up", "--dir", lab.Dir, "-f", f.file(fmt.Sprint(i))}
		}
		if out, err := exec.Command(binaryPath("muster"), args...).CombinedOutput(); err != nil {
			f.Errorf("muster %s: %v\n%s", args, err, out)
		}
		os.MkdirAll(labctl.StoreDir(lab.Dir), 0o755) // lab up clears its directory
	}
}

func (f *labFleet) file(name string) string { return filepath.Join(f.dir, name) }

// muster runs muster fleet, and kills it when ctx ends.
func (f *labFleet) muster(ctx context.Context, args ...string) (code int, output string) {
	if end, ok := f.Deadline(); ok { // a test that times out would leave its labs running
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, end.Add(-time.Minute))
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, binaryPath("muster"), append([]string{"fleet"}, args...)...)
	cmd.Dir = f.dir
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

func (f *labFleet) must(args ...string) string {
	f.Helper()
	code, out := f.muster(f.Context(), args...)
	if code != 0 {
		f.Fatalf("muster fleet %s: exit code %d\n%s", args, code, out)
	}
	return out
}

// reconcile carries the fleet out until it ends or is killed. If the machine was too busy for a check of the lab, it does what an
// operator would.
func (f *labFleet) reconcile(ctx context.Context, flags ...string) int {
	args := append([]string{"reconcile", "--plan=waves.yaml", "--yes", "--wait", "--poll=500ms",
		"--gate-exec=seeded=/bin/sh " + f.file("gate") + " {cluster}", "--gate-timeout=4s"}, flags...)
	for ; ; f.retries++ {
		code, out := f.muster(ctx, args...)
		if code < 0 {
			return code
		}
		f.Logf("exit code %d\n%s", code, out)
		if f.retries == 5 || !slices.ContainsFunc(f.status().In(wave.Failed), func(c fleet.ClusterStatus) bool {
			return strings.Contains(c.Why, `check "`) && !strings.Contains(c.Why, `check "seeded" failed`) && !strings.Contains(c.Why, "--max-api-outage")
		}) {
			return code
		}
		fixture.Repeating(f.T, "a check failed on a busy machine")
		args = append(args, "--retry")
	}
}

func (f *labFleet) status() (s fleet.Status) {
	if err := json.Unmarshal([]byte(f.must("status", "--plan=waves.yaml", "-o", "json")), &s); err != nil {
		f.Fatal(err)
	}
	return s
}

// want checks the first letter of each cluster's phase, and that the labs are what their phases say.
func (f *labFleet) want(state fleet.State, phases string) {
	f.Helper()
	at := f.status()
	for i, c := range at.Clusters {
		if at.State != state || c.Phase[0] != phases[i] || c.Begun == (c.Phase == wave.Waiting) {
			f.Fatalf("%s %v, want %s %s", at.State, at.Clusters, state, phases)
		}
		if c.Phase == wave.Failed && !strings.Contains(c.Why, `check "seeded" failed`) && !strings.Contains(c.Why, "--max-api-outage") {
			f.Errorf("%s %s; want it stopped by the seeded gate", c.Name, c)
		}
		if !f.isUp[i] {
			continue
		}
		lab, err := f.labs[i].Status(f.Context())
		if err != nil {
			f.Fatal(err)
		}
		gossips, replaced := false, false
		for _, n := range lab.Nodes {
			replaced = replaced || strings.HasSuffix(n.Name, "-g2")
			for _, p := range n.Components {
				gossips = gossips || p.Gossip
			}
		}
		if len(lab.Nodes) != 2 || gossips == (c.Phase == wave.Done) || replaced != c.Begun {
			f.Errorf("%s is %s with %d nodes; gossips: %v; its worker was replaced once: %v", c.Name, c, len(lab.Nodes), gossips, replaced)
		}
	}
}

// entries returns the files of the journals of some labs.
func entries(labs ...labctl.Client) (all []string) {
	for _, lab := range labs {
		files, _ := filepath.Glob(labctl.StoreDir(lab.Dir) + "/*/backups/muster/runs/*/journal/*.json")
		all = append(all, files...)
	}
	return all
}

// until returns a context that ends once the journals have so many entries together.
func (f *labFleet) until(n int) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(f.Context())
	go func() {
		defer cancel()
		for ctx.Err() == nil && len(entries(f.labs...)) < n {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return ctx, cancel
}

// wantOrder checks by the journals that no cluster began before those of earlier waves had done their last action.
func (f *labFleet) wantOrder() {
	at := f.status().Clusters
	first, last := make([]time.Time, len(at)), make([]time.Time, len(at))
	for i, lab := range f.labs {
		for _, file := range entries(lab) {
			var e journal.Entry
			data, _ := os.ReadFile(file)
			switch err := json.Unmarshal(data, &e); {
			case err != nil:
				f.Fatal(err)
			case e.Seq == 1:
				first[i] = e.Time
			case e.Kind == journal.Outcome:
				last[i] = e.Time
			}
		}
		for j := range i {
			if at[j].Wave < at[i].Wave && first[i].Before(last[j]) {
				f.Errorf("%s began at %v, and %s worked until %v", at[i].Name, first[i], at[j].Name, last[j])
			}
		}
	}
}

// killing is reconcile with kill -9 at ten random points, and a new start after each.
func (f *labFleet) killing(flags ...string) int {
	const kills, within = 10, 400 // entries; four clusters write more
	before := len(entries(f.labs...))
	points := slices.Sorted(slices.Values(fixture.Rand().Perm(within)[:kills]))
	f.Logf("kill -9 after entries %v", points)
	for killed, point := range points {
		ctx, cancel := f.until(max(before+point, len(entries(f.labs...))) + 1)
		code := f.reconcile(ctx, flags...)
		cancel()
		if code >= 0 {
			f.Errorf("it ended after %d of %d kills", killed, kills)
			break
		}
	}
	return f.reconcile(f.Context(), flags...)
}

func TestFleetOfEightLabsWithAFailureAndTwentyKills(t *testing.T) {
	f := newLabFleet(t, 8, "--max-clusters=4")
	f.keepUp(0, 4)
	f.must("approve", "--plan=waves.yaml", "--wave=1,2")
	if code := f.killing(); code != 1 {
		t.Errorf("exit code %d with a failure, want 1", code)
	}
	f.want(fleet.Halted, "dfddwwww")
	stopped := len(entries(f.labs[1]))
	f.keepUp(4, 8)
	f.must("approve", "--plan=waves.yaml", "--wave=3")
	if code := f.killing("--skip=c1.k8s.local"); code != 0 {
		t.Errorf("exit code %d without the cluster that failed, want 0", code)
	}
	f.want(fleet.Done, "dsdddddd")
	f.wantOrder()
	if len(entries(f.labs[1])) != stopped {
		t.Error("the cluster that failed was touched again")
	}
	t.Logf("%d entries, %d retries", len(entries(f.labs...)), f.retries)
}

// A cluster of a state store is moved through the context of its name, whichever is the current one, and hears a pause.
func TestFleetMovesAStoredClusterThroughItsOwnContext(t *testing.T) {
	s := newSetup(t, "gossip-1.35")
	admin, err := os.ReadFile(s.kube.Admin)
	if err != nil {
		t.Fatal(err)
	}
	elsewhere := filepath.Join(t.TempDir(), "kubeconfig")
	write(t, elsewhere, string(bytes.Replace(admin, []byte("current-context: "), []byte("current-context: not-"), 1)))
	s.do(0, "fleet", "plan", "--no-probes", shortSoak, "-o", "waves.yaml")
	s.onlyReads("fleet", "reconcile", "--plan=waves.yaml")
	c := s.muster(nil, "fleet", "reconcile", "--plan=waves.yaml", "--yes", "--kubeconfig", elsewhere, "--poll=200ms", "--interval=1s", "--min-ready=1s", "--post-drain-delay=100ms", "--probe-interval=100ms")
	eventually(t, 5*time.Minute, "the first step is done", func(context.Context) error {
		if out := c.output(); !regexp.MustCompile(`running: step [2-9]|failed \(`).MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
	s.do(0, "fleet", "pause", "--plan=waves.yaml", "--why=an incident")
	code, status := c.wait(), s.do(0, "status")
	if code != 3 || !strings.Contains(status, "an incident") {
		t.Errorf("exit code %d; want 3, and the cluster paused:\n%s", code, status)
	}
	s.do(4, "fleet", "plan", "--no-probes") // its plan is under way
}
