package plan

import (
	"bytes"
	"encoding/json"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/spec"
)

// ManifestFacts returns a plan's facts: the digest of the manifest's text, ignoring formatting, and the kOps version.
func ManifestFacts(name string, manifest []byte, kopsVersion string) []Fact {
	return SpecFacts(name, normalizeManifest(manifest), kopsVersion)
}

// FactsOf returns the facts of a current manifest, in the form that the plan recorded. A stored plan may have
// a digest of the raw bytes, whose line endings git and editors change.
func (f File) FactsOf(manifest []byte) []Fact {
	lf := bytes.ReplaceAll(manifest, []byte("\r\n"), []byte("\n"))
	for _, saved := range [][]byte{manifest, lf, bytes.ReplaceAll(lf, []byte("\n"), []byte("\r\n"))} {
		if facts := SpecFacts(f.Problem.Cluster, saved, f.KopsVersion()); len(Changed(f.Observed, facts)) == 0 {
			return facts
		}
	}
	return ManifestFacts(f.Problem.Cluster, manifest, f.KopsVersion())
}

// ChangedFacts describes how the facts that f rests on differ from those of now, a plan that was just made from
// manifest. It accepts each way in which a release has identified that manifest.
func (f File) ChangedFacts(now File, manifest []byte) []string {
	facts := slices.Clone(now.Observed)
	if i := slices.IndexFunc(facts, func(fact Fact) bool { return fact.What == SpecFact }); i >= 0 && f.Problem.Cluster == now.Problem.Cluster {
		facts[i] = f.FactsOf(manifest)[0]
	}
	return Changed(f.Observed, facts)
}

// SameOptions reports whether two plans were asked for with the same flags.
func (f File) SameOptions(now File) bool {
	a, b := f.Problem, now.Problem
	// A stored plan may have --max-away 1 for the default.
	bothDefault := f.Model == firstModel && a.MaxAway == 1 && b.MaxAwayBySpec
	isSameSoak := (a.SoakSeconds == nil) == (b.SoakSeconds == nil) && (a.SoakSeconds == nil || a.Soak() == b.Soak())

	return a.To == b.To && a.Via == b.Via && a.Endpoints == b.Endpoints && a.NoTemporaryChanges == b.NoTemporaryChanges && a.CreateBalancer == b.CreateBalancer &&
		a.Release() == b.Release() && (bothDefault || a.Limit() == b.Limit()) && isSameSoak
}

// normalizeManifest returns a manifest's cluster and groups as sorted JSON, or the manifest itself if it cannot be
// converted.
func normalizeManifest(manifest []byte) []byte {
	docs, err := spec.Objects(manifest)
	if err != nil {
		return manifest
	}
	var objects [][]byte
	for _, d := range docs {
		var fields map[string]any
		dec := yaml.NewDecoder(bytes.NewReader(d.Data))
		if dec.Decode(&fields) != nil || dec.Decode(new(any)) == nil {
			return manifest
		}
		object, err := json.Marshal(fields)
		if err != nil {
			return manifest
		}
		if kind := fields["kind"]; kind == cluster.KindCluster || kind == cluster.KindGroup {
			objects = append(objects, object)
		}
	}
	slices.SortFunc(objects, bytes.Compare)
	return bytes.Join(objects, nil)
}
