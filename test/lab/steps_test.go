package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	rehearsal "github.com/muster-dev/muster/internal/rehearse"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// noProgress discards a rehearsal's progress.
type noProgress struct{}

func (noProgress) Started(lab.Layout, int, int)    {}
func (noProgress) Step(int, string)                {}
func (noProgress) Acting(string, string)           {}
func (noProgress) Gate(string, journal.GateResult) {}
func (noProgress) Note(string)                     {}
func (noProgress) Repeating(int, string)           {}
func (noProgress) Watch(rehearsal.ProbeStats)      {}

// rehearseSteps rehearses given steps, with workers as kOps boots them.
func rehearseSteps(t *testing.T, start plan.State, fault string, ids ...plan.StepID) evidence.Rehearsal {
	t.Helper()
	binaries, err := lab.BinariesIn(bin(t))
	if err != nil {
		t.Fatal(err)
	}
	const spec = "testdata/three.yaml"
	data, err := os.ReadFile(spec)
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Parse(spec, data)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "muster-test-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	pl := plan.Plan{Problem: plan.Problem{
		Cluster: c.Name, Cloud: c.Cloud, From: cluster.Gossip, To: cluster.None, Via: plan.Kops, Endpoints: plan.Balancer,
		Starts: []plan.Start{{State: start}},
	}}
	if !start.WorkerTemplates.Has(plan.Gossip) {
		pl.Problem.From = cluster.Hybrid
	}
	for i, id := range ids {
		pl.Steps = append(pl.Steps, plan.Planned{Number: i + 1, ID: id, Title: string(id), Why: "it was thought of"})
	}
	ctx, cancel := context.WithTimeout(t.Context(), rehearsal.MaxAttempts*3*time.Minute)
	defer cancel()
	r, err := rehearsal.Run(ctx, rehearsal.Config{
		File: spec, Cluster: c, Mesh: lab.Weave, Plan: &pl, Fault: fault,
		Dir: filepath.Join(dir, "lab"), Binaries: binaries, Progress: noProgress{},
	})
	if err != nil {
		t.Fatal(err)
	}
	needConclusive(t, r)
	return r
}

// declare changes what a lab declares.
func declare(ctx context.Context, l *lab.Lab, change func(*lab.Declared)) error {
	d := l.Declared()
	change(&d)
	return l.Declare(ctx, d)
}

// hybrid returns the state of a cluster that kOps 1.36 made hybrid.
func hybrid(templates plan.Class) plan.State {
	return plan.State{
		ControlPlane: plan.ControlPlaneNodes{GossipKnown: 3}, WorkerTemplates: plan.ClassSet(templates), RunningWorkers: plan.ClassSet(plan.Hybrid),
		NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true, DNSControllerDeployed: true, GossipPortsOpen: true,
	}
}

// knowsControlPlane reports whether a node's hosts block has every control-plane node.
func knowsControlPlane(l *lab.Lab, node string) func() (bool, error) {
	return func() (bool, error) {
		path, err := l.HostsFile(node)
		if err != nil {
			return false, err
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return false, err
		}
		for _, n := range l.Layout().ControlPlane() {
			if !strings.Contains(string(content), n.Addr.String()+"\tapi.internal.") {
				return false, fmt.Errorf("%s does not know %s", node, n.Name)
			}
		}
		return true, nil
	}
}
