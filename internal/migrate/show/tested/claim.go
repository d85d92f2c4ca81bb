// Package tested tells an operator how far Muster is tested with a cluster like theirs.
//
// It claims only what results.tsv records. `make matrix` and `make test-e2e` write that file: for each test that has passed, it has the
// cluster and the steps of the plan that Muster ran. A test counts until it fails.
package tested

import (
	"slices"
	"strings"
)

// Describe returns a sentence that says how far Muster is tested with a cluster, and whether any test resembles the cluster.
//
// The sentence is about the one test that is most like the cluster. Two tests that each have a part of its traits do not add up.
func (rs Results) Describe(c Cluster) (sentence string, isTested bool) {
	var nodes, lacking []string
	for _, r := range rs {
		if !r.IsPassing() || !r.Cluster.resembles(c) {
			continue
		}
		has := r.Cluster.traits()
		lacks := slices.DeleteFunc(c.traits(), func(trait string) bool { return slices.Contains(has, trait) })
		if nodes == nil || len(lacks) < len(lacking) {
			nodes, lacking = nil, lacks
		}
		if slices.Equal(lacks, lacking) {
			nodes = append(nodes, r.Nodes)
		}
	}
	if nodes == nil {
		return "Untested: no test has passed with these steps on this cloud.", false
	}
	slices.Sort(nodes)
	sentence = "Tested on an emulation of this cloud with the real kOps, on " + strings.Join(slices.Compact(nodes), " and ") + " nodes"
	if len(lacking) > 0 {
		sentence += ", but not with " + strings.Join(lacking, " or ")
	}
	return sentence + ".", true
}
