package lab

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/node/identity"
)

// Template is the launch template of a worker. Its values are the names of the planner's classes.
type Template string

// The templates. To the lab the last three are the same: a worker with whatever addresses the cluster has.
const (
	TemplateGossip     Template = "gossip"
	TemplateUnresolved Template = "unresolved" // has no address, and never joins
	TemplateHybrid     Template = "hybrid"
	TemplateNone       Template = "none"
	TemplateList       Template = "list"
)

// components returns the Muster daemon that a worker of this launch template runs: muster-peer, muster-agent or none.
func (t Template) components() []Component {
	switch t {
	case TemplateGossip:
		return []Component{Peer}
	case TemplateUnresolved:
		return nil
	}
	return []Component{Agent}
}

// Declared is state that on a real cluster is in the state store and the cloud and not in any process. Templates,
// Lookup and Policy affect workers that boot, and Controller the gossip records; the rest is only recorded.
type Declared struct {
	None  bool // spec.topology.dns.type
	Agent bool // the workers' groups have muster-agent
	// BoothookMissing and BoothookUnapplied mean that the spec and the launch templates, respectively, of the simulated
	// cluster lack the boothook that preserves the hosts block.
	BoothookMissing   bool
	BoothookUnapplied bool
	Quiet             bool                // the control plane's templates do not gossip
	Templates         map[string]Template // the launch template of each group
	Before            *Declared           // versions before the last update; nil if there was none
	Lookup            bool                // workers may list instances to find gossip seeds
	Policy            bool                // the same, by a temporary policy
	Controller        bool                // dns-controller is deployed
	Kept              bool                // it is exempt from kOps's pruning
	AddonEmpty        bool                // it runs only because it is kept
	TemporaryRecord   bool                `json:"Bridge"` // the load balancer is in the gossip records
	Ports             bool                // gossip ports are open
	Cloud             CloudBalancer       // zero unless the lab stands for a real cluster

	ControlPlaneRole ControlPlaneRole // likewise
}

// ControlPlaneRole is the state of the IAM role of a real cluster's control plane.
type ControlPlaneRole struct {
	OldNodeup bool // the launch templates need a permission that kOps 1.36 removes
	Denied    bool // it has been removed
	Policy    bool // a temporary policy grants it
}

// CloudBalancer is the setup progress of a real cluster's load balancer. The lab's own exists from the start or not at
// all.
type CloudBalancer struct{ Made, API, Config bool }

func (d Declared) clone() Declared {
	d.Templates = maps.Clone(d.Templates)
	if d.Before != nil {
		before := d.Before.clone()
		d.Before = &before
	}
	return d
}

// initialDeclared returns the simulated spec, launch templates and IAM permissions of a lab that starts in a DNS mode.
func (l Layout) initialDeclared(start cluster.DNSMode) Declared {
	gossips := start != cluster.None
	d := Declared{
		None: !gossips, Quiet: !gossips, Controller: gossips, Ports: gossips,
		Lookup: start == cluster.Gossip, Templates: make(map[string]Template),
	}
	launchedWith := map[cluster.DNSMode]Template{cluster.Gossip: TemplateGossip, cluster.Hybrid: TemplateHybrid, cluster.None: TemplateNone}[start]
	if launchedWith != TemplateGossip && !l.LoadBalancer.IsValid() {
		launchedWith = TemplateList
	}
	for _, g := range l.Groups(identity.Worker) {
		d.Templates[g] = launchedWith
	}
	return d
}

// Declared returns a copy of the lab's simulated state store and cloud: spec, launch templates, IAM and add-ons.
func (l *Lab) Declared() Declared {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.declared.clone()
}

// Declare replaces the lab's simulated spec, launch templates, IAM and add-ons. Running workers are not affected.
func (l *Lab) Declare(ctx context.Context, d Declared) error {
	known := l.Layout().Groups(identity.Worker)
	for g := range d.Templates {
		if !slices.Contains(known, g) {
			return fmt.Errorf("the lab has no worker instance group %q", g)
		}
	}
	l.mu.Lock()
	before := l.declared
	l.declared = d.clone()
	l.mu.Unlock()
	if err := l.writeGossipSeeds(); err != nil || before.Controller == d.Controller {
		return err
	}
	return l.restartPublishers(ctx)
}

// canWorkersListInstances reports whether the role lets a gossiping worker boot, by itself or by a temporary policy.
func (l *Lab) canWorkersListInstances() bool {
	d := l.Declared()
	return d.Lookup || d.Policy
}

// restartPublishers restarts muster-peer on the control plane, so that it starts or stops publishing to kOps's gossip
// in dns-controller's place. Without a publisher the records stay, and nobody corrects them.
func (l *Lab) restartPublishers(ctx context.Context) error {
	if !l.UsesKopsGossip() {
		return nil
	}
	for m := range l.machinesOf(l.Layout().ControlPlane()) {
		if err := l.restart(ctx, m, Peer); err != nil {
			return err
		}
		if err := m.awaitDaemons(ctx); err != nil {
			return err
		}
	}
	return nil
}
