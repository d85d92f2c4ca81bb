// Package wave decides the order in which many clusters are migrated, and which of them are due.
//
// It is pure. Package plan decides how one cluster is migrated, and package fleet executes waves.
//
// # Invariants
//
//   - No cluster is due until all earlier waves have passed.
//   - Which clusters are due follows from their positions, and a cluster stays due until it has ended. So independent
//     processes keep one budget, even if their information is out of date.
package wave

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Cluster is one cluster of a fleet.
type Cluster struct {
	Name  string `yaml:"name"`
	State string `yaml:"state"`         // URL of its state store
	Lab   string `yaml:"lab,omitempty"` // its directory, if it is a lab
	// Hard is the reason why the cluster goes last; empty for most.
	Hard   string    `yaml:"hard,omitempty"`
	PlanID string    `yaml:"plan"`
	Plan   plan.File `yaml:"-"`
}

// maxNodesAway returns how many of the cluster's nodes its plan replaces at once.
func (m Cluster) maxNodesAway() int { return m.Plan.Problem.MaxWorkersAway() }

// Wave is a set of clusters that may be migrated concurrently, in the order in which they begin.
type Wave struct {
	// Tolerate is how many of them may fail without halting the fleet.
	Tolerate int       `yaml:"tolerate"`
	Clusters []Cluster `yaml:"clusters"`
}

// Budget limits what is in progress at a time.
type Budget struct {
	Clusters  int   `yaml:"clusters"`            // begun and not ended; 1 or more
	NodesAway int   `yaml:"nodesAway,omitempty"` // in all of those together; 0 is no limit
	Hours     Hours `yaml:"hours,omitempty"`     // in which actions begin
}

// KeepsKopsLimit reports whether the clusters are planned with [plan.Options.KeepsKopsLimit]. Runs in one account would each count its free
// quota as their own, and a whole group of workers would not fit into NodesAway.
func (b Budget) KeepsKopsLimit() bool { return b.Clusters > 1 || b.NodesAway > 0 }

// Options say how clusters are arranged.
type Options struct {
	Budget   Budget
	Tolerate int      // failures in each wave but the first, which tolerates none
	Canaries []string // the first wave; default: the cheapest cluster
	Last     []string // hard cases besides those that plans show
}

const (
	// MaxClusters is the size of the largest fleet.
	MaxClusters = 1000
	// Each wave is growth times the size of the one before, up to maxWave, or to the budget if that is more.
	growth  = 3
	maxWave = 30
)

// Arrange sorts clusters into waves and computes the file's checksum: canaries first, then growing waves from cheap to
// costly, then the hard cases, which again begin with a single cluster.
func Arrange(members []Cluster, o Options) (File, error) {
	for _, name := range slices.Concat(o.Canaries, o.Last) {
		if !slices.ContainsFunc(members, func(m Cluster) bool { return m.Name == name }) {
			return File{}, fmt.Errorf("--canary or --last names %q, which is not among the planned clusters", name)
		}
		if slices.Contains(o.Canaries, name) && slices.Contains(o.Last, name) {
			return File{}, fmt.Errorf("both --canary and --last name %q; choose one", name)
		}
	}
	var canaries, plain, hard []Cluster
	for _, m := range slices.SortedFunc(slices.Values(members), compareByMigrationCost) {
		m.PlanID, m.Hard = m.Plan.ID, hardCaseReason(m.Plan)
		if slices.Contains(o.Last, m.Name) {
			m.Hard = cmp.Or(m.Hard, "named by --last")
		}
		switch {
		case slices.Contains(o.Canaries, m.Name):
			canaries = append(canaries, m)
		case m.Hard != "":
			hard = append(hard, m)
		default:
			plain = append(plain, m)
		}
	}
	f := File{Format: Format, Budget: o.Budget}
	f.Waves = append(o.splitIntoWaves(append(canaries, plain...), max(1, len(canaries))), o.splitIntoWaves(hard, 1)...)
	if err := f.validate(); err != nil {
		return File{}, err
	}
	f.Waves[0].Tolerate = 0
	f.ID = f.digest()
	return f, nil
}

// splitIntoWaves splits clusters into growing waves, the first of the given size.
func (o Options) splitIntoWaves(members []Cluster, size int) (waves []Wave) {
	for len(members) > 0 {
		n := min(size, len(members))
		// A wave in which all have failed never passes.
		waves = append(waves, Wave{Tolerate: min(o.Tolerate, n-1), Clusters: members[:n:n]})
		members, size = members[n:], min(size*growth, max(maxWave, o.Budget.Clusters))
	}
	return waves
}

func compareByMigrationCost(a, b Cluster) int {
	x, y := a.Plan.Cost, b.Plan.Cost
	return cmp.Or(cmp.Compare(x.Replaced, y.Replaced), cmp.Compare(x.Risk, y.Risk), cmp.Compare(a.Name, b.Name))
}

// hardCaseReason returns why a cluster belongs in the last, risky waves, such as API downtime; empty if it does not.
func hardCaseReason(p plan.File) string {
	switch c := p.Certificate; {
	case c != nil && len(c.Excused) > 0:
		return "it has a problem before the migration"
	case c != nil && len(c.Outages) > 0:
		return "its migration causes API downtime"
	case p.Replaced.MaxPerWorker > 1:
		return "workers are replaced more than once"
	case len(p.Problem.Starts) > 1:
		return "parts of it could not be observed"
	}
	return ""
}
