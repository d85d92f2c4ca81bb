// Package evidence defines the result of a rehearsal: what was done, what was measured, and which rules held. It measures
// nothing and renders nothing.
package evidence

import (
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

// Action is one change to one node, or to the cluster as a whole.
type Action struct {
	Node  string               `json:"node,omitempty"`
	What  string               `json:"what"`
	Error string               `json:"error,omitempty"`
	Gates []journal.GateResult `json:"gates"`
	Took  time.Duration        `json:"tookNs"`
}

// Step is one numbered step of a plan.
type Step struct {
	ID      plan.StepID   `json:"id,omitempty"` // as the plan has it
	Title   string        `json:"title"`
	Why     string        `json:"why"`
	Actions []Action      `json:"actions"`
	Took    time.Duration `json:"tookNs"`
}

// Rule is a condition that must hold from beginning to end.
type Rule struct {
	Name      string `json:"name"`
	Satisfied bool   `json:"held"`
	Detail    string `json:"detail"`
	// Unknown means that a rule that is not Satisfied could not be evaluated: the machine stalled, or the rehearsal
	// stopped first.
	Unknown bool `json:"unknown,omitempty"`
}

// Broken reports whether this pass criterion of a rehearsal was evaluated and not met.
func (r Rule) Broken() bool { return !r.Satisfied && !r.Unknown }

// ShortName returns the word before the colon in the rule's name.
func (r Rule) ShortName() string {
	name, _, _ := strings.Cut(r.Name, ":")
	return name
}

// Gossip is what gossips on a node, read from the kernel rather than the configuration.
type Gossip struct {
	Processes []string `json:"processes"`
	Ports     []string `json:"ports"`
}

// Any reports whether anything on the node gossips.
func (g Gossip) Any() bool { return len(g.Processes)+len(g.Ports) > 0 }

// Worker is the evidence of one worker.
type Worker struct {
	Name         string          `json:"name"`
	Group        string          `json:"group"`
	Paths        []probe.Figures `json:"paths"`
	Losses       []probe.Loss    `json:"losses,omitempty"`
	GossipBefore Gossip          `json:"gossipBefore"`
	GossipAfter  Gossip          `json:"gossipAfter"`
	// StalledLosses are the periods without a working path that a stall of the machine explains. They are not in Losses.
	StalledLosses []probe.Loss `json:"stalledLosses,omitempty"`
}

// Binary describes what is linked into a role's binary.
type Binary struct {
	Role            string   `json:"role"`
	Name            string   `json:"program"`
	Bytes           int64    `json:"bytes"`
	Modules         []string `json:"modules"`
	GossipLibraries []string `json:"overlays"` // among the modules
	Clouds          []string `json:"clouds"`   // cloud SDKs among the modules
}

// Fault is a fault injected into the cluster.
type Fault struct {
	Kind   string `json:"kind"`
	Target string `json:"target,omitempty"`
	During string `json:"during"` // the step during which it was injected; empty if it never was
	What   string `json:"what"`
	Error  string `json:"error,omitempty"`
}

// Probes are the figures of all workers and paths.
type Probes struct {
	Sent   int `json:"sent"`
	Failed int `json:"failed"`
}

// Rehearsal is the evidence of one cluster's rehearsal.
type Rehearsal struct {
	File     string          `json:"file"`
	Cluster  string          `json:"cluster"`
	From     string          `json:"from"`
	To       string          `json:"to"`
	Mesh     string          `json:"overlay,omitempty"` // the gossip mesh; empty if none
	Verdict  journal.Verdict `json:"verdict"`
	Refused  string          `json:"refused,omitempty"` // why it was not rehearsed
	Assumed  []string        `json:"assumed,omitempty"` // the rehearsal's assumptions
	Probes   Probes          `json:"probes"`
	Lost     int             `json:"lostPaths"` // workers that had no working path at some time
	Workers  int             `json:"workers"`
	Gossip   int             `json:"workersGossiping"` // at the end
	Rules    []Rule          `json:"rules"`
	Fault    *Fault          `json:"fault,omitempty"`
	Steps    []Step          `json:"steps"`
	Nodes    int             `json:"nodes"`
	Procs    int             `json:"processes"`
	API      string          `json:"apiServer"`
	PerNode  []Worker        `json:"perWorker"`
	Binaries []Binary        `json:"programs"`
	Took     time.Duration   `json:"tookNs"`
	Dir      string          `json:"dir,omitempty"` // where logs and samples are kept

	Scale *Scale `json:"scaledDown,omitempty"` // nil if the cluster was rehearsed at its own size

	// Inconclusive says why the rehearsal could not be judged. The verdict is then Fail, as it is for one that was refused:
	// readers of the JSON know two verdicts, and must not take this for a pass.
	Inconclusive string        `json:"inconclusive,omitempty"`
	Discarded    []string      `json:"discardedAttempts,omitempty"` // why each earlier attempt was inconclusive
	Stalls       stall.History `json:"stalls,omitempty"`            // of the machine, in the last attempt
}

// Failed reports whether the cluster was rehearsed and a rule was broken.
func (r Rehearsal) Failed() bool {
	return r.Verdict != journal.Pass && r.Refused == "" && r.Inconclusive == ""
}

// New returns an empty report of rehearsing the cluster in file to DNS mode to. Its verdict is Fail until it is set.
func New(file, cluster, to string) Rehearsal {
	return Rehearsal{
		File: file, Cluster: cluster, To: to, Verdict: journal.Fail,
		Rules: []Rule{}, Steps: []Step{}, PerNode: []Worker{}, Binaries: []Binary{},
	}
}

// Result is the evidence of one or more rehearsals, the object at the end of the output of `muster rehearse -o json`.
type Result struct {
	Verdict    journal.Verdict `json:"verdict"`
	Probes     Probes          `json:"probes"`
	Lost       int             `json:"lostPaths"`
	Workers    int             `json:"workers"`
	Gossip     int             `json:"workersGossiping"`
	Rehearsals []Rehearsal     `json:"rehearsals"`
	// Inconclusive says that some rehearsal was inconclusive, and that none failed otherwise.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// Combine sums up rehearsals. It passes only if there is at least one and all passed. A refused one has not passed.
func Combine(all []Rehearsal) Result {
	r := Result{Verdict: journal.Pass, Rehearsals: all}
	for _, one := range all {
		r.Probes.Sent += one.Probes.Sent
		r.Probes.Failed += one.Probes.Failed
		r.Lost += one.Lost
		r.Workers += one.Workers
		r.Gossip += one.Gossip
		if one.Verdict != journal.Pass {
			r.Verdict = journal.Fail
		}
		r.Inconclusive = r.Inconclusive || one.Inconclusive != ""
	}
	r.Inconclusive = r.Inconclusive && !slices.ContainsFunc(all, Rehearsal.Failed)
	if len(all) == 0 {
		r.Verdict = journal.Fail
	}
	return r
}
