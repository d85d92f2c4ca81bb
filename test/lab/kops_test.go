//go:build binaries

package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// A template that cannot join does not join in the lab either: kOps found no address when it wrote it. Only the canary is
// lost; existing workers stay.
func TestLabATemplateThatCannotJoinStopsAtItsCanary(t *testing.T) {
	r := rehearseSteps(t, hybrid(plan.Unresolved), "", "prove", "set-none", "canary", "roll-workers")
	if r.Verdict != journal.Fail {
		t.Fatalf("verdict %s, want fail", r.Verdict)
	}
	last := r.Steps[len(r.Steps)-1]
	gates := last.Actions[len(last.Actions)-1].Gates
	if len(r.Steps) != 3 || !strings.Contains(last.Title, "canary") || len(gates) == 0 {
		t.Fatalf("stopped in step %d, %s; want 3, the canary", len(r.Steps), last.Title)
	}
	if g := gates[len(gates)-1]; g.Verdict != journal.Fail || !strings.Contains(g.Reason, "nodeup cannot resolve kops-controller.internal.") {
		t.Errorf("gate %s: %s: %s; want the name that nothing resolves", g.Name, g.Verdict, g.Reason)
	}
	if r.Lost != 0 || len(r.PerNode) != 2 {
		t.Errorf("%d of %d workers lost their way; want 0 of 2\n%s", r.Lost, len(r.PerNode), details(evidence.Result{Rehearsals: []evidence.Rehearsal{r}}))
	}
}

// The same cluster after an update that fixes the template, while autoscaling replaces another worker.
func TestLabATemplateThatWasFixedJoins(t *testing.T) {
	r := rehearseSteps(t, hybrid(plan.Unresolved), "worker-replaced",
		"prove", "set-none", "update-workers", "canary", "roll-workers", "update-control-plane", "roll-control-plane", "remove-dns-controller", "close-ports")
	if r.Verdict != journal.Pass || r.Lost != 0 {
		t.Errorf("verdict %s, %d lost; want pass, 0\n%s", r.Verdict, r.Lost, details(evidence.Result{Rehearsals: []evidence.Rehearsal{r}}))
	}
}

// Any update of kOps narrows the workers' role; gossiping workers that boot after that find no seed, unless a policy bridges
// it.
func TestLabAGossipingWorkerNeedsItsPermissionsToBoot(t *testing.T) {
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.Gossip, Mesh: lab.Weave, Kops: true}, func(ctx context.Context, l *lab.Lab) error {
		worker := l.Layout().Workers()[0].Name
		if err := declare(ctx, l, func(d *lab.Declared) { d.Lookup = false }); err != nil {
			return err
		}
		if err := l.Reboot(ctx, worker, 100*time.Millisecond); err != nil {
			return err
		}
		waits := func(want string) func() (bool, error) {
			return func() (bool, error) {
				got, err := l.BootStatus(worker)
				return err == nil && (got == want || want != "" && strings.Contains(got, want)), fmt.Errorf("%s waits for %q, want %q: %w", worker, got, want, err)
			}
		}
		if _, err := pollUntil(ctx, 10*time.Second, waits("it finds no gossip seed")); err != nil {
			return err
		}
		if err := declare(ctx, l, func(d *lab.Declared) { d.Lookup = true }); err != nil {
			return err
		}
		if _, err := pollUntil(ctx, 30*time.Second, waits("")); err != nil {
			return err
		}
		_, err := pollUntil(ctx, 30*time.Second, consecutive(l, worker, 5))
		return err
	})
}

