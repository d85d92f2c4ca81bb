package labexec

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/muster-dev/muster/internal/disk/plaintext"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/rehearse/labgate"
)

// Executor carries out plans on a lab. It keeps no state between calls: what is left
// to do is read from the lab each time.
type Executor struct {
	lab       labctl.Client
	problem   plan.Problem
	file      plan.File
	simulated bool // the lab simulates a real cluster
}

var _ reconcile.Executor = (*Executor)(nil)

// New returns an executor of a plan on a lab. It is an error if the plan was made for
// another executor.
func New(client labctl.Client, file plan.File) (*Executor, error) {
	if file.Problem.Via != plan.Lab {
		return nil, fmt.Errorf("plan %s was created with --via %s; for a lab, create one with muster plan --via lab", file.ShortID(), file.Problem.Via)
	}
	return &Executor{lab: client, problem: file.Problem, file: file}, nil
}

// NewSimulated returns an executor of any plan, on a lab that simulates the plan's cluster. Steps have the side effects
// that they would have there. The lab's declared state must be the plan's start state; see [Declare].
func NewSimulated(client labctl.Client, p plan.Problem) *Executor {
	return &Executor{lab: client, problem: p, simulated: true}
}

// Declare copies the spec, roles, add-ons and cloud of a planner state into d. An add-on that kOps is about to prune
// counts as gone, unless it is kept.
func Declare(d *lab.Declared, s plan.State) {
	d.None, d.Agent, d.Quiet, d.Ports = s.SpecDNSNone, s.SpecHasAgent, s.ControlPlaneTemplateNoGossip, s.GossipPortsOpen
	d.Lookup, d.Policy, d.Controller = s.WorkersCanListInstances, s.WorkersTemporaryPolicy, s.DNSControllerDeployed && (s.DNSControllerProtected || !s.DNSControllerPruning)
	d.Kept, d.AddonEmpty = s.DNSControllerProtected, s.DNSControllerProtected && s.DNSControllerPruning
	d.ControlPlaneRole = lab.ControlPlaneRole{OldNodeup: s.ControlPlaneOldNodeup, Denied: s.ControlPlaneRoleLacksRandom, Policy: s.ControlPlaneTemporaryPolicy}
	d.BoothookMissing, d.BoothookUnapplied = s.BoothookMissing, s.BoothookUnapplied
	d.Cloud = lab.CloudBalancer{Made: s.NLBExists, API: s.NLBServesAPI, Config: s.NLBServesKopsController}
}

// ObserveCluster returns the lab's current state as the planner models it, and the facts of its manifest.
func (e *Executor) ObserveCluster(ctx context.Context) (reconcile.Snapshot, error) {
	v, err := e.fetchLabState(ctx)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	facts, err := e.readFacts(v)
	if err != nil {
		return reconcile.Snapshot{}, err
	}
	state := e.planState(v)
	if state.NLBServesAPI && state.NLBServesKopsController && !e.simulated { // a rehearsal is never resumed, and knows what it has proven
		state.EndpointsVerified = e.endpointsVerified(ctx, v)
	}
	return reconcile.Snapshot{Facts: facts, States: []plan.State{state}}, nil
}

// readFacts returns what the plan depends on in the lab's manifest, or nothing in a rehearsal. The kOps
// version is taken from the plan, since a lab runs no kOps.
func (e *Executor) readFacts(v view) ([]plan.Fact, error) {
	if v.Cluster != e.problem.Cluster {
		return nil, fmt.Errorf("the lab in %s simulates cluster %s, but the plan is for %s", e.lab.Dir, v.Cluster, e.problem.Cluster)
	}
	if e.simulated {
		return nil, nil
	}
	manifest, err := os.ReadFile(v.Manifest)
	if err == nil {
		manifest, err = plaintext.Decode(manifest)
	}
	if err != nil {
		return nil, fmt.Errorf("read the lab's manifest: %w", err)
	}
	return e.file.FactsOf(manifest), nil
}

