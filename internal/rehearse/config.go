package rehearse

import (
	"log/slog"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/rehearse/lab"
)

// Config configures a rehearsal.
type Config struct {
	// File names the source of the spec, for the evidence.
	File string
	// Cluster is the spec. Required.
	Cluster *cluster.Cluster
	// Mesh is the gossip mesh that the cluster runs initially. Required.
	Mesh lab.Mesh
	// Plan is the plan to rehearse, to hybrid or None. Required.
	Plan *plan.Plan
	// Audit is the audit of the real cluster; nil if only its spec is known. It covers the cloud's network rules, IAM
	// roles and load balancer targets, which a lab lacks.
	Audit *audit.Report
	// Fault is the kind of fault to inject, see [fault.Kinds]; empty for none.
	Fault string
	// Dir receives the lab's files. Required; must be empty.
	Dir string
	// Binaries to run. Required.
	Binaries lab.Binaries
	// Netns gives every node a network namespace.
	Netns bool
	// Kubernetes are the binaries of a real control plane; the zero value uses the lab's built-in API servers.
	Kubernetes lab.Kubernetes
	// Log receives the lab's own events; nil discards.
	Log *slog.Logger
	// Progress receives events as they happen; it must not block. Required.
	Progress Progress
}

// API returns which API server the rehearsal lab runs: "kube-apiserver" or "built in".
func (c Config) API() string {
	if c.Kubernetes.IsReal() {
		return "kube-apiserver"
	}
	return "built in"
}

// Progress receives the events of a rehearsal. Its methods are called from several
// goroutines.
type Progress interface {
	// Started is called when the lab is up, once for each attempt.
	Started(layout lab.Layout, steps int, processes int)
	// Step is called when a step begins; number counts from 1.
	Step(number int, title string)
	// Acting is called when an action begins.
	Acting(node, what string)
	// Gate is called with every gate's outcome.
	Gate(node string, g journal.GateResult)
	// Note is called with other messages, one line each.
	Note(text string)
	// Watch is called twice a second with the probers' figures.
	Watch(ProbeStats)
	// Repeating is called before the second and later attempts, with the reason why the last one was inconclusive.
	Repeating(attempt int, why string)
}

// ProbeStats is a snapshot of the probers' figures.
type ProbeStats struct {
	Sent, Failed int
	Longest      time.Duration
	Working      map[probe.Path]int // workers on which a path works
	Workers      int
}

// InitialEvidence returns a rehearsal's report before it begins: file, cluster, target DNS mode and assumptions.
func (c Config) InitialEvidence() evidence.Rehearsal {
	p := c.Plan.Problem
	e := evidence.New(c.File, c.Cluster.Name, string(p.To))
	if p.Assumed != "" {
		e.Assumed = append(e.Assumed, "kOps "+p.Assumed+" last updated the cluster")
	}
	if len(p.Starts) == 1 {
		e.Assumed = append(e.Assumed, p.Starts[0].Assumes...)
	}
	return e
}

// nodesAtRisk returns the audit's findings that put nodes at risk, one per line.
func (c Config) nodesAtRisk() (lines []string) {
	if c.Audit == nil {
		return nil
	}
	for _, f := range c.Audit.NodesAtRisk() {
		lines = append(lines, f.ID+" "+f.Subject+": "+f.Observed)
	}
	return lines
}