// The replacement of a gossiping worker, from a template with addresses, has nothing of the old one.
func TestLabAReplacedWorkerIsLaunchedFromItsTemplate(t *testing.T) {
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.Hybrid, Mesh: lab.Weave, Kops: true, LaunchedWith: map[string][]lab.Template{
		"nodes": {lab.TemplateGossip},
	}}, func(ctx context.Context, l *lab.Lab) error {
		worker := l.Layout().Workers()[0].Name
		if err := l.Replace(ctx, worker, lab.NoBootFailure); err != nil {
			return err
		}
		if _, err := pollUntil(ctx, 30*time.Second, consecutive(l, worker, 5)); err != nil {
			return err
		}
		running, err := l.Running(worker)
		if err != nil {
			return err
		}
		for _, r := range running {
			if r.Gossips() || r.Component != lab.Kubelet {
				t.Errorf("%s runs %s; want only the fake kubelet", worker, r.Component)
			}
		}
		return nil
	})
}

// Without dns-controller the records are not corrected: the new address of a control-plane node is in no hosts block.
func TestLabWithoutDNSControllerNobodyCorrectsTheRecords(t *testing.T) {
	run(t, "testdata/three.yaml", lab.Config{Start: cluster.Gossip, Mesh: lab.Weave, Kops: true}, func(ctx context.Context, l *lab.Lab) error {
		// A record is written once a second: it may begin with the first node alone.
		if _, err := pollUntil(ctx, 30*time.Second, knowsControlPlane(l, l.Layout().Workers()[0].Name)); err != nil {
			return err
		}
		if err := declare(ctx, l, func(d *lab.Declared) { d.Controller = false }); err != nil {
			return err
		}
		moved := l.Layout().ControlPlane()[0]
		if err := l.ChangeAddress(ctx, moved.Name); err != nil {
			return err
		}
		worker := l.Layout().Workers()[0]
		if _, err := pollUntil(ctx, 30*time.Second, consecutive(l, worker.Name, 20)); err != nil {
			return err
		}
		path, err := l.HostsFile(worker.Name)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		now := l.Layout().ControlPlane()[0].Addr.String()
		if text := string(content); !strings.Contains(text, moved.Addr.String()) || strings.Contains(text, now) {
			t.Errorf("want the old address %s in the hosts block and not the new one, %s:\n%s", moved.Addr, now, text)
		}
		return nil
	})
}

// An interrupted rehearsal stops its lab and has no verdict.
func TestLabAnInterruptedRehearsalLeavesNothing(t *testing.T) {
	dir, err := os.MkdirTemp("", "muster-int-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	kept := filepath.Join(dir, "r")
	cmd := exec.Command(filepath.Join(bin(t), "muster"), "rehearse", "-f", "testdata/three.yaml", "--dir", kept)
	var errw strings.Builder
	cmd.Stderr = &errw
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := pollUntil(t.Context(), 60*time.Second, func() (bool, error) {
		_, err := os.Stat(filepath.Join(kept, "1", "lab", "nodes-1", "kubelet.log"))
		return err == nil, err
	}); err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait() // the exit code is checked
	if code := cmd.ProcessState.ExitCode(); code != 130 {
		t.Errorf("exit %d, want 130\n%s", code, errw.String())
	}
	processes, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range processes {
		if line, err := os.ReadFile(p); err == nil && strings.Contains(string(line), kept) {
			t.Errorf("a process of the lab is still there: %q", strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
}

// In hybrid the control plane gossips and serves workers, which do not gossip.
func TestLabHybridIsWhereALabCanStart(t *testing.T) {
	for _, mesh := range []lab.Mesh{lab.Native, lab.Weave} {
		t.Run(string(mesh), func(t *testing.T) {
			run(t, "testdata/three.yaml", lab.Config{Start: cluster.Hybrid, Mesh: mesh}, func(_ context.Context, l *lab.Lab) error {
				for _, n := range l.Layout().Nodes {
					running, err := l.Running(n.Name)
					if err != nil {
						return err
					}
					gossips, agent := false, false
					for _, r := range running {
						gossips = gossips || r.Gossips()
						agent = agent || r.Component == lab.Agent
					}
					if worker := n.Group == "nodes"; gossips == worker || worker && !agent {
						t.Errorf("%s gossips: %v, runs muster-agent: %v", n.Name, gossips, agent)
					}
				}
				return nil
			})
		})
	}
}