// endpointsVerified reports whether one worker reaches the API and the bootstrap port at every new address.
func (e *Executor) endpointsVerified(ctx context.Context, v view) bool {
	workers := v.workers()
	if len(workers) == 0 {
		return false
	}
	gate, err := e.lab.Gate(v.Cluster, labgate.EndpointsVerified, workers[0].Name)
	if err != nil {
		return false
	}
	verdict, _ := gate.Check(ctx)
	return verdict == journal.Pass
}

// view is an observation of the lab.
type view struct {
	labctl.Status
	declared lab.Declared
}

func (e *Executor) fetchLabState(ctx context.Context) (view, error) {
	status, err := e.lab.BriefStatus(ctx)
	if err != nil {
		return view{}, err
	}
	declared, err := e.lab.Declared(ctx)
	return view{status, declared}, err
}

func (v view) workers() []labctl.NodeStatus      { return v.withRole(identity.Worker) }
func (v view) controlPlane() []labctl.NodeStatus { return v.withRole(identity.ControlPlane) }

func (v view) withRole(role identity.Role) []labctl.NodeStatus {
	return slices.DeleteFunc(slices.Clone(v.Nodes), func(n labctl.NodeStatus) bool { return n.Role != string(role) })
}

func runsGossip(n labctl.NodeStatus) bool {
	for _, p := range n.Components {
		if p.Gossip {
			return true
		}
	}
	return false
}

// planState reduces the view to the planner's state. A lab's nodes keep their addresses,
// so its records are never stale.
func (e *Executor) planState(v view) plan.State {
	d := v.declared
	s := plan.State{
		SpecDNSNone: d.None, SpecHasAgent: d.Agent, ControlPlaneTemplateNoGossip: d.Quiet, StableControlPlaneIPs: true, ControlPlaneServesAgent: true,
		WorkersCanListInstances: d.Lookup, WorkersTemporaryPolicy: d.Policy, DNSControllerDeployed: d.Controller, TemporaryRecord: d.TemporaryRecord, GossipPortsOpen: d.Ports,
		OldTemplateVersionsExist: d.Before != nil, DNSControllerProtected: d.Kept, DNSControllerPruning: d.AddonEmpty,
		ControlPlaneOldNodeup: d.ControlPlaneRole.OldNodeup, ControlPlaneRoleLacksRandom: d.ControlPlaneRole.Denied, ControlPlaneTemporaryPolicy: d.ControlPlaneRole.Policy,
	}
	if e.simulated {
		s.NLBExists, s.NLBServesAPI, s.NLBServesKopsController = d.Cloud.Made, d.Cloud.API, d.Cloud.Config
		s.BoothookMissing, s.BoothookUnapplied = d.BoothookMissing, d.BoothookUnapplied
	} else if b := v.Balancer; b != nil {
		s.NLBExists, s.NLBServesAPI, s.NLBServesKopsController = true, b.API, b.Discovery
	}
	for _, n := range v.controlPlane() {
		s.ControlPlaneServesAgent = s.ControlPlaneServesAgent && n.Serves
		switch {
		case !runsComponent(n, lab.Component(v.API)):
			s.ControlPlaneDown++
		case runsGossip(n):
			s.ControlPlane.GossipKnown++
		default:
			s.ControlPlane.NoGossipKnown++
		}
	}
	for _, n := range v.workers() {
		s.RunningWorkers |= plan.ClassSet(classes[n.LaunchedWith])
	}
	for _, t := range d.Templates {
		s.WorkerTemplates |= plan.ClassSet(classes[t])
	}
	return s
}

// classes maps the lab's templates to the planner's classes, which have the same
// names.
var classes = map[lab.Template]plan.Class{
	lab.TemplateGossip: plan.Gossip, lab.TemplateUnresolved: plan.Unresolved,
	lab.TemplateHybrid: plan.Hybrid, lab.TemplateNone: plan.None, lab.TemplateList: plan.List,
}

// launchTemplateOf returns the lab's launch template for workers that find the API as c says.
func launchTemplateOf(c plan.Class) lab.Template { return lab.Template(c.String()) }
