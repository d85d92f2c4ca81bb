package audit

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
)

// An Effect is what the replacement of the nodes does to a workload, beyond restarting its pods.
type Effect string

// The effects.
const (
	// LosesData means that the workload's only storage is an emptyDir volume.
	LosesData Effect = "losesData"
	// GoesDown means that the workload has no ready pod for a while.
	GoesDown Effect = "down"
	// RunsTwice means that the workload has one replica, and that its successor starts before it stops.
	RunsTwice Effect = "runsTwice"
)

// Effects returns all effects, the most harmful first.
func Effects() []Effect { return []Effect{LosesData, GoesDown, RunsTwice} }

// A Cause is an effect with its reason. Workloads that suffer in the same way have equal causes.
type Cause struct {
	Effect Effect `json:"effect"`
	// Reason and Fix are sentences that do not name the workload. Fix says what would avoid the effect.
	Reason string `json:"reason"`
	Fix    string `json:"fix"`
}

// DrainedByOperator is the cause for a workload whose only pod is on a node that Muster does not drain.
var DrainedByOperator = Cause{GoesDown, "Your own drain evicts its only pod.", "Add a replica."}

// An AffectedWorkload is a row of an [Impact]. A workload has one row for each of its effects.
type AffectedWorkload struct {
	// Workload is NAMESPACE/KIND/NAME.
	Workload string `json:"workload"`
	Cause
	// OnWorkers is false if all its pods run on the control plane.
	OnWorkers bool `json:"-"`
	// HasClaims is true if it has persistent volumes. Others usually depend on such a workload, so it is listed first.
	HasClaims bool `json:"-"`
}

// An Impact is what a migration will do to the workloads as they run now.
type Impact struct {
	// Workloads has the most important row first.
	Workloads []AffectedWorkload `json:"workloads"`
	// Unknown says why Workloads may lack some. It is empty if the list is complete.
	Unknown string `json:"unknown,omitempty"`
}

// NewImpact returns the impact with some rows, which it sorts.
func NewImpact(rows []AffectedWorkload, unknown string) *Impact {
	rank := func(w AffectedWorkload) int {
		n := 2 * slices.Index(Effects(), w.Effect)
		if !w.HasClaims {
			n++
		}
		return n
	}

	sorted := append([]AffectedWorkload{}, rows...) // never null in JSON
	slices.SortFunc(sorted, func(a, b AffectedWorkload) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a.Workload, b.Workload))
	})

	return &Impact{Workloads: sorted, Unknown: unknown}
}

// Count returns how many workloads have an effect.
func (i *Impact) Count(e Effect) (n int) {
	for _, w := range i.Workloads {
		if w.Effect == e {
			n++
		}
	}

	return n
}

// IfOperatorDrains returns the impact of a migration in which the operator replaces the nodes, so that no successor starts first.
// It returns nil for nil.
func (i *Impact) IfOperatorDrains() *Impact {
	if i == nil {
		return nil
	}

	rows := slices.Clone(i.Workloads)
	for n := range rows {
		if rows[n].Effect == RunsTwice {
			rows[n].Cause = DrainedByOperator
		}
	}

	return NewImpact(rows, cmp.Or(i.Unknown, "your own drains may evict all pods of a workload at once, unless it has a PodDisruptionBudget"))
}

// impact returns the impact of a migration to a DNS mode. It is nil if no node is replaced, and for a manifest.
func (in Input) impact(to cluster.DNSMode) *Impact {
	found := in.Inspection.Run.Impact
	switch {
	case in.Store == nil || to == cluster.Gossip || !in.NeedsMigration():
		return nil
	case found == nil:
		return NewImpact(nil, "the cluster's pods were not read")
	}

	staysOnItsNode := func(w AffectedWorkload) bool { return !w.OnWorkers && to != cluster.None }

	return NewImpact(slices.DeleteFunc(slices.Clone(found.Workloads), staysOnItsNode), found.Unknown)
}
