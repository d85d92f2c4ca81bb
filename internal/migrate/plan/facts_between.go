package plan

import (
	"regexp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// ChangedBetweenSteps describes how the cluster's facts changed between two steps, which may be days. It ignores what
// Auto Scaling does, and the search has covered: a group launches from its current launch template, or loses instances.
func ChangedBetweenSteps(then, now []Fact) []string {
	now = slices.Clone(now)
	for _, before := range then {
		i := slices.IndexFunc(now, func(f Fact) bool { return f.Subject == before.Subject && f.What == before.What })
		if before.What == "generations" && i >= 0 && onlyScaled(before.Value, now[i].Value) {
			now[i] = before
		}
	}
	return Changed(then, now)
}

// SpecChanged reports whether the spec is among the facts that have changed.
func SpecChanged(then, now []Fact) bool {
	onlySpec := func(facts []Fact) []Fact {
		return slices.DeleteFunc(slices.Clone(facts), func(f Fact) bool { return f.What != SpecFact })
	}
	return len(Changed(onlySpec(then), onlySpec(now))) > 0
}

// generationName matches one item of what [describeGenerations] returns: "new", or "old (gossip)".
var generationName = regexp.MustCompile(`\S+(?: \([^)]*\))?`)

// onlyScaled reports whether a group has no kind of outdated instance that it did not have before.
func onlyScaled(then, now string) bool {
	allowed := append(generationName.FindAllString(then, -1), string(cloud.GenerationNew))
	return !slices.ContainsFunc(generationName.FindAllString(now, -1), func(name string) bool { return !slices.Contains(allowed, name) })
}
