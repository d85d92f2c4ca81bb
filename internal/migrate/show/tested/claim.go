// Package tested tells an operator how far Muster is tested with a cluster like theirs.
//
// It claims only what results.tsv records. `make matrix` and `make test-e2e` write that file: for each test that has passed, it has the
// cluster and the steps of the plan that Muster ran. A test counts until it fails. A binary knows that a test ran on its own code only
// from a [Stamp].
package tested

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Describe says in a few sentences how far this binary is tested with a plan. If isTested is false, they are a warning. operatorApplies
// is as for [ClusterOf].
func Describe(pl plan.Plan, operatorApplies bool) (text string, isTested bool) {
	if why := describeUntestedKops(pl.Problem); why != "" {
		return untested(why), false
	}
	return Recorded().Describe(ClusterOf(pl, operatorApplies), builtProduct())
}

// describeUntestedKops names a version of a plan's kOps that Muster does not know, or that no test migrates with; empty if it has none.
func describeUntestedKops(p plan.Problem) string {
	versions := []string{p.MigratingKops()}
	if _, err := kops.ParseRelease(p.PreviousKops); err == nil { // another release has no test at all
		versions = append(versions, p.PreviousKops)
	}

	for _, version := range versions {
		if !kops.IsKnown(version) {
			return "Muster does not know kOps " + version + ", and assumes that it works as " + kops.PatchOf(version).Version + " does"
		}
	}
	if !kops.IsTested(p.MigratingKops()) {
		return "no test has migrated with kOps " + p.MigratingKops()
	}
	return ""
}

// Describe is the function [Describe] for a binary whose product code has some digest, which is empty if it is unknown.
//
// The text is about the one test that is most like the cluster. Two tests that each have a part of its traits do not add up.
func (rs Results) Describe(c Cluster, product string) (text string, isTested bool) {
	closest, found := rs.closestTo(c, product)

	switch {
	case !found:
		return untested("no test has passed with these steps on this cloud"), false
	case c.FirstKops != "" && !rs.startFrom(c.FirstKops):
		return untested("no test has passed with a cluster of kOps " + c.FirstKops), false
	case !closest.IsPassing():
		date, _, _ := strings.Cut(closest.FailedSince, " ")
		return untested("the closest test failed on " + date), false
	}

	var caveats []string
	if lacking := closest.lacks(c); len(lacking) > 0 {
		caveats = append(caveats, "does not cover "+listAlternatives(lacking))
	}
	if closest.Product != product {
		caveats = append(caveats, "ran on an earlier commit")
	}

	text = "Tested on an emulated cloud, never in a real account."
	if len(caveats) > 0 {
		text += " The closest test " + strings.Join(caveats, ", and ") + "."
	}

	return text, true
}

func untested(why string) string {
	return "Untested: " + why + ". Muster has never run in a real account."
}

// closestTo returns the test that lacks the least of a cluster, among those with its steps. Of several, it prefers one that has failed,
// then one with the same control plane, and then one that ran on some product code.
func (rs Results) closestTo(c Cluster, product string) (closest Result, found bool) {
	var candidates Results
	for _, r := range rs {
		if r.Cluster.resembles(c) {
			candidates = append(candidates, r)
		}
	}
	if len(candidates) == 0 {
		return Result{}, false
	}

	return slices.MinFunc(candidates, func(a, b Result) int {
		return cmp.Or(
			lists.TrueFirst(a.Cluster.Commands == c.Commands, b.Cluster.Commands == c.Commands), // other code carries out the steps
			cmp.Compare(len(a.lacks(c)), len(b.lacks(c))),
			lists.TrueFirst(!a.IsPassing(), !b.IsPassing()),
			lists.TrueFirst(a.Cluster.ControlPlane == c.ControlPlane, b.Cluster.ControlPlane == c.ControlPlane),
			lists.TrueFirst(a.Product == product, b.Product == product),
			cmp.Compare(count(b.Cluster.Workers), count(a.Cluster.Workers)),
		)
	}), true
}

// startFrom reports whether any test begins with a cluster of some kOps release.
func (rs Results) startFrom(release string) bool {
	return slices.ContainsFunc(rs, func(r Result) bool { return r.Cluster.FirstKops == release })
}

// listAlternatives returns "a", "a or b", or "a, b or c".
func listAlternatives(phrases []string) string {
	last := len(phrases) - 1
	if last == 0 {
		return phrases[0]
	}
	return strings.Join(phrases[:last], ", ") + " or " + phrases[last]
}
